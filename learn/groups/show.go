package groups

import (
	"cmp"
	"fmt"
	"os"
	"path"

	"github.com/prakashpandey/vegadb/learn/simulator"
)

// Show presents the result of a step's demo program. It prints the events of the run and saves the
// diagram under the given file name in the directory vega-data-learn. It returns an error if the
// run broke a rule.
func Show(result *simulator.Result, events []string, file, title string) error {
	const dir = "vega-data-learn"
	for _, event := range events {
		fmt.Println(event)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	file = path.Join(dir, file)
	if _, err := result.Save(file, cmp.Or(result.Rule, title)); err != nil {
		return err
	}
	fmt.Println("Open", file, "to see the run.")
	if result.Rule != "" {
		return fmt.Errorf("the run broke a rule: %s\n%s", result.Rule, result.Detail)
	}
	return nil
}

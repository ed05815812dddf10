package groups

import (
	"cmp"
	"fmt"
	"os"
	"path"

	"github.com/prakashpandey/vegadb/learn/simulator"
)

// Show presents one simulated run for the demo programs of steps 18 and 19. It prints events, a
// readable summary of the run, and saves a diagram of the run under the given file name in the
// directory vega-data-learn.
//
// If the student's code violated the protocol, result.Rule holds the text of the broken rule. That
// text then replaces title in the diagram, and Show returns it as an error.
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

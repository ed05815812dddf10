package site

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/verify/lab"
	"github.com/prakashpandey/vegadb/internal/verify/lab/experiments"
)

// previews has a lab.Preview of each experiment's first run. `make learn` writes it, because not
// every system can simulate without a browser.
//
//go:embed previews.json
var previews []byte

// entry is an experiment in the list of the home page.
type entry struct {
	Number int        `json:"number"`
	Topic  string     `json:"topic"`
	Title  string     `json:"title"`
	Cells  int        `json:"cells"`
	Sketch lab.Sketch `json:"sketch"`
}

// writeExperiments writes a file for each experiment, and their list.
func writeExperiments(dir string) error {
	var bySlug map[string]lab.Preview
	if err := json.Unmarshal(previews, &bySlug); err != nil {
		return err
	}
	var list []entry
	for _, e := range experiments.All() {
		p := bySlug[e.Slug]
		list = append(list, entry{e.Number, e.Topic, e.Title, len(e.Rows) * len(e.Cols), p.Sketch})
		if err := writeJSON(dir, fmt.Sprintf("experiment-%d.json", e.Number),
			map[string]any{"experiment": e, "opening": p.Opening}); err != nil {
			return err
		}
	}
	return writeJSON(dir, "experiments.json", list)
}

func writeJSON(dir, name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name), text, 0o644)
}

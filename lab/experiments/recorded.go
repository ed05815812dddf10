package experiments

import (
	_ "embed"
	"encoding/json"
	"strings"
	"text/template"

	"github.com/prakashpandey/vegadb/lab"
)

// Recordings holds the first run of each experiment, keyed by Experiment.Slug.
type Recordings map[string]Recording

// Recording is a saved run, which the web page can play before the simulator has loaded.
type Recording struct {
	Order *lab.Order `json:"order"`
	Story *lab.Story `json:"story"` // without minor arrows and marks
}

//go:embed recorded.json
var recorded []byte

// Recorded returns the runs that `go -C test/browser run ./learn` recorded. If VegaDB has changed
// since then, a live run may differ in details, such as the winner of an election, but it has the
// same outcome.
func Recorded() (all Recordings) {
	if err := json.Unmarshal(recorded, &all); err != nil {
		panic(err)
	}
	return all
}

//go:embed page.md.tmpl
var pageTemplate string

// Page renders the experiment's Markdown page for lab/lessons. The page narrates first, the story
// of the experiment's first run.
func (e *Experiment) Page(first *lab.Story) (string, error) {
	t, err := template.New("page").Parse(pageTemplate)
	if err != nil {
		return "", err
	}
	next := ""
	if all := All(); e.Number < len(all) {
		next = all[e.Number].Slug
	}
	var page strings.Builder
	err = t.Execute(&page, map[string]any{"E": e, "Story": first, "Paper": e.Paper(), "Next": next})
	return page.String(), err
}

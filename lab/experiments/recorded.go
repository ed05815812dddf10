package experiments

import (
	_ "embed"
	"encoding/json"
	"strings"
	"text/template"

	"github.com/prakashpandey/vegadb/lab"
)

// Recordings contains the first run of each experiment, by Experiment.Slug.
type Recordings map[string]Recording

// Recording is a run of the simulator that the page can play before it has loaded the simulator.
type Recording struct {
	Order *lab.Order `json:"order"`
	Story *lab.Story `json:"story"` // abridged
}

//go:embed recorded.json
var recorded []byte

// Recorded returns the runs that `go -C test/browser run ./learn` has recorded.
// After a change of the product, the
// simulator may bring other details, such as the winner of an election, but the same outcome.
func Recorded() (all Recordings) {
	if err := json.Unmarshal(recorded, &all); err != nil {
		panic(err)
	}
	return all
}

//go:embed page.md.tmpl
var pageTemplate string

// Page returns the experiment's page for lab/lessons, which tells the first run.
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

package experiments

import (
	_ "embed"
	"encoding/json"
	"strings"
	"text/template"

	"github.com/prakashpandey/vegadb/lab"
)

// Recordings holds the first run of each [Experiment], keyed by its Slug. This is the run whose
// outcome the reader is asked to predict.
type Recordings map[string]Recording

// Recording is a saved run, which the web page can play before the simulator has loaded. Order is
// the simulator's input, and Story is the resulting diagram with its captions.
type Recording struct {
	Order *lab.Order `json:"order"`
	Story *lab.Story `json:"story"` // without the details that are hidden by default
}

//go:embed recorded.json
var recorded []byte

// Recorded returns the runs that `go -C test/browser run ./learn` recorded. A test with the
// simulator tag checks that they are up to date.
func Recorded() (all Recordings) {
	if err := json.Unmarshal(recorded, &all); err != nil {
		panic(err)
	}
	return all
}

//go:embed page.md.tmpl
var pageTemplate string

// Page renders the experiment as a Markdown page for lab/lessons. The argument is the story of the
// experiment's first run, which the page retells. The page also includes background reading and
// exercises (Paper), and refers to the next experiment.
func (e *Experiment) Page(first *lab.Story) (string, error) {
	t, err := template.New("page").Parse(pageTemplate)
	if err != nil {
		return "", err
	}
	next := ""
	// Experiments are numbered from 1, so all[e.Number] is the next one.
	if all := All(); e.Number < len(all) {
		next = all[e.Number].Slug
	}
	var page strings.Builder
	err = t.Execute(&page, map[string]any{"E": e, "Story": first, "Paper": e.Paper(), "Next": next})
	return page.String(), err
}

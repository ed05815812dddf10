package site

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/lab/experiments"
)

// This file generates the website's data files for the experiments. An experiment is an interactive
// lesson in the form of a table, in which every cell is one simulated cluster run. The first run is
// recorded in advance, so that the page can play it while the simulator loads. The files are:
//
//	experiments.json    the list on the home page
//	experiment-N.json   the texts and runs of experiment N
//	recording-N.json    the recording of its first run
//	source/             the repository files that it links to

// entry describes an experiment in the list on the home page. Cells is the number of runs in its
// table, and Sketch is a thumbnail of the first run's diagram.
type entry struct {
	Number int        `json:"number"`
	Topic  string     `json:"topic"`
	Title  string     `json:"title"`
	Cells  int        `json:"cells"`
	Sketch lab.Sketch `json:"sketch"`
}

// writeExperiments writes the list of experiments to dir, along with each experiment's definition
// and its recorded first run. A missing recording is written as null.
func writeExperiments(dir string, recorded experiments.Recordings) error {
	var list []entry
	for _, e := range experiments.All() {
		item := entry{Number: e.Number, Topic: e.Topic, Title: e.Title, Cells: len(e.Rows) * len(e.Cols)}
		first := recorded[e.Slug].Story
		if first != nil {
			item.Sketch = first.Sketch()
		}
		list = append(list, item)
		if err := errors.Join(
			writeJSON(dir, fmt.Sprintf("experiment-%d.json", e.Number), e),
			writeJSON(dir, fmt.Sprintf("recording-%d.json", e.Number), first),
			copySources(dir, e),
		); err != nil {
			return err
		}
	}
	return writeJSON(dir, "experiments.json", list)
}

// copySources copies the source files, pages and patches that an experiment links to into dir, so
// that readers see the same version of the code that the simulator runs. The paths are relative to
// the working directory, which must be the root of a checkout.
func copySources(dir string, e *experiments.Experiment) error {
	var names []string
	for _, s := range e.Code {
		names = append(names, s.File)
	}
	for _, l := range e.Read {
		if name, _, _ := strings.Cut(l.To, "#"); !strings.Contains(name, "://") {
			names = append(names, name)
		}
	}
	// Mutants are deliberate bugs that the exercises suggest trying. Each one is a patch file.
	for _, name := range e.Paper().Mutants {
		names = append(names, "sim/mutants/patches/"+name+".patch")
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			return fmt.Errorf("%w\n%s", err, needsCheckout)
		}
		// The .txt suffix keeps the Go tools from treating these files as packages when the site is
		// written inside the checkout.
		to := filepath.Join(dir, "source", name+".txt")
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(to, text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func writeJSON(dir, name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name), text, 0o644)
}

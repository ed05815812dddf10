//go:build simulator || long

package experiments

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/lab/labtest"
)

var seeds = flag.Int("seeds", 1, "number of consecutive seeds to run for each cell, starting with the "+
	"cell's own seed")

var runner labtest.Runner

func TestMain(m *testing.M) {
	defer runner.Remove()
	m.Run()
}

// An experiment is an interactive lesson in the form of a table. Every cell is one simulated
// cluster run, with a prewritten finding that explains the result to the reader. This test runs the
// cells, and checks that the finding and the run's generated narration agree with the events of the
// run.
//
// Any change to VegaDB changes the run that a seed produces, so a finding must hold for every seed.
// Try a new experiment with -tags simulator -seeds 50.
func TestCells_OutcomeMatchesFinding(t *testing.T) {
	for _, e := range All() {
		for r := range e.Rows {
			for c := range e.Cols {
				t.Run(fmt.Sprintf("%d/%d,%d", e.Number, r, c), func(t *testing.T) {
					// o is the simulator's input for this cell. runner.Observe simulates it in a
					// subprocess, and checkCell compares the result with the texts. For example, if
					// the finding says that node 3 could not win the election, node 3 must never
					// have been the leader.
					o := e.Order(r, c)
					for i := 0; i < *seeds && !t.Failed(); i++ {
						observed := runner.Observe(t, o)
						checkEvents(e, cell{observed, t, r, c})
						checkCell(t, e, r, c, run{observed.Story, o})
						o.Seed++
					}
				})
			}
		}
	}
}

// checkEvents checks a cell's captions, row and column against the events of its run.
func checkEvents(e *Experiment, c cell) {
	for _, err := range c.CheckCaptions(func(st lab.Step) bool { return checkSentences(c.t, run{c.Story, c.Order}, st) }) {
		c.t.Error(err)
	}
	if c.Order.Placement == nil {
		settings[e.Number](c)
	}
}

// A recording must show what the simulator shows for the same order. Almost any change to VegaDB
// shifts the times by microseconds, which a reader cannot see, so the test compares everything else.
func TestRecorded_IsTheRunThatTheSimulatorProduces(t *testing.T) {
	recorded := Recorded()
	for _, e := range All() {
		got := visible(recorded[e.Slug].Story)
		want := visible(runner.Run(t, e.Order(0, 0)).Abridged())
		if !slices.Equal(got, want) {
			i := 0
			for got[i] == want[i] {
				i++
			}
			t.Errorf("experiment %d: the recording has %s where the simulator has %s; run `go -C test/browser run ./learn`",
				e.Number, got[i], want[i])
		}
	}
}

// visible lists the contents of a story without their times. The last item is the outcome.
func visible(s *lab.Story) (items []string) {
	for _, st := range s.Steps {
		items = append(items, fmt.Sprintf("the step %q (%s)", st.Text, st.Tone))
	}
	for _, a := range s.Arrows {
		items = append(items, fmt.Sprintf("the arrow %q from %d to %d (lost: %v)", a.Text, a.From, a.To, a.Lost))
	}
	for _, m := range s.Marks {
		items = append(items, fmt.Sprintf("the mark %s %q on %d", m.Kind, m.Text, m.Place))
	}
	for _, span := range s.Spans {
		items = append(items, fmt.Sprintf("the span %q on %d", span.Text, span.Place))
	}
	for _, card := range s.States {
		card.At = 0
		items = append(items, fmt.Sprintf("the card %+v", card))
	}
	return append(items, fmt.Sprintf("the result %q and the verdict %+v", s.Found, s.Verdict))
}

//go:build simulator || long

package experiments

import (
	"flag"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/lab/labtest"
)

var seeds = flag.Int("seeds", 1, "number of consecutive seeds to run for each cell, starting with the "+
	"cell's own seed")

// An experiment is an interactive lesson in the form of a table. Every cell is one simulated
// cluster run, with a prewritten finding that explains the result to the reader. This test runs the
// cells, and checks that the finding and the run's generated narration agree with the events of the
// run. Without the long build tag (suite.Long), it runs only one cell per row.
//
// Any change to VegaDB changes the run that a seed produces, so a finding must hold for every seed.
// Try a new experiment with -tags long -seeds 50.
func TestCells_OutcomeMatchesFinding(t *testing.T) {
	var runner labtest.Runner
	defer runner.Remove()
	for _, e := range All() {
		for r := range e.Rows {
			for c := range e.Cols {
				// A short run picks the cells along a diagonal, so that it covers every row and
				// column.
				if !suite.Long && c != r%len(e.Cols) {
					continue
				}
				t.Run(fmt.Sprintf("%d/%d,%d", e.Number, r, c), func(t *testing.T) {
					// o is the simulator's input for this cell. runner.Run simulates it in a
					// subprocess, and checkCell compares the result with the texts. For example, if
					// the finding says that node 3 could not win the election, node 3 must never
					// have been the leader.
					o := e.Order(r, c)
					for i := 0; i < *seeds && !t.Failed(); i++ {
						checkCell(t, e, r, c, run{runner.Run(t, o), o})
						o.Seed++
					}
				})
			}
		}
	}
}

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

// Each experiment is a table in which every cell is one simulator run, with a prewritten finding
// that explains the result to the reader. This test runs the cells, and checks that the finding and
// the run's generated narration agree with the events of the run (see checkCell). Without the long
// build tag, it runs only one cell per row.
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

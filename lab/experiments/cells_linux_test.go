//go:build simulator || long

package experiments

import (
	"flag"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/lab/labtest"
)

var seeds = flag.Int("seeds", 1, "run each cell with this many seeds, from its own on")

// Every cell of every table is run; in the quick form, one of each row.
// Its sentences, cards and finding must agree with the run. Each change
// of the product changes the run of a seed, so a finding must not depend on the seed:
// try a new experiment with -tags long -seeds 50.
func TestCells_EveryCellEndsAsItsTextSays(t *testing.T) {
	var runner labtest.Runner
	defer runner.Remove()
	for _, e := range All() {
		for r := range e.Rows {
			for c := range e.Cols {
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

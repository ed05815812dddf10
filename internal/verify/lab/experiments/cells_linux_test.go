package experiments

import (
	"flag"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/verify/lab"
	"github.com/prakashpandey/vegadb/internal/verify/lab/labtest"
)

var seeds = flag.Int("seeds", 1, "run each cell with this many seeds, from its own on")

// Every cell of every table is run. Its text was written for this outcome and no other. Each change of the product changes what
// a seed brings, so an outcome must not depend on the seed: try a new experiment with -seeds 50.
func TestCells_EveryCellEndsAsItsTextSays(t *testing.T) {
	var runner labtest.Runner
	defer runner.Remove()
	for _, e := range All() {
		for r := range e.Rows {
			for c := range e.Cols {
				t.Run(fmt.Sprintf("%d/%d,%d", e.Number, r, c), func(t *testing.T) {
					o := e.Order(r, c)
					for range *seeds {
						check(t, o.Seed, runner.Run(t, o), e.Findings[r][c])
						o.Seed++
					}
				})
			}
		}
	}
}

func check(t *testing.T, seed uint64, s *lab.Story, want Finding) {
	const least, most = 4, 22 // sentences that are good to read; a second election adds some
	ok := want.Fits(s.Found) && s.Verdict.Legal == want.Legal && len(s.Steps) >= least && len(s.Steps) <= most
	if !ok {
		t.Errorf("seed %d: %q, %+v in %d sentences; the text is for %q, legal: %v in %d to %d", seed, s.Found, s.Verdict, len(s.Steps), want.Found, want.Legal, least, most)
	}
	if !ok || testing.Verbose() {
		for _, st := range s.Steps {
			t.Logf("%9.3f %-4s %s [%s]", st.At, st.Tone, st.Text, st.Code)
		}
	}
}

//go:build simulated

package world

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// boundedSlack is the tolerance on the maximum age of a bounded read, which is a read that accepts
// stale data up to an age that the client specifies. It allows for clocks that run at different
// rates.
const boundedSlack = 100 * time.Millisecond

// checkHistory is the last step of a simulated run. It checks the history, which is the record of
// the clients' calls and replies, against the guarantee of each operation's consistency level, such
// as linearizability.
//
// It also completes the run's statistics (Figures). These are summed over many runs, so each run
// contributes 1 to Seeds, and 1 to Failed if it failed. The history is mixed into the run's hash,
// which tests compare to confirm that a seed always produces the same run.
func (w *World) checkHistory() {
	r := w.result
	h := w.rec.History()
	for i := range h {
		r.addToHash(h[i].String())
		r.Figures.Operations.add(string(h[i].Kind), 1)
		r.Figures.Outcomes.add(string(h[i].Outcome), 1)
	}
	r.History = lincheck.Check(h, lincheck.Options{Slack: boundedSlack})
	for _, name := range featureNames() {
		if w.cfg.uses(name) {
			r.Figures.Features.add(name, 1)
		}
	}
	r.Figures.countOutage(w.longestOutage)
	r.Figures.Hash = r.Hash
	r.Figures.Seeds = 1
	if r.Failed() {
		r.Figures.Failed = 1
	}
}

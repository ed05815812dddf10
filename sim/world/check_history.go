//go:build faketime

package world

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// boundedSlack is the tolerance on the maximum age of a bounded read. It allows for clocks that run
// at different rates.
const boundedSlack = 100 * time.Millisecond

// checkHistory checks the recorded client operations against their consistency guarantees, and
// fills in the run's final statistics.
func (w *World) checkHistory() {
	r := w.result
	h := w.rec.History()
	for i := range h {
		r.addToHash(h[i].String())
		r.Figures.Operations.add(string(h[i].Kind), 1)
		r.Figures.Outcomes.add(string(h[i].Outcome), 1)
	}
	r.History = history.Check(h, history.Options{Slack: boundedSlack})
	for _, name := range featureNames() {
		if w.cfg.uses(name) {
			r.Figures.Features.add(name, 1)
		}
	}
	r.Figures.Hash = r.Hash
	r.Figures.Seeds = 1
	if r.Failed() {
		r.Figures.Failed = 1
	}
}

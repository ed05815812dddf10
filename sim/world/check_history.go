//go:build faketime

package world

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// boundedSlack is the inaccuracy of a bounded read's age, because clocks run at different rates.
const boundedSlack = 100 * time.Millisecond

// checkHistory checks the history.
func (w *World) checkHistory() {
	r := w.result
	h := w.rec.History()
	for i := range h {
		r.note(h[i].String())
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

package simulator

import (
	"fmt"
	"slices"
)

// This file supports endurance runs, which catch solutions that give up, guess an outcome or forget
// something once they have waited or worked for long enough. An endurance run is a plan with a long
// pause between two events. If a fault is active during the pause, it is an outage. If the pause
// begins with a Work event, it is a long history.

// The lengths of endurance runs, in ticks, retries or requests. Each one exceeds a round number
// that a solution might choose as its limit.
const (
	Short   = 120
	Long    = 1_200
	Longer  = 12_000
	Longest = 110_000
)

// Lengths returns the lengths of endurance runs up to limit, in ascending order. Trying them in that
// order finds a low threshold in a short run, which is cheap to shrink and easy to read.
func Lengths(limit int) []int {
	return slices.DeleteFunc([]int{Short, Long, Longer, Longest}, func(length int) bool { return length > limit })
}

// Workload is the Request of a Work event. It generates requests in every tick until the plan's
// next event or the calm period, so shortening that pause also shortens the history.
type Workload struct {
	Text string // describes the requests in the diagram
	// Round sends the requests of one tick. Rounds are numbered from 1.
	Round func(round int, request func(node int, content any))
}

// Event returns an event that starts the workload at the given tick.
func (l Workload) Event(at int) Event { return Event{At: at, Kind: Work, Request: l} }

// Repeat returns a workload that sends the same requests to a node in every tick.
func Repeat(text string, node int, requests ...any) Workload {
	return Workload{text, func(_ int, request func(int, any)) {
		for _, content := range requests {
			request(node, content)
		}
	}}
}

// Rewrite returns a copy of the plan in which change has been applied to each request. Graders use
// it to give different requests the same content, which exposes a solution that identifies a
// request by its text.
func (p Plan) Rewrite(change func(request any) any) Plan {
	p.Events = slices.Clone(p.Events)
	for i, event := range p.Events {
		if event.Kind == Request {
			p.Events[i].Request = change(event.Request)
		}
	}
	return p
}

const (
	// settleTicks is how long a system may take to react to an event. After that, a pause consists
	// of repetitions.
	settleTicks = 90
	// A diagram shows the last tailTicks of a long pause, or shownRounds at each end of a workload.
	tailTicks   = 9
	shownRounds = 1
	// minFold is the lowest number of ticks that is worth folding.
	minFold = 10
)

// Enduring reports whether the run is in a workload or far into a long pause before the calm period.
// A system should then skip the checks whose cost grows with the length of the run.
func (w *World) Enduring() bool {
	return w.workload != nil || (w.Calm() == 0 && w.now-w.lastEvent > settleTicks)
}

// work sends the workload's requests for the current tick.
func (w *World) work() {
	w.workload.Round(w.now-w.lastEvent+1, func(node int, content any) {
		w.result.cost += requestCost
		w.executeAt(node, Event{Kind: Request, Request: content})
	})
}

// fold suspends tracing in the middle of a long pause, and records a single step in its place. It
// is called at the start of each tick. pending holds the events that have not happened yet.
func (w *World) fold(pending []Event) {
	if w.now == w.unfoldAt {
		w.tracing = true
	}
	head, tail := settleTicks, tailTicks
	text := "%d ticks pass without a new fault or request"
	if w.workload != nil {
		head, tail = shownRounds, shownRounds
		text = "this goes on for %d more ticks"
	}
	if !w.tracing || w.now != w.lastEvent+head {
		return
	}
	// The pause ends with the failure, the next event or the calm period, whichever comes first.
	end := w.failsAt
	if len(pending) > 0 {
		end = min(end, pending[0].At)
	}
	if w.lastEvent <= w.plan.Ticks {
		end = min(end, w.plan.Ticks+1)
	}
	if ticks := end - tail - w.now; ticks >= minFold {
		w.call(step{kind: foldStep, content: fmt.Sprintf("⋯ "+text+" ⋯", ticks)}, func() {})
		w.tracing = false
		w.unfoldAt = w.now + ticks
	}
}

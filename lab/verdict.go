package lab

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/sim/world"
)

// Verdict is the result of the checks: package history checks what clients saw, the simulator what nodes did.
type Verdict struct {
	Legal   bool     `json:"legal"`
	Promise string   `json:"promise,omitempty"` // the broken promise
	Start   string   `json:"start,omitempty"`   // value of the key before History
	History []string `json:"history,omitempty"` // smallest history that proves it
	Broken  []string `json:"broken,omitempty"`  // errors that the simulator found
	Note    string   `json:"note,omitempty"`    // replaces "no promise was broken"
}

func (t *narrator) judge(r *world.Result) Verdict {
	v := Verdict{Legal: !r.Failed()}
	for _, b := range r.Broken {
		line, _, _ := strings.Cut(b, "\n")
		_, line, _ = strings.Cut(line, ": ") // the time
		if t.order.Flags == "" && t.indexJump != "" && strings.Contains(line, "in common") {
			// for readers who do not know the simulator's notation
			line = t.indexJump
		}
		v.Broken = append(v.Broken, line)
	}
	v.Broken = slices.Compact(v.Broken)
	if len(r.History.Problems) == 0 {
		return v
	}
	p := r.History.Problems[len(r.History.Problems)-1]
	v.Promise = p.Promise
	v.Start = p.Start.String()
	for _, op := range p.Ops.ByCall() {
		who := "somebody"
		if op.Client >= 0 && op.Client < len(t.people) {
			who = t.people[op.Client].name
		}
		op.Node = "" // an address
		_, what, _ := strings.Cut(op.String(), ": ")
		v.History = append(v.History, who+": "+what)
	}
	return v
}

// measures contains the results that an experiment can compare.
var measures = map[string]func(t *narrator) string{
	// Value that the last read returned.
	"": func(t *narrator) string {
		for _, a := range slices.Backward(t.story.Answers) {
			if a.Do == "get" || a.Do == "balances" {
				return a.Value
			}
		}
		return "?"
	},
	// Longest time that a client waited for an answer.
	"wait": func(t *narrator) string {
		most := 0.
		for _, a := range t.story.Answers {
			most = max(most, a.Ms)
		}
		switch {
		case most < 100:
			return "instantly"
		case most < 500:
			return seconds(most)
		}
		return "> 0.5 s"
	},
	// Number of log entries that a node replayed at its start.
	"replayed": func(t *narrator) string {
		most := 0
		for _, n := range t.nodes {
			most = max(most, n.replayed)
		}
		return fmt.Sprint(most)
	},
}

func seconds(ms float64) string {
	if ms < 100 {
		return fmt.Sprintf("%.0f ms", ms)
	}
	return fmt.Sprintf("%.1f s", (time.Duration(ms) * time.Millisecond).Seconds())
}

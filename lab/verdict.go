package lab

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/sim/world"
)

// Verdict tells the reader whether a simulated cluster run was legal, which means that it violated
// none of VegaDB's guarantees. It combines two checks. Package lincheck checks the operations that
// the clients saw against their consistency levels, which yields Promise, Start and History. The
// simulator checks invariants inside the nodes, which yields Broken.
type Verdict struct {
	Legal   bool     `json:"legal"`
	Promise string   `json:"promise,omitempty"` // the guarantee that was violated
	Start   string   `json:"start,omitempty"`   // the key's value before History
	History []string `json:"history,omitempty"` // the smallest history that shows the violation
	Broken  []string `json:"broken,omitempty"`  // errors that the simulator found
	Note    string   `json:"note,omitempty"`    // shown instead of the default text for a legal run
}

// judge converts the checkers' results into a Verdict. If several consistency violations were
// found, it reports the last one.
func (t *narrator) judge(r *world.Result) Verdict {
	v := Verdict{Legal: !r.Failed()}
	if t.unsafeVoterChange != "" && r.Failed() && t.order.Scenario != nil {
		v.Broken = append(v.Broken, t.unsafeVoterChange)
	}
	for _, b := range r.Broken {
		line, _, _ := strings.Cut(b, "\n")
		_, line, _ = strings.Cut(line, ": ") // strip the timestamp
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
		op.Node = "" // omit the node's address
		_, what, _ := strings.Cut(op.String(), ": ")
		v.History = append(v.History, who+": "+what)
	}
	return v
}

// lastWait names the measure for stories about latency, and slowMs is the wait from which they call
// a reply slow.
const (
	lastWait = "last wait"
	slowMs   = 100
)

// measures holds the ways to summarize a run in one short string, such as "milk" or "1.2 s". The
// description of a run selects one by name (Order.Measure), and the page shows the string as the
// run's result (Story.Found). The functions read t.story.Answers, which lists the outcomes of all
// client operations in order.
var measures = map[string]func(t *narrator) string{
	// The value that the last read returned.
	"": func(t *narrator) string {
		for _, a := range slices.Backward(t.story.Answers) {
			if a.Do == "get" || a.Do == "balances" {
				return a.Value
			}
		}
		return "?"
	},
	// The longest time that a client waited for a reply.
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
	// Whether the last reply was slow.
	lastWait: func(t *narrator) string {
		all := t.story.Answers
		return choose(len(all) > 0 && all[len(all)-1].Ms < slowMs, "instantly", "slowly")
	},
	// The number of log entries that a node replayed at startup.
	"replayed": func(t *narrator) string {
		most := 0
		for _, n := range t.nodes {
			most = max(most, n.replayed)
		}
		return fmt.Sprint(most)
	},
}

// seconds formats a duration that is given in milliseconds, as in "40 ms" or "1.2 s".
func seconds(ms float64) string {
	if ms < 100 {
		return fmt.Sprintf("%.0f ms", ms)
	}
	return fmt.Sprintf("%.1f s", (time.Duration(ms) * time.Millisecond).Seconds())
}

package growth

import (
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

func TestSizes_GoUpAndBackToThree(t *testing.T) {
	for most, want := range map[int][]int{4: {1, 2, 3, 4, 3}, 20: {1, 2, 3, 5, 10, 20, 10, 5, 3}} {
		if got := Sizes(most); !slices.Equal(got, want) {
			t.Errorf("up to %d nodes: %v", most, got)
		}
	}
}

func TestResult_NamesEachBrokenPromise(t *testing.T) {
	for want, spoil := range map[string]func(*Result, []peer.VegaNode){
		"":               func(*Result, []peer.VegaNode) {},
		"illegal":        func(r *Result, _ []peer.VegaNode) { r.Check.Verdict = history.Illegal },
		"ended early":    func(r *Result, _ []peer.VegaNode) { r.Check.Full = true },
		"1 requests":     func(r *Result, _ []peer.VegaNode) { r.Check.Single.Unknown = 1 },
		"2 requests":     func(r *Result, _ []peer.VegaNode) { r.Samples = []Sample{{Failed: 2}} },
		"9 of 10 keys":   func(r *Result, _ []peer.VegaNode) { r.KeysLeft = 9 },
		"only 1 of 2":    func(_ *Result, nodes []peer.VegaNode) { nodes[0].Leads = 0 },
		"0.67 to 1.33 t": func(_ *Result, nodes []peer.VegaNode) { nodes[0].Bytes = 200 },
		"3 requests": func(r *Result, _ []peer.VegaNode) {
			r.Check.Transactions.Forms = map[string]checker.Counts{"exec": {Failed: 5, Conflicts: 2}}
		},
	} {
		r := &Result{Keys: 10, KeysLeft: 10, Check: Check{Verdict: history.Legal}, Steps: []Step{{Nodes: 2}}}
		nodes := []peer.VegaNode{
			{State: "active", Leads: 1, Bytes: 100}, {State: "active", Leads: 1, Bytes: 100}, {State: "draining"},
		}
		spoil(r, nodes)
		r.Steps[0].describe(&peer.VegaStatus{Nodes: nodes}, 1)
		if faults := r.Faults(); len(faults) != min(len(want), 1) || !strings.Contains(strings.Join(faults, ""), want) {
			t.Errorf("%q instead of %q", faults, want)
		}
	}
}

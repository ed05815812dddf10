package listappend

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// CheckPrefix returns the problems of a state, which is a transaction that reads every list. The state must be
// the result of a prefix of a serial order of the writing transactions. The prefix must have each transaction
// that had its reply before state.Call, and none that was sent after state.Return.
//
// Otherwise the order need not be that of real time, or the one that read-only transactions have seen. For
// example, a client appends to a and then to b. A state may have only the second append.
func CheckPrefix(txns []Txn, state Txn) []Problem {
	const stateClient = -1
	state.Client = stateClient
	state.Outcome = history.OK
	c := newChecker(append(slices.Clone(txns), state))
	if len(c.problems) > 0 {
		return c.problems
	}
	at := slices.IndexFunc(c.txns, func(t Txn) bool { return t.Client == stateClient })
	g := newGraph(c.txns, c.committed)
	for i := range c.txns {
		if i == at {
			continue
		}
		g.later[i] = len(c.txns)
		if t := &c.txns[i]; t.Outcome == history.OK && t.Return < state.Call {
			g.add(edge{from: i, to: at, kind: realTime})
		}
	}
	for _, l := range c.lists {
		l.reads = slices.DeleteFunc(l.reads, func(r use) bool { return r.txn != at && !c.txns[r.txn].writes() })
		c.addEdges(g, l)
	}
	if cycle := g.shortestCycle(); cycle != nil {
		c.reportCycle(cycle)
	}
	return c.problems
}

func (t *Txn) writes() bool {
	return slices.ContainsFunc(t.Ops, func(op Op) bool { return !op.Reads() })
}

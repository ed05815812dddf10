package listappend

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// CheckPrefix checks a captured state, such as a restored backup, against the history txns. The
// state is given as a transaction that reads every list. It must be the result of a prefix of some
// serial order of the writing transactions. That prefix must include every transaction that was
// acknowledged before state.Call, and none that was sent after state.Return.
//
// Apart from these bounds, the order does not have to match real time or the order that read-only
// transactions observed. For example, if a client appends to a and then to b, the state may contain
// only the second append.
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
		l.reads = slices.DeleteFunc(l.reads, func(r opRef) bool { return r.txn != at && !c.txns[r.txn].writes() })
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

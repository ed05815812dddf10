package listappend

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// CheckPrefix checks a captured state, such as a restored backup, against the history txns, and
// returns the problems that it finds. The state is given as a transaction that reads every list. It
// must be the result of a prefix of some serial order of the writing transactions. That prefix must
// include every transaction that was acknowledged before state.Call, and none that was sent after
// state.Return.
//
// Apart from these bounds, the order does not have to match real time or the order that read-only
// transactions observed. For example, if a client appends to list A and then to list B, the state
// may contain only the second append.
func CheckPrefix(txns []Txn, state Txn) []Problem {
	// The state is checked like any other transaction, in a graph where an edge from A to B means
	// that A must precede B. A cycle proves that no serial order exists. For example, if T appended
	// to two lists and the state contains only one of the values, T must both precede and follow
	// the state.
	//
	// Add the state to the history under a reserved client number, so that it can be found again
	// after the history has been sorted.
	const stateClient = -1
	state.Client = stateClient
	state.Outcome = lincheck.OK
	c := newChecker(append(slices.Clone(txns), state))
	if len(c.problems) > 0 {
		return c.problems
	}
	stateIndex := slices.IndexFunc(c.txns, func(t Txn) bool { return t.Client == stateClient })
	g := newGraph(c.txns, c.committed)
	// Remove all real-time edges except those that start or end at the state. Transaction i
	// implicitly precedes every transaction from index g.later[i] on, so moving that index past the
	// end removes its real-time edges.
	for i := range c.txns {
		if i == stateIndex {
			continue
		}
		g.later[i] = len(c.txns)
		if t := &c.txns[i]; t.Outcome == lincheck.OK && t.Return < state.Call {
			g.add(edge{from: i, to: stateIndex, kind: realTime})
		}
	}
	// Ignore the reads of read-only transactions, other than the state itself.
	for _, l := range c.lists {
		l.reads = slices.DeleteFunc(l.reads, func(r opRef) bool {
			return r.txn != stateIndex && !c.txns[r.txn].writes()
		})
		c.addEdges(g, l)
	}
	if cycle := g.shortestCycle(); cycle != nil {
		c.reportCycle(cycle)
	}
	return c.problems
}

// writes reports whether t contains an append.
func (t *Txn) writes() bool {
	return slices.ContainsFunc(t.Ops, func(op Op) bool { return !op.Reads() })
}

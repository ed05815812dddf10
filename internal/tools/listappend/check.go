package listappend

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This file checks a history in which transactions append unique values to lists and read whole
// lists. Because lists only grow, the longest read of a key reveals the order of its appends. The
// checker first validates each key against that order. It then derives the dependencies between
// transactions, and looks for a cycle among them, which proves that no serial order exists.

// Check returns the problems in a history, at most one for each kind of anomaly. The result is
// empty if the history is strictly serializable. The running time is roughly linear in the size of
// the history.
func Check(txns []Txn) []Problem {
	c := newChecker(slices.Clone(txns))
	if len(c.problems) > 0 {
		return c.problems // the graph requires a consistent order of values
	}
	g := newGraph(c.txns, c.committed)
	for _, l := range c.lists {
		c.checkPositions(l)
		c.addEdges(g, l)
	}
	if cycle := g.shortestCycle(); cycle != nil {
		c.reportCycle(cycle)
	}
	return c.problems
}

// checker holds the state of one check. Transactions are identified by their index in txns.
type checker struct {
	txns      []Txn // sorted by call time
	committed []bool
	lists     []*list
	byName    map[string]*list
	problems  []Problem
}

// newChecker sorts txns in place and determines the order of each key's values.
func newChecker(txns []Txn) *checker {
	c := &checker{txns: txns, byName: map[string]*list{}, committed: make([]bool, len(txns))}
	slices.SortStableFunc(c.txns, func(a, b Txn) int { return cmp.Compare(a.Call, b.Call) })
	c.collect()
	for _, l := range c.lists {
		c.findOrder(l)
	}
	return c
}

// A list holds the operations on one key and the order of its values.
type list struct {
	key      string
	appends  []opRef
	reads    []opRef     // successful reads only
	writer   map[int]int // transaction that appended each value
	order    []int       // result of the longest read
	longest  int         // transaction that performed the longest read
	position map[int]int // index of each value in order
}

// An opRef is an operation together with its transaction and its index in that transaction.
type opRef struct {
	*Op
	txn, index int
}

// collect groups the operations by key.
func (c *checker) collect() {
	for i := range c.txns {
		t := &c.txns[i]
		c.committed[i] = t.Outcome == lincheck.OK
		for j := range t.Ops {
			ref := opRef{&t.Ops[j], i, j}
			l := c.byName[ref.Key]
			if l == nil {
				l = &list{key: ref.Key, writer: map[int]int{}, position: map[int]int{}}
				c.byName[ref.Key] = l
				c.lists = append(c.lists, l)
			}
			if !ref.Reads() {
				l.appends = append(l.appends, ref)
				l.writer[ref.Value] = i
			} else if t.Outcome == lincheck.OK {
				l.reads = append(l.reads, ref)
			}
		}
	}
}

// findOrder takes the order of a key's values from its longest read, and checks that all other
// reads agree with it. It marks the transactions that appended those values as committed.
func (c *checker) findOrder(l *list) {
	for _, r := range l.reads {
		if len(r.List) > len(l.order) {
			l.order = r.List
			l.longest = r.txn
		}
	}
	for _, r := range l.reads {
		if !slices.Equal(r.List, l.order[:len(r.List)]) {
			c.report(Diverged, l, []int{r.txn, l.longest}, "neither read of %s is a prefix of the other", l.key)
		}
	}
	for i, value := range l.order {
		_, twice := l.position[value]
		l.position[value] = i
		switch writer, known := l.writer[value]; {
		case !known:
			c.report(Invented, l, []int{l.longest}, "no transaction appended %d to %s", value, l.key)
		case twice:
			c.report(Doubled, l, []int{writer, l.longest}, "%s contains %d twice", l.key, value)
		case c.txns[writer].Outcome == lincheck.Failed:
			c.report(Aborted, l, []int{writer, l.longest}, "%s contains %d, which was appended by a "+
				"failed transaction", l.key, value)
		default:
			c.committed[writer] = true
		}
	}
}

// checkPositions checks that no acknowledged append was lost, and that the position of each value
// is consistent with the append's reply and with the other operations in its transaction.
func (c *checker) checkPositions(l *list) {
	for _, a := range l.appends {
		t := &c.txns[a.txn]
		if t.Outcome != lincheck.OK {
			continue
		}
		pos, seen := l.position[a.Value]
		if !seen {
			// No read returned this value, so it can only come after the longest read. It is lost
			// if the last read started after the append was acknowledged.
			pos = len(l.order)
			if n := len(l.reads); n > 0 && c.txns[l.reads[n-1].txn].Call > t.Return {
				c.report(Lost, l, []int{a.txn, l.reads[n-1].txn}, "%s is missing %d", l.key, a.Value)
			}
		}
		if a.Length != 0 && seen && a.Length != pos+1 {
			c.report(Misplaced, l, []int{a.txn, l.longest},
				"appending %d to %s returned the wrong length %d", a.Value, l.key, a.Length)
		}
		for i, op := range t.Ops {
			if op.Key != l.key || i == a.index {
				continue
			}
			orderIsKnown := seen || op.Reads()
			// An operation must take effect after this append exactly if it comes later in the
			// transaction.
			if orderIsKnown && l.follows(&op, pos) != (i > a.index) {
				c.report(Misplaced, l, []int{a.txn, l.longest},
					"the position of %d in %s contradicts the order of operations in its transaction", a.Value, l.key)
			}
		}
	}
}

// follows reports whether op took effect after the value at the given position in l.order was
// appended.
func (l *list) follows(op *Op, pos int) bool {
	if op.Reads() {
		return len(op.List) > pos
	}
	opPos, seen := l.position[op.Value]
	return !seen || opPos > pos
}

// addEdges adds the dependencies implied by one key to g. An edge from A to B means that A must
// precede B in any serial order.
//
// For example, suppose that the key's order is [1 2], that T1 appended 1, that T2 appended 2, and
// that R read [1]. The edges are:
//
//	T1 → T2   write-write: 2 directly follows 1
//	T1 → R    write-read:  R's list ends with 1
//	R  → T2   read-write:  R did not see 2
func (c *checker) addEdges(g *graph, l *list) {
	// Committed values that no read returned must come after all the values in l.order.
	var unseen []int
	for _, a := range l.appends {
		if _, seen := l.position[a.Value]; !seen && c.committed[a.txn] {
			unseen = append(unseen, a.Value)
		}
	}
	// after returns the values that may directly follow a list of the given length.
	after := func(length int) []int {
		if length < len(l.order) {
			return l.order[length : length+1]
		}
		return unseen
	}
	for i, value := range l.order {
		for _, next := range after(i + 1) {
			g.add(edge{l.writer[value], l.writer[next], writeWrite, l.key, next})
		}
	}
	for _, r := range l.reads {
		if n := len(r.List); n > 0 {
			g.add(edge{l.writer[r.List[n-1]], r.txn, writeRead, l.key, r.List[n-1]})
		}
		for _, next := range after(len(r.List)) {
			g.add(edge{r.txn, l.writer[next], readWrite, l.key, next})
		}
	}
}

// reportCycle records a problem that lists the transactions and edges of cycle.
func (c *checker) reportCycle(cycle []edge) {
	p := Problem{Anomaly: Cycle, Text: fmt.Sprintf("these %d transactions have no serial order", len(cycle))}
	for i, e := range cycle {
		// Show only the operations on the keys of the transaction's incoming and outgoing edges.
		before := cycle[(i+len(cycle)-1)%len(cycle)]
		p.Txns = append(p.Txns, c.txns[e.from].only(before.key, e.key))
		p.Edges = append(p.Edges, e.String())
	}
	c.problems = append(c.problems, p)
}

// report records a problem, unless one with the same anomaly has already been recorded.
func (c *checker) report(anomaly Anomaly, l *list, txns []int, format string, args ...any) {
	if slices.ContainsFunc(c.problems, func(p Problem) bool { return p.Anomaly == anomaly }) {
		return
	}
	p := Problem{Anomaly: anomaly, Text: fmt.Sprintf(format, args...)}
	for _, i := range slices.Compact(txns) {
		p.Txns = append(p.Txns, c.txns[i].only(l.key))
	}
	c.problems = append(c.problems, p)
}

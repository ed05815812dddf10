package listappend

import (
	"fmt"
	"slices"
	"sort"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// An edgeKind is the reason why one transaction must precede another in any serial order.
// Transactions append unique values to lists and read whole lists, so an edge from A to B arises in
// one of four ways:
//
//	writeWrite  B appended the value that follows a value appended by A
//	writeRead   a list that B read ends with a value appended by A
//	readWrite   a list that A read is missing a value appended by B
//	realTime    A received its reply before B was sent
type edgeKind uint8

const (
	writeWrite edgeKind = iota
	writeRead
	readWrite
	realTime
)

// An edge states that transaction from must precede transaction to. Except for real-time edges, key
// and value identify the list element that causes the dependency.
type edge struct {
	from, to int
	kind     edgeKind
	key      string
	value    int
}

func (e edge) String() string {
	switch e.kind {
	case writeWrite:
		return fmt.Sprintf("write-write, %d comes after its value in %s", e.value, e.key)
	case writeRead:
		return fmt.Sprintf("write-read, its value %d was read in %s", e.value, e.key)
	case readWrite:
		return fmt.Sprintf("read-write, its read of %s is missing %d", e.key, e.value)
	}
	return "real time, it received its reply before the other was sent"
}

// graph is the dependency graph, with one node per transaction. The history is strictly
// serializable only if the graph has no cycle.
//
// There can be quadratically many real-time edges, so they are represented implicitly. Transaction
// i has a real-time edge to every committed transaction whose index is at least later[i], the first
// transaction that was called after i returned.
type graph struct {
	committed []bool
	edges     [][]edge
	later     []int
}

// newGraph returns a graph that contains only real-time edges. txns must be sorted by call time.
func newGraph(txns []Txn, committed []bool) *graph {
	n := len(txns)
	g := &graph{committed: committed, edges: make([][]edge, n), later: make([]int, n)}
	for i := range txns {
		g.later[i] = n
		if txns[i].Outcome == lincheck.OK {
			g.later[i] = sort.Search(n, func(j int) bool { return txns[j].Call > txns[i].Return })
		}
	}
	return g
}

func (g *graph) add(e edge) {
	if e.from != e.to {
		g.edges[e.from] = append(g.edges[e.from], e)
	}
}

// candidates returns the transactions that are part of a cycle or reachable from one. It runs a
// topological sort (Kahn 1962), repeatedly removing nodes that have no incoming edges, and returns
// the nodes that remain.
func (g *graph) candidates() (remaining []int) {
	// To keep the number of edges linear, real time is modeled as a chain of extra nodes. Node n+i
	// represents the instant just before transaction i was called, and has edges to i and to n+i+1.
	// For example, if transaction 0 returned before transaction 2 was called, the single edge from
	// 0 to n+2 leads along the chain to transactions 2, 3 and so on.
	n := len(g.edges)
	eachSuccessor := func(node int, visit func(int)) {
		switch {
		case node < n:
			for _, e := range g.edges[node] {
				visit(e.to)
			}
			visit(n + g.later[node])
		case node < 2*n:
			visit(node - n)
			visit(node + 1)
		}
	}
	// Node 2n ends the time chain, and has no successors.
	incoming := make([]int, 2*n+1)
	for node := range incoming {
		eachSuccessor(node, func(next int) { incoming[next]++ })
	}
	var free []int
	if incoming[n] == 0 { // every other node has an edge from the time chain
		free = append(free, n)
	}
	for len(free) > 0 {
		node := free[len(free)-1]
		free = free[:len(free)-1]
		eachSuccessor(node, func(next int) {
			incoming[next]--
			if incoming[next] == 0 {
				free = append(free, next)
			}
		})
	}
	for i := range n {
		if incoming[i] > 0 && g.committed[i] {
			remaining = append(remaining, i)
		}
	}
	return remaining
}

// searchSteps limits the effort spent looking for a shorter cycle once the first cycle has been
// found. It corresponds to about one second.
const searchSteps = 50_000_000

// shortestCycle returns the edges of the shortest cycle, or nil if there is no cycle.
func (g *graph) shortestCycle() (best []edge) {
	s := search{graph: g, via: make([]edge, len(g.edges)), visitedBy: make([]int, len(g.edges))}
	for _, start := range g.candidates() {
		// No cycle is shorter than two edges, because add drops self-edges.
		if len(best) == 2 || (best != nil && s.steps > searchSteps) {
			break
		}
		limit := len(g.edges)
		if best != nil {
			limit = len(best) - 1
		}
		if cycle := s.cycleThrough(start, limit); cycle != nil {
			best = cycle
		}
	}
	return best
}

// search holds the state of a breadth-first search, which is reused for successive starting
// transactions.
type search struct {
	*graph
	via       []edge // edge through which each transaction was reached
	visitedBy []int  // 1 + start of the last search that reached each transaction
	steps     int
}

// cycleThrough returns the shortest cycle through start, or nil if there is no such cycle with at
// most limit edges.
func (s *search) cycleThrough(start, limit int) []edge {
	var next []int
	reach := func(e edge) {
		s.steps++
		if s.visitedBy[e.to] != start+1 && s.committed[e.to] {
			s.visitedBy[e.to] = start + 1
			s.via[e.to] = e
			next = append(next, e.to)
		}
	}
	// All transactions from this index on have already been reached through real-time edges.
	reachedFrom := len(s.edges)
	for level := []int{start}; len(level) > 0 && limit > 0; limit-- {
		for _, from := range level {
			for _, e := range s.edges[from] {
				reach(e)
			}
			for reachedFrom > s.later[from] {
				reachedFrom--
				reach(edge{from: from, to: reachedFrom, kind: realTime})
			}
			if s.visitedBy[start] == start+1 {
				return s.pathTo(start)
			}
		}
		level = next
		next = nil
	}
	return nil
}

// pathTo reconstructs the cycle through start by following s.via backward.
func (s *search) pathTo(start int) []edge {
	path := []edge{s.via[start]}
	for at := path[0].from; at != start; at = s.via[at].from {
		path = append(path, s.via[at])
	}
	slices.Reverse(path)
	return path
}

package listappend

import (
	"fmt"
	"slices"
	"sort"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

type edgeKind uint8

const (
	writeWrite edgeKind = iota
	writeRead
	readWrite
	realTime
)

// edge means that one transaction comes before another, because of a value of a key.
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
		return fmt.Sprintf("read-write, its read of %s lacks %d", e.key, e.value)
	}
	return "real time, it had its reply before the other was sent"
}

// graph has a node for each transaction. Real-time edges are not stored, because their number is
// quadratic: they lead from transaction i to all committed ones from later[i] on.
type graph struct {
	committed []bool
	edges     [][]edge
	later     []int
}

// newGraph returns a graph with only real-time edges. txns are in the order of their calls.
func newGraph(txns []Txn, committed []bool) *graph {
	n := len(txns)
	g := &graph{committed: committed, edges: make([][]edge, n), later: make([]int, n)}
	for i := range txns {
		g.later[i] = n
		if txns[i].Outcome == history.OK {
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

// suspects returns the transactions that lie on a cycle or can be reached from one. It removes nodes
// without an incoming edge until none is left (Kahn 1962).
func (g *graph) suspects() (left []int) {
	// Node n+i stands for the moment before the call of transaction i. It has edges to i and to n+i+1.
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
	incoming := make([]int, 2*n+1)
	for node := range incoming {
		eachSuccessor(node, func(next int) { incoming[next]++ })
	}
	var free []int
	if incoming[n] == 0 { // every other node has an edge from a moment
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
			left = append(left, i)
		}
	}
	return left
}

// searchSteps limits the search for a cycle that is shorter than the first one, to about a second.
const searchSteps = 50_000_000

// shortestCycle returns the edges of the shortest cycle, or nil if there is no cycle.
func (g *graph) shortestCycle() (best []edge) {
	s := search{graph: g, via: make([]edge, len(g.edges)), round: make([]int, len(g.edges))}
	for _, start := range g.suspects() {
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

// search is a breadth-first search that is repeated from several transactions.
type search struct {
	*graph
	via   []edge // by which a transaction was reached
	round []int  // 1 + the start of the last search that has reached it
	steps int
}

// cycleThrough returns the shortest cycle through a transaction, if it has at most limit edges.
func (s *search) cycleThrough(start, limit int) []edge {
	var next []int
	reach := func(e edge) {
		s.steps++
		if s.round[e.to] != start+1 && s.committed[e.to] {
			s.round[e.to] = start + 1
			s.via[e.to] = e
			next = append(next, e.to)
		}
	}
	timed := len(s.edges) // real-time edges have reached all transactions from here on
	for level := []int{start}; len(level) > 0 && limit > 0; limit-- {
		for _, from := range level {
			for _, e := range s.edges[from] {
				reach(e)
			}
			for timed > s.later[from] {
				timed--
				reach(edge{from: from, to: timed, kind: realTime})
			}
			if s.round[start] == start+1 {
				return s.pathTo(start)
			}
		}
		level = next
		next = nil
	}
	return nil
}

func (s *search) pathTo(start int) []edge {
	path := []edge{s.via[start]}
	for at := path[0].from; at != start; at = s.via[at].from {
		path = append(path, s.via[at])
	}
	slices.Reverse(path)
	return path
}

package simulator

import (
	"fmt"
	"strings"
)

// Namer is an optional interface for a simulated [System] whose nodes have different roles. The
// diagram of a run normally shows every node as a vertical line, called a lane, labeled "node 1",
// "node 2" and so on. With a Namer, it labels the lanes by name, and omits nodes that are not
// involved in the run.
type Namer interface {
	Name(node int) string
	Order() []int // returns all nodes, from left to right
}

func (r *Result) name(node int) string {
	if r.namer == nil {
		return fmt.Sprint("node ", node)
	}
	return r.namer.Name(node)
}

func (r *Result) names(nodes []int) string {
	if r.namer == nil {
		return fmt.Sprint("nodes ", nodes)
	}
	var names []string
	for _, node := range nodes {
		names = append(names, r.name(node))
	}
	return strings.Join(names, ", ")
}

// lanes returns the nodes to show in a diagram, and the position of each node's lane, starting at 1.
// rows holds the indexes in r.trace of the steps that the diagram displays. A node is involved if
// it executes one of those steps, sent the message that the step delivers, or is the destination of
// a message that was sent in the step and lost.
func (r *Result) lanes(rows []int) (nodes []int, lane map[int]int) {
	involved := map[int]bool{}
	for _, i := range rows {
		s := r.trace[i]
		involved[s.node] = true
		involved[s.from] = true
		for _, p := range s.lost {
			involved[p.to] = true
		}
	}
	lane = map[int]int{}
	order := allNodes(r.Plan.Nodes)
	if r.namer != nil {
		order = r.namer.Order()
	}
	for _, node := range order {
		if r.namer == nil || involved[node] {
			nodes = append(nodes, node)
			lane[node] = len(nodes)
		}
	}
	return nodes, lane
}

package ring

import (
	"cmp"
	"iter"
	"slices"
	"sort"
)

// virtualNodes is the number of virtual nodes assigned to a node of average capacity.
const virtualNodes = 64

// circle is the consistent hashing ring. It lists the virtual nodes, sorted by position. Place uses
// it to choose a node for a partition that is missing a replica.
type circle []virtualNode

// virtualNode is one of the points that a node owns on the circle. node is an index into
// placement.nodes.
type virtualNode struct {
	pos  uint64
	node int
}

// makeCircle builds a circle on which each node has at least one virtual node, and otherwise a
// number proportional to its weight.
func makeCircle(nodes []node) circle {
	var total uint64
	for i := range nodes {
		total += nodes[i].weight
	}
	c := make(circle, 0, virtualNodes*len(nodes)+len(nodes))
	for i := range nodes {
		// Give the node its weighted part of all virtualNodes × len(nodes) points.
		count := max(1, int(mulDiv(uint64(virtualNodes*len(nodes)), nodes[i].weight, total)))
		for v := range count {
			c = append(c, virtualNode{hashVirtual(nodes[i].hash, v), i})
		}
	}
	slices.SortFunc(c, func(a, b virtualNode) int {
		return cmp.Or(cmp.Compare(a.pos, b.pos), cmp.Compare(a.node, b.node))
	})
	return c
}

// walk returns an iterator that goes clockwise around the circle from partition p's position,
// yielding each node the first time that it encounters one of the node's virtual nodes.
func (pl *placement) walk(p int) iter.Seq[int] {
	if pl.circle == nil {
		pl.circle = makeCircle(pl.nodes) // built lazily, when a partition is missing a replica
	}
	return func(yield func(int) bool) {
		c := pl.circle
		pos := hashPartition(p)
		start := sort.Search(len(c), func(i int) bool { return c[i].pos >= pos })
		seen := make([]bool, len(pl.nodes))
		for i := range c {
			// The index wraps around, because the lowest position follows the highest.
			n := c[(start+i)%len(c)].node
			if seen[n] {
				continue
			}
			seen[n] = true
			if !yield(n) {
				return
			}
		}
	}
}

package vector

import (
	"math"
	"slices"
	"unsafe"

	"github.com/tphakala/simd/i8"

	"github.com/prakashpandey/vegadb/internal/base/prefetch"
)

// This file implements the proximity graph that speeds up nearest-neighbor search. It is the bottom
// layer of HNSW (Hierarchical Navigable Small World graphs). Each vector is a node with links to
// nearby nodes, and a search walks the links toward the query.
//
// A node is identified by its slot, which is its index in Index.nodes. Distances are estimated from
// codes, which are vectors quantized to one byte per component. Index.Set only marks slots as
// pending, and Link updates the graph later.

// A candidate packs an estimated distance and a slot into a single integer, so that candidates can
// be sorted quickly.
//
//	| distance: 32 bits that sort like the float32 | slot: 31 bits | expanded: 1 bit |
type candidate uint64

// expanded is set on a candidate once the walk has followed its links.
const expanded candidate = 1

func newCandidate(estimate float64, slot uint32) candidate {
	bits := math.Float32bits(float32(estimate))
	// Make the bits sort like the float by inverting all of them for a negative number, and only
	// the sign bit otherwise.
	bits ^= uint32(int32(bits)>>31) | 1<<31
	return candidate(bits)<<32 | candidate(slot)<<1
}

func (c candidate) slot() uint32 { return uint32(c) >> 1 }

// distanceKey returns an integer that sorts like the candidate's estimated distance.
func (c candidate) distanceKey() uint32 { return uint32(c >> 32) }

// scratch holds reusable buffers for one goroutine. A slice taken from it is valid only until the
// same buffer is used again.
type scratch struct {
	postponed []boundedSlot // empty between searches

	work     int // number of comparisons performed
	slots    []uint32
	rows     [][]int8
	products []int32
	measured []candidate
	best     []candidate
	visited  []uint8 // for each slot, the epoch of the last walk that visited it
	epoch    uint8
}

// dots returns the dot product of c with the code in each of the given slots.
func (x *Index) dots(s *scratch, c *code, slots []uint32) []int32 {
	s.work += len(slots)
	// Comparisons are dominated by memory latency. Overlap the cache misses by first prefetching
	// all the nodes, and then all their codes.
	for _, slot := range slots {
		prefetch.Line(unsafe.Pointer(&x.nodes[slot]))
	}
	s.rows = s.rows[:0]
	for _, slot := range slots {
		row := x.nodes[slot].bytes
		// The hardware prefetcher loads the rest of a longer code.
		prefetch.Lines(unsafe.Pointer(unsafe.SliceData(row)), 3)
		s.rows = append(s.rows, row)
	}
	s.products = slices.Grow(s.products[:0], len(slots))[:len(slots)]
	i8.DotProductBatch(s.products, s.rows, c.bytes)
	return s.products
}

// measure returns a candidate for each slot, holding its estimated distance from c.
func (x *Index) measure(s *scratch, c *code, slots []uint32) []candidate {
	s.measured = s.measured[:0]
	for i, dot := range x.dots(s, c, slots) {
		estimate := x.estimate(c, &x.nodes[slots[i]].code, dot)
		s.measured = append(s.measured, newCandidate(estimate, slots[i]))
	}
	return s.measured
}

// unlinked reports whether slot is outside the graph. Links to such a slot are left over from a
// deleted node and are ignored. If the slot is later reused, those links become poor but harmless
// edges.
func (x *Index) unlinked(slot uint32) bool { return !x.nodes[slot].linked }

// walk performs a best-first search of the graph for target. It returns up to ef of the nearest
// nodes that it found, nearest first.
func (x *Index) walk(s *scratch, target *code, ef int) []candidate {
	// Starting a new epoch marks every slot as unvisited without clearing the slice.
	s.epoch++
	if s.epoch == 0 || len(s.visited) < len(x.nodes) {
		// The epoch has wrapped around or the index has grown. The extra eighth avoids reallocating
		// for every new node.
		s.visited = make([]uint8, len(x.nodes)*9/8)
		s.epoch = 1
	}

	// Start from an evenly spread sample of the nodes. Stepping by the golden ratio avoids any
	// period that could coincide with a pattern in the data.
	s.slots = s.slots[:0]
	starts := int(math.Sqrt(float64(x.linked)))
	for i := 0; len(s.slots) < starts && i < 4*len(x.nodes); i++ {
		// 0x9E3779B9 is 2^32 divided by the golden ratio. The wrapped product is a fraction of
		// 2^32, which the multiplication and shift scale to a slot.
		slot := uint32(uint64(uint32(i)*0x9E3779B9) * uint64(len(x.nodes)) >> 32)
		if x.nodes[slot].linked && s.visited[slot] != s.epoch {
			s.visited[slot] = s.epoch
			s.slots = append(s.slots, slot)
		}
	}

	// Keep the ef nearest nodes in sorted order, and repeatedly follow the links of the nearest one
	// that has not been expanded.
	best := s.best[:0]
	next := 0 // all candidates before this index are expanded
	for {
		for _, c := range x.measure(s, target, s.slots) {
			isTooFar := len(best) == ef && c > best[ef-1]
			if isTooFar || x.unlinked(c.slot()) {
				continue
			}
			prefetch.Line(unsafe.Pointer(&x.extras[c.slot()]))
			if len(best) < ef {
				best = append(best, 0)
			}
			at := len(best) - 1
			for ; at > 0 && best[at-1] > c; at-- {
				best[at] = best[at-1]
			}
			best[at] = c
			next = min(next, at)
		}
		for next < len(best) && best[next]&expanded != 0 {
			next++
		}
		if next == len(best) {
			s.slots = s.slots[:0]
			s.best = best
			return best
		}
		best[next] |= expanded
		s.visit(x.extras[best[next].slot()].links)
		if next+1 < len(best) {
			likelyNext := x.extras[best[next+1].slot()].links
			prefetch.Lines(unsafe.Pointer(unsafe.SliceData(likelyNext)), 2)
		}
	}
}

// visit sets s.slots to the links that the walk has not visited yet, and marks them as visited.
// Every link is written unconditionally, because a branch here would be unpredictable.
func (s *scratch) visit(links []uint32) {
	slots := append(s.slots[:0], links...)
	n := 0
	for _, slot := range links {
		slots[n] = slot
		if s.visited[slot] != s.epoch {
			n++
		}
		s.visited[slot] = s.epoch
	}
	s.slots = slots[:n]
}

// Link updates the graph for up to n pending vectors and reports whether any remain. Each vector
// takes between 0.1 and 1 ms.
func (x *Index) Link(n int) (more bool) {
	s := x.scratch.Get().(*scratch)
	defer x.scratch.Put(s)
	for ; n > 0 && !x.pending.IsEmpty(); n-- {
		slot := x.pending.Minimum()
		x.pending.Remove(slot)
		switch n := &x.nodes[slot]; {
		case !n.live:
			x.remove(s, slot)
		// A scale of 0 means a zero vector. It is kept out of the graph, where it would be so near
		// to most vectors that it displaced their long-range links.
		case n.scale == 0:
			x.zeros.Add(slot)
		default:
			x.insert(s, slot)
		}
	}
	return !x.pending.IsEmpty()
}

// insert adds the node in slot to the graph and links it in both directions to nearby nodes.
func (x *Index) insert(s *scratch, slot uint32) {
	// In measurements, half of EFConstruction was enough to match the recall that Redis achieves
	// with the full value.
	ef := min(max(x.EFConstruction/2, x.degree), 1000)
	n := &x.nodes[slot]
	links := x.chooseLinks(s, make([]uint32, 0, x.degree), x.walk(s, &n.code, ef))
	x.extras[slot].links = links
	n.linked = true
	x.linked++
	for _, neighbor := range links {
		x.addLink(s, neighbor, slot)
	}
}

// chooseLinks selects a node's links from its candidates, which must be sorted by distance, and
// appends them to the empty slice links. To spread the links in different directions, it skips any
// candidate that is closer to an already chosen neighbor than to the node itself (algorithm 4 in
// the HNSW paper).
func (x *Index) chooseLinks(s *scratch, links []uint32, candidates []candidate) []uint32 {
	for _, c := range candidates {
		// Leave spare capacity so that addLink rarely has to choose the links again.
		if len(links) == x.degree*3/4 {
			break
		}
		if !x.isCovered(s, c, links) {
			links = append(links, c.slot())
		}
	}
	return links
}

// isCovered reports whether c is closer to one of the chosen neighbors than to the node that is
// being linked.
func (x *Index) isCovered(s *scratch, c candidate, chosen []uint32) bool {
	for chunk := range slices.Chunk(chosen, 4) { // the kernel compares four codes at a time
		if slices.Min(x.measure(s, &x.nodes[c.slot()].code, chunk)).distanceKey() < c.distanceKey() {
			return true
		}
	}
	return false
}

// addLink adds a one-way link. If the source node already has the maximum number of links, they are
// pruned first.
func (x *Index) addLink(s *scratch, from, to uint32) {
	links := x.extras[from].links
	if slices.Contains(links, to) {
		return
	}
	if len(links) == x.degree {
		neighbors := slices.DeleteFunc(links, x.unlinked)
		s.best = append(s.best[:0], x.measure(s, &x.nodes[from].code, neighbors)...)
		slices.Sort(s.best)
		links = x.chooseLinks(s, links[:0], s.best)
	}
	x.extras[from].links = append(links, to)
}

// remove takes a deleted node out of the graph. To keep the graph connected, it links each of the
// node's neighbors to the nearest other neighbor that it is not already linked to.
func (x *Index) remove(s *scratch, slot uint32) {
	neighbors := slices.DeleteFunc(x.extras[slot].links, x.unlinked)
	x.release(slot)
	x.linked--
	for _, from := range neighbors {
		n := &x.extras[from]
		n.links = slices.DeleteFunc(n.links, x.unlinked)
		s.slots = slices.DeleteFunc(append(s.slots[:0], neighbors...), func(to uint32) bool {
			return to == from || slices.Contains(n.links, to)
		})
		if len(s.slots) > 0 {
			to := slices.Min(x.measure(s, &x.nodes[from].code, s.slots)).slot()
			x.addLink(s, from, to)
			x.addLink(s, to, from)
		}
	}
}

package vector

import (
	"math"
	"slices"
	"unsafe"

	"github.com/tphakala/simd/i8"

	"github.com/prakashpandey/vegadb/internal/base/prefetch"
)

// A candidate is an estimated distance and a slot in one number, so that candidates sort fast.
//
//	| distance: 32 bits that sort like the float32 | slot: 31 bits | expanded: 1 bit |
type candidate uint64

// expanded is set when a walk has followed the links of the candidate.
const expanded candidate = 1

func newCandidate(estimate float64, slot uint32) candidate {
	bits := math.Float32bits(float32(estimate))
	bits ^= uint32(int32(bits)>>31) | 1<<31 // flips all bits of a negative number, or else the sign
	return candidate(bits)<<32 | candidate(slot)<<1
}

func (c candidate) slot() uint32 { return uint32(c) >> 1 }
func (c candidate) rank() uint32 { return uint32(c >> 32) }

// scratch is memory that one goroutine reuses. A slice in it is valid until its next use.
type scratch struct {
	postponed []bounded // empty between searches

	work     int // the number of comparisons
	slots    []uint32
	rows     [][]int8
	products []int32
	measured []candidate
	best     []candidate
	visited  []uint8 // by slot: the epoch of the last walk that visited it
	epoch    uint8
}

// dots returns the dot products of a code with the codes in the slots.
func (x *Index) dots(s *scratch, c *code, slots []uint32) []int32 {
	s.work += len(slots)
	// A comparison is quick, unless it waits for memory. So request all nodes together, and then all their codes.
	for _, slot := range slots {
		prefetch.Line(unsafe.Pointer(&x.nodes[slot]))
	}
	s.rows = s.rows[:0]
	for _, slot := range slots {
		row := x.nodes[slot].bytes
		prefetch.Lines(unsafe.Pointer(unsafe.SliceData(row)), 3) // the processor continues a longer code by itself
		s.rows = append(s.rows, row)
	}
	s.products = slices.Grow(s.products[:0], len(slots))[:len(slots)]
	i8.DotProductBatch(s.products, s.rows, c.bytes)
	return s.products
}

// measure estimates the distances from a code to the slots.
func (x *Index) measure(s *scratch, c *code, slots []uint32) []candidate {
	s.measured = s.measured[:0]
	for i, dot := range x.dots(s, c, slots) {
		estimate := x.estimate(c, &x.nodes[slots[i]].code, dot)
		s.measured = append(s.measured, newCandidate(estimate, slots[i]))
	}
	return s.measured
}

// unlinked reports whether a slot is outside the graph. Links to such a slot are ignored: they
// remain from a deleted node. If the slot is used again, they are merely poor links.
func (x *Index) unlinked(slot uint32) bool { return !x.nodes[slot].linked }

// walk is a best-first search. It returns the ef nearest nodes that it found, nearest first.
func (x *Index) walk(s *scratch, target *code, ef int) []candidate {
	s.epoch++
	if s.epoch == 0 || len(s.visited) < len(x.nodes) {
		s.visited = make([]uint8, len(x.nodes)*9/8)
		s.epoch = 1
	}

	// Start from an even sample. Steps of the golden ratio have no period that data could share.
	s.slots = s.slots[:0]
	starts := int(math.Sqrt(float64(x.linked)))
	for i := 0; len(s.slots) < starts && i < 4*len(x.nodes); i++ {
		slot := uint32(uint64(uint32(i)*0x9E3779B9) * uint64(len(x.nodes)) >> 32)
		if x.nodes[slot].linked && s.visited[slot] != s.epoch {
			s.visited[slot] = s.epoch
			s.slots = append(s.slots, slot)
		}
	}

	best := s.best[:0]
	next := 0 // all candidates before it are expanded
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

// visit sets s.slots to those of the links that the walk has not visited yet, and marks them.
// It writes each link unconditionally, because the processor could not predict a branch here.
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

// Link brings the graph up to date for at most n pending vectors, and reports whether more are
// waiting. Each takes between 0.1 and 1 ms.
func (x *Index) Link(n int) (more bool) {
	s := x.scratch.Get().(*scratch)
	defer x.scratch.Put(s)
	for ; n > 0 && !x.pending.IsEmpty(); n-- {
		slot := x.pending.Minimum()
		x.pending.Remove(slot)
		switch n := &x.nodes[slot]; {
		case !n.live:
			x.remove(s, slot)
		case n.scale == 0:
			x.zeros.Add(slot)
		default:
			x.insert(s, slot)
		}
	}
	return !x.pending.IsEmpty()
}

func (x *Index) insert(s *scratch, slot uint32) {
	// Half of EFConstruction was measured to give the recall that Redis has with all of it.
	ef := min(max(x.EFConstruction/2, x.degree), 1000)
	n := &x.nodes[slot]
	links := x.chooseLinks(s, make([]uint32, 0, x.degree), x.walk(s, &n.code, ef))
	x.extras[slot].links = links
	n.linked = true
	x.linked++
	for _, neighbour := range links {
		x.addLink(s, neighbour, slot)
	}
}

// chooseLinks appends to an empty slice those of a node's sorted candidates that lie in different directions:
// it skips a candidate that is nearer to a chosen one than to the node (algorithm 4 of the paper).
func (x *Index) chooseLinks(s *scratch, links []uint32, candidates []candidate) []uint32 {
	for _, c := range candidates {
		if len(links) == x.degree*3/4 { // leaves room, so that addLink rarely has to choose again
			break
		}
		if !x.isCovered(s, c, links) {
			links = append(links, c.slot())
		}
	}
	return links
}

func (x *Index) isCovered(s *scratch, c candidate, chosen []uint32) bool {
	for some := range slices.Chunk(chosen, 4) { // the kernel compares four codes at a time
		if slices.Min(x.measure(s, &x.nodes[c.slot()].code, some)).rank() < c.rank() {
			return true
		}
	}
	return false
}

func (x *Index) addLink(s *scratch, from, to uint32) {
	links := x.extras[from].links
	if slices.Contains(links, to) {
		return
	}
	if len(links) == x.degree {
		neighbours := slices.DeleteFunc(links, x.unlinked)
		s.best = append(s.best[:0], x.measure(s, &x.nodes[from].code, neighbours)...)
		slices.Sort(s.best)
		links = x.chooseLinks(s, links[:0], s.best)
	}
	x.extras[from].links = append(links, to)
}

// remove takes a deleted node out of the graph. To close the hole, it links each of the node's
// neighbours with the nearest other neighbour that it has no link to yet.
func (x *Index) remove(s *scratch, slot uint32) {
	neighbours := slices.DeleteFunc(x.extras[slot].links, x.unlinked)
	x.release(slot)
	x.linked--
	for _, from := range neighbours {
		n := &x.extras[from]
		n.links = slices.DeleteFunc(n.links, x.unlinked)
		s.slots = slices.DeleteFunc(append(s.slots[:0], neighbours...), func(to uint32) bool {
			return to == from || slices.Contains(n.links, to)
		})
		if len(s.slots) > 0 {
			to := slices.Min(x.measure(s, &x.nodes[from].code, s.slots)).slot()
			x.addLink(s, from, to)
			x.addLink(s, to, from)
		}
	}
}

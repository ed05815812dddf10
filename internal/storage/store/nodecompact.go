package store

import (
	"cmp"
	"slices"
)

// Leaves have many size classes, and views leave copies behind. So deletions make spans of the
// node heap sparse. A node does not know its parent, so it cannot be moved alone as entries are.
// Instead, compaction marks sparse spans as leaving, so that the allocator avoids them. Then it walks
// all trees, and moves the nodes that lie in such spans.
//
// The nodes of a span can belong to any trees, so a leaving span may not be empty before the end of
// the walk. If the moved nodes went into new spans, the heap could almost double in the meantime. So
// when the other spans of a class are full, the allocator takes a leaving span back instead of
// creating one. Counting free blocks while marking would not be enough, because writers can fill
// them, or free their spans, before the walk gets there.

// leaving is the value of span.refs in a span of small blocks that compaction is emptying.
const leaving = 1 << 31

// visitNodeChunk returns the free pages of the next chunk to the system, and marks its sparse spans in that phase.
// Writers of all collections wait meanwhile, so it handles only one chunk. It returns false at the end of the heap.
func (c *compaction) visitNodeChunk(h *nodeHeap) (more bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !c.seekChunk(&h.heap) {
		return false
	}
	if c.phase == markNodeSpans && h.fragmented() {
		h.leaveSparse(c.chunk)
	}
	h.table.trimmed.Add(h.trim(c.chunk))
	c.chunk++
	return true
}

// leavingBytes returns a lower bound of the size of the spans that are left.
func (h *nodeHeap) leavingBytes() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return int64(h.leaves) * minSpanPages * pageSize
}

// leavingFarBytes is leavingBytes for the node heaps of other tables in which the shard has trees.
func (s *shard) leavingFarBytes() (bytes int64) {
	for _, far := range s.far {
		if far.nodes != nil {
			bytes += far.nodes.leavingBytes()
		}
	}
	return bytes
}

// leaveSparse marks the sparse spans of a chunk.
func (h *heap) leaveSparse(c uint32) {
	m := h.chunks[c].meta
	for i := range m.spans {
		p := &m.spans[i]
		if p.pages == 0 || p.class >= firstRun || p.refs == leaving || !h.sparse(p) {
			continue
		}
		h.unlink(p)
		h.free[p.class] -= uint32(spanShapes[p.class].blocks - p.live)
		p.refs = leaving
		h.link(m.spanAt(c, i), p)
		h.leaves++
	}
}

// cancelLeaving makes the free blocks of a leaving span available again.
func (h *heap) cancelLeaving(r spanRef) {
	p := h.span(r)
	h.unlink(p)
	h.free[p.class] += uint32(spanShapes[p.class].blocks - p.live)
	p.refs = 0
	h.link(r, p)
	h.leaves--
}

// isLeaving reports whether a node should be moved.
func (h *nodeHeap) isLeaving(ref uint32) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.chunks[h.chunkOf(ref)].meta == nil {
		return false
	}
	_, s := h.spanOf(ref)
	return s.refs == leaving
}

// movesPerLock is the number of leaves that are moved while a stripe is locked: takes about 50 µs.
const movesPerLock = 64

// evacuate moves nodes out of spans that are left: the nodes above the element at a place, and the
// leaves from there on that have the same parent. It returns the place to continue from, or the
// number of elements at the end. Nodes with several references stay.
func (t *tree) evacuate(place int) (next int) {
	var p path
	t.seek(place, &p)
	for d := range p.depth {
		if t.nodes.shared(p.inner[d].ref) {
			return int(t.count)
		}
		if ref := p.inner[d].ref; t.nodes.isLeaving(ref) {
			t.point(&p, d, t.move(ref))
		}
	}
	if p.depth == 0 {
		t.root = t.moveLeaf(t.root)
		return int(t.count)
	}
	s := p.inner[p.depth-1]
	n := t.nodes.node(s.ref)
	next = place - p.pos
	for i, moved := int(s.i), 0; i < n.len() && moved < movesPerLock; i++ {
		c := &n.children()[i]
		next += int(c.count)
		if ref := t.moveLeaf(c.ref); ref != c.ref {
			c.ref = ref
			moved++
		}
	}
	return next
}

// moveLeaf moves a leaf if it should and can be moved, and returns where it is then.
func (t *tree) moveLeaf(ref uint32) uint32 {
	if !t.nodes.isLeaving(ref) || t.nodes.shared(ref) {
		return ref
	}
	return t.move(ref)
}

// move copies a node with one reference to another block of its class and frees it.
func (t *tree) move(ref uint32) uint32 {
	old := t.nodes.node(ref)
	to, n := t.nodes.newNode(old.blockBytes())
	copy(n.at(innerHead, n.blockBytes()-innerHead), old.at(innerHead, old.blockBytes()-innerHead))
	n.setLen(old.len())
	n.setLevel(old.level())
	t.nodes.free(ref)
	return to
}

// moveTrees moves nodes out of spans that are left, in the next segment that has large collections.
func (c *compaction) moveTrees(s *Stripe, end uint64) {
	d := s.shard
	if d.nodes.leavingBytes()+d.leavingFarBytes() == 0 {
		c.advance(end)
	}
	for looks := 0; looks < skipMost && c.cell < end; looks++ {
		g, at, ok := d.segmentAt(c.cell)
		if ok && g.header().trees != 0 {
			c.moveTreesOf(d, g, at.end())
			return
		}
		c.advance(at.end())
	}
}

// moveTreesOf works on the large collections of a segment: on many small ones, or on a part of a big one.
func (c *compaction) moveTreesOf(d *shard, g segment, end uint64) {
	budget := int64(256 << 10) // bytes of trees
	for _, entry := range d.treesOf(g) {
		if entry.cell < c.cell {
			continue
		}
		c.advance(entry.cell)
		cost := min(d.block(entry.ref).roots().bytes, int64(movesPerLock*leafMost))
		for more := true; more; budget -= cost {
			if budget <= 0 {
				return
			}
			more = d.moveNodes(entry.ref, &c.place)
		}
		c.advance(entry.cell + 1)
	}
	c.advance(end)
}

// advance moves to the start of the collection in a cell, unless c is in that collection already.
func (c *compaction) advance(cell uint64) {
	if cell != c.cell {
		c.cell = cell
		c.place = 0
	}
}

// treeEntry is an entry with a large collection.
type treeEntry struct {
	cell uint64
	ref  uint32
}

// treesOf returns the large collections of a segment, in the order of their cells.
func (s *shard) treesOf(g segment) (trees []treeEntry) {
	s.eachRef(g, func(ref uint32) bool {
		if s.block(ref).u8(0)&flagTree != 0 {
			trees = append(trees, treeEntry{cellOf(s.hashOf(ref)), ref})
		}
		return true
	})
	slices.SortFunc(trees, func(a, b treeEntry) int { return cmp.Compare(a.cell, b.cell) })
	return trees
}

// moveNodes moves some nodes of an entry's trees. It returns false at their end. The form and the
// version of the collection stay as they are, so replicas need not do the same.
func (s *shard) moveNodes(ref uint32, place *int) (more bool) {
	b := s.block(ref)
	v := b.value()
	r := readRoots(v)
	if r.main == 0 {
		return false
	}
	total := int(r.count)
	nodes := s.nodesOf(&r)
	if *place < total {
		t := tree{nodes: nodes, root: r.main, count: r.count}
		*place = t.evacuate(*place)
		r.main = t.root
	}
	if r.members != 0 {
		t := tree{nodes: nodes, root: r.members, count: uint32(nodes.node(r.members).total())}
		if *place >= total && *place < total+int(t.count) { // the trees may have shrunk since the last call
			*place = total + t.evacuate(*place-total)
			r.members = t.root
		}
		total += int(t.count)
	}
	r.append(v[:0], b.kind())
	return *place < total
}

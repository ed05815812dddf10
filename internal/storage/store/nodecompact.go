package store

// Leaves have many size classes, and views leave copies behind. So deletions make spans of the
// node heap sparse. A node does not know its parent, so it cannot be moved alone as entries are.
// Instead, Sweep marks sparse spans as leaving: nothing is allocated there any more. Then it walks
// all trees, and moves the nodes that lie in such spans.

// leaving is the value of span.refs in a span of small blocks from which nothing is allocated.
const leaving = 1 << 31

// compact returns free pages of some chunks to the system and marks sparse spans. It reports whether
// nodes should be moved.
func (h *nodeHeap) compact() (move bool) {
	for range chunkLooks {
		move = h.compactChunk()
	}
	return move
}

// compactAll is compact for all chunks. It reports whether so much is free that a walk of all trees pays.
func (h *nodeHeap) compactAll() (move bool) {
	h.mu.Lock()
	chunks := len(h.chunks)
	h.mu.Unlock()
	for range chunks {
		h.compactChunk()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.leaves > 0 && h.spanned-h.filled > max(sparseLeast, h.spanned/4)
}

// compactChunk is compact for the next chunk. Writers of all collections wait while it unmaps the chunk,
// so it takes the lock for only one.
func (h *nodeHeap) compactChunk() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.compacted++
	if int(h.compacted) >= len(h.chunks) {
		h.compacted = 1
	}
	if int(h.compacted) < len(h.chunks) && h.chunks[h.compacted].meta != nil {
		h.leaveSparse(h.compacted)
		h.trim(h.compacted)
	}
	return h.leaves > 0
}

// leaveSparse marks the sparse spans of a chunk if much is free within spans.
func (h *heap) leaveSparse(c uint32) {
	m := h.chunks[c].meta
	for i := range m.spans {
		if h.spanned-h.filled <= max(sparseLeast, h.spanned/8) {
			return
		}
		p := &m.spans[i]
		if p.pages == 0 || p.class >= firstRun || p.refs == leaving || !h.sparse(p) {
			continue
		}
		h.unlink(p)
		h.free[p.class] -= uint32(spanShapes[p.class].blocks - p.live)
		p.refs = leaving
		h.leaves++
	}
}

// isLeaving reports whether a node should be moved.
func (h *nodeHeap) isLeaving(ref uint32) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.chunks[ref>>offBits].meta == nil {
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
	if t.nodes.shared(ref) || !t.nodes.isLeaving(ref) {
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

// treeCursor is where Sweep has stopped to move nodes.
type treeCursor struct {
	cell  uint64 // of the entry
	place int    // in the first tree of the entry, and then in the second
}

// leaveSpans moves some nodes of the next large collection out of spans that are left.
func (s *Stripe) leaveSpans(at *treeCursor) {
	s.Lock()
	defer s.Unlock()
	d := s.shard
	_, end := d.stripeRange(int(s.table.StripeIndex(at.cell << hashRest)))
	for looks := 0; looks < skipMost && at.cell < end; looks++ {
		g, p, ok := d.segmentAt(at.cell)
		ref := uint32(0)
		cell := p.end()
		if ok && g.header().trees != 0 {
			ref, cell = d.nextTree(g, at.cell, cell)
		}
		if cell != at.cell {
			*at = treeCursor{cell: cell}
		}
		if ref != 0 {
			if !d.moveNodes(ref, &at.place) {
				*at = treeCursor{cell: cell + 1}
			}
			break
		}
	}
	if at.cell >= cells {
		*at = treeCursor{}
	}
}

// nextTree returns the entry of a segment with a large collection that has the lowest cell from
// from on, or 0 and end.
func (s *shard) nextTree(g segment, from, end uint64) (found uint32, cell uint64) {
	cell = end
	s.eachRef(g, func(ref uint32) bool {
		if s.block(ref).u8(0)&flagTree != 0 {
			if c := cellOf(s.hashOf(ref)); c >= from && c < cell {
				found = ref
				cell = c
			}
		}
		return true
	})
	return found, cell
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
		if *place >= total {
			*place = total + t.evacuate(*place-total)
			r.members = t.root
		}
		total += int(t.count)
	}
	r.append(v[:0], b.kind())
	return *place < total
}

package store

import (
	"cmp"
	"slices"
)

// This file implements compaction of the node heap, which holds the B+tree nodes of large
// collections. The heap allocates nodes from spans, which are runs of pages divided into blocks of
// one size class. A span's memory can be released only when all of its blocks are free.
//
// Spans become sparse after deletions, because leaves come in many size classes and views cause
// nodes to be copied. Unlike an entry, a node cannot be moved in isolation, because it has no
// pointer to its parent. Compaction therefore works in two phases. It first marks sparse spans as
// "leaving", which makes the allocator avoid them. It then walks all trees and moves every node
// that it finds in a leaving span.
//
// The nodes in a span can belong to any tree, so a leaving span may not become empty until the end
// of the walk. If the moved nodes went into new spans, the heap could nearly double in the
// meantime. To prevent this, when all other spans of a class are full, the allocator puts a leaving
// span back into service instead of creating a new span. Counting free blocks during the marking
// phase would not be enough, because writers can fill those blocks, or free their spans, before the
// walk needs them.

// leaving is the value of span.refs in a span of small blocks that compaction is emptying.
const leaving = 1 << 31

// visitNodeChunk returns the next chunk's free pages to the operating system. In the markNodeSpans
// phase, it also marks the chunk's sparse spans as leaving. It handles only one chunk per call,
// because the node heap's lock blocks the writers of all large collections. It returns false at the
// end of the heap.
func (c *compaction) visitNodeChunk(h *nodeHeap) (more bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !c.seekChunk(&h.heap) {
		return false
	}
	if c.phase == markNodeSpans && h.fragmented() {
		h.markSparse(c.chunk)
	}
	h.table.trimmed.Add(h.trim(c.chunk))
	c.chunk++
	return true
}

// leavingBytes returns a lower bound on the total size of the leaving spans.
func (h *nodeHeap) leavingBytes() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return int64(h.numLeaving) * minSpanPages * pageSize
}

// leavingFarBytes returns the sum of leavingBytes over the other tables' node heaps in which the
// shard has trees.
func (s *shard) leavingFarBytes() (bytes int64) {
	for _, far := range s.far {
		if far.nodes != nil {
			bytes += far.nodes.leavingBytes()
		}
	}
	return bytes
}

// markSparse marks the sparse spans in chunk c as leaving.
func (h *heap) markSparse(c uint32) {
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
		h.numLeaving++
	}
}

// cancelLeaving unmarks a leaving span, which makes its free blocks available for allocation again.
func (h *heap) cancelLeaving(r spanRef) {
	p := h.span(r)
	h.unlink(p)
	h.free[p.class] += uint32(spanShapes[p.class].blocks - p.live)
	p.refs = 0
	h.link(r, p)
	h.numLeaving--
}

// isLeaving reports whether a node is in a leaving span and should therefore be moved.
func (h *nodeHeap) isLeaving(ref uint32) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.chunks[h.chunkOf(ref)].meta == nil {
		return false
	}
	_, s := h.spanOf(ref)
	return s.refs == leaving
}

// movesPerLock is the maximum number of leaves to move while holding a stripe lock. Moving that
// many takes about 50 µs.
const movesPerLock = 64

// evacuate moves some of the tree's nodes out of leaving spans. It considers the inner nodes on the
// path to the element with the given index, the leaf containing that element, and the leaf's
// following siblings. Shared nodes are not moved. It returns the index at which to resume, or the
// number of elements if the tree is finished.
func (t *tree) evacuate(index int) (next int) {
	var p path
	t.seek(index, &p)
	for d := range p.depth {
		// A shared node is immutable, so its children cannot be moved either. Skip the rest of the
		// tree in this pass.
		if t.nodes.shared(p.inner[d].ref) {
			return int(t.count)
		}
		if ref := p.inner[d].ref; t.nodes.isLeaving(ref) {
			t.repoint(&p, d, t.move(ref))
		}
	}
	if p.depth == 0 {
		t.root = t.moveLeaf(t.root)
		return int(t.count)
	}
	s := p.inner[p.depth-1]
	n := t.nodes.node(s.ref)
	next = index - p.pos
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

// moveLeaf moves a leaf if it is in a leaving span and is not shared. It returns the leaf's current
// ref.
func (t *tree) moveLeaf(ref uint32) uint32 {
	if !t.nodes.isLeaving(ref) || t.nodes.shared(ref) {
		return ref
	}
	return t.move(ref)
}

// move copies an unshared node to another block of the same class, frees the old block and returns
// the new ref.
func (t *tree) move(ref uint32) uint32 {
	old := t.nodes.node(ref)
	to, n := t.nodes.newNode(old.blockBytes())
	copy(n.at(innerHead, n.blockBytes()-innerHead), old.at(innerHead, old.blockBytes()-innerHead))
	n.setLen(old.len())
	n.setLevel(old.level())
	t.nodes.free(ref)
	return to
}

// moveTrees advances to the next segment that contains large collections and moves their nodes out
// of leaving spans.
func (c *compaction) moveTrees(s *Stripe, end uint64) {
	d := s.shard
	if d.nodes.leavingBytes()+d.leavingFarBytes() == 0 {
		c.advance(end)
	}
	for checks := 0; checks < maxSkips && c.cell < end; checks++ {
		g, at, ok := d.segmentAt(c.cell)
		if ok && g.header().trees != 0 {
			c.moveTreesOf(d, g, at.end())
			return
		}
		c.advance(at.end())
	}
}

// moveTreesOf does one bounded step of work on the large collections in a segment. A step covers
// either many smaller collections or part of a very large one.
func (c *compaction) moveTreesOf(d *shard, g segment, end uint64) {
	budget := int64(256 << 10) // bytes of tree nodes
	for _, entry := range d.treesOf(g) {
		if entry.cell < c.cell {
			continue
		}
		c.advance(entry.cell)
		cost := min(d.block(entry.ref).roots().bytes, int64(movesPerLock*maxLeafSize))
		for more := true; more; budget -= cost {
			if budget <= 0 {
				return
			}
			more = d.moveNodes(entry.ref, &c.index)
		}
		c.advance(entry.cell + 1)
	}
	c.advance(end)
}

// advance moves the pass to the start of the collection at the given cell (a position in the hash
// space). If the pass is already at that cell, it keeps its position within the collection.
func (c *compaction) advance(cell uint64) {
	if cell != c.cell {
		c.cell = cell
		c.index = 0
	}
}

// treeEntry identifies an entry that holds a large collection.
type treeEntry struct {
	cell uint64
	ref  uint32
}

// treesOf returns the large collections in a segment, sorted by cell.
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

// moveNodes moves some nodes of an entry's trees, starting at *index and advancing it. *index
// counts through the main tree and then through the second tree. It returns false when both are
// finished.
//
// Moving nodes changes neither the form nor the version of the collection, so each replica can
// compact independently.
func (s *shard) moveNodes(ref uint32, index *int) (more bool) {
	b := s.block(ref)
	v := b.value()
	r := readRoots(v)
	// The entry has no roots while a Collection owns its trees (see takeTrees).
	if r.main == 0 {
		return false
	}
	total := int(r.count)
	nodes := s.nodesOf(&r)
	if *index < total {
		t := tree{nodes: nodes, root: r.main, count: r.count}
		*index = t.evacuate(*index)
		r.main = t.root
	}
	if r.members != 0 {
		t := tree{nodes: nodes, root: r.members, count: uint32(nodes.node(r.members).total())}
		if *index >= total && *index < total+int(t.count) { // the trees may have shrunk since the last call
			*index = total + t.evacuate(*index-total)
			r.members = t.root
		}
		total += int(t.count)
	}
	// Write the roots back into the entry, since they may have moved.
	var scratch [maxRootsSize]byte
	copy(v, r.encode(&scratch, b.kind()))
	return *index < total
}

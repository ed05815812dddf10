package store

import "github.com/prakashpandey/vegadb/internal/base/prefetch"

// This file inserts and replaces elements in a B+tree (see tree). Nodes are copy-on-write, so every
// change first calls own to make its path private. Nodes are also allocated with little spare
// capacity, so an insertion either fits in place, moves the leaf to a larger block, or splits a
// leaf that has reached maxLeafSize. A split propagates toward the root through spread.

// own makes all nodes on a path safe to modify, by copying the shared ones from the root down.
func (t *tree) own(p *path) {
	// The path must be checked from the root down too. Another tree that copies a shared node retains
	// its children before it drops the node, so a check from the bottom up could find neither shared.
	shared := false
	for _, s := range p.inner[:p.depth] {
		shared = shared || t.nodes.shared(s.ref)
	}
	if !shared && !t.nodes.shared(p.leaf) && t.log == nil {
		return
	}
	t.ownInner(p)
	if !t.log.mayChange(t.nodes, p.leaf) {
		old := t.nodes.node(p.leaf)
		ref, _ := t.copyLeaf(old, old.size(t.order))
		t.drop(p.leaf)
		t.repoint(p, p.depth, ref)
	}
}

// ownInner is like own, but leaves the leaf alone. A leaf with a single element may be megabytes
// long, so it must not be copied unless that element is modified.
func (t *tree) ownInner(p *path) {
	for d := range p.depth {
		if s := &p.inner[d]; !t.log.mayChange(t.nodes, s.ref) {
			s.ref = t.copyInner(s.ref)
			t.repoint(p, d, s.ref)
		}
	}
}

// discardLeaf releases the path's leaf, whether or not it is shared. Its ancestors must not be
// shared.
func (t *tree) discardLeaf(p *path) {
	if t.log.mayChange(t.nodes, p.leaf) {
		t.free(p.leaf)
	} else {
		t.drop(p.leaf)
	}
}

// copyInner returns a copy of an inner node and drops the tree's reference to the original.
func (t *tree) copyInner(ref uint32) uint32 {
	old := t.nodes.node(ref)
	l := old.len()
	to, n := t.newInner(old.children()[:l], l, old.level())
	for i := range l { // overlap the cache misses
		prefetch.Line(t.nodes.node(n.child(i)).p)
	}
	for i := range l {
		t.log.retain(t.nodes, n.child(i))
	}
	t.drop(ref)
	return to
}

// newInner allocates an inner node with the given children and capacity.
//
// It first frees unreferenced nodes with about twice that many children. Without this, writers
// could produce garbage much faster than Sweep frees it, for example if every write coincides with
// a long read.
func (t *tree) newInner(children []child, capacity, level int) (uint32, node) {
	t.nodes.sweep(2 * capacity)
	ref, n := t.newNode(innerSize(capacity))
	n.setLevel(level)
	n.setLen(copy(n.children()[:len(children)], children))
	return ref, n
}

// copyLeaf allocates a leaf of size bytes and copies the elements of old into it.
func (t *tree) copyLeaf(old node, size int) (uint32, node) {
	ref, n := t.newNode(size)
	old.copyTo(n, t.order, 0, old.len())
	return ref, n
}

// repoint replaces the node at the given depth of a path with ref, updating both the path and the
// node's parent. The caller is responsible for freeing the old node.
func (t *tree) repoint(p *path, depth int, ref uint32) {
	if depth == p.depth {
		p.leaf = ref
	} else {
		p.inner[depth].ref = ref
	}
	if depth == 0 {
		t.root = ref
		return
	}
	s := p.inner[depth-1]
	t.nodes.node(s.ref).children()[s.i].ref = ref
}

// add adds delta to the element counts along a path.
func (t *tree) add(p *path, delta int) {
	for _, s := range p.inner[:p.depth] {
		t.nodes.node(s.ref).children()[s.i].count += uint32(delta)
	}
	t.count += uint32(delta)
}

// insert inserts an element at p, and invalidates p. tag is the low byte of the element's sort
// number. The element must not alias the tree's memory.
func (t *tree) insert(p *path, e []byte, tag uint8) {
	if t.root == 0 {
		t.root = t.leafOf(e, tag)
		t.count = 1
		return
	}
	n := t.nodes.node(p.leaf)
	size := t.order.leafSize(n.len()+1, n.used()+t.order.sizeOf(e))
	if size > maxLeafSize && n.len() == 1 {
		// Keep the leaf as it is, and put a new one before or after it.
		t.ownInner(p)
		t.add(p, 1)
		parts := [2]uint32{p.leaf, p.leaf}
		parts[p.pos] = t.leafOf(e, tag)
		t.spread(p, p.depth, parts[:])
		return
	}
	t.own(p)
	t.add(p, 1)
	n = t.nodes.node(p.leaf)
	switch {
	case size > maxLeafSize:
		t.split(p, e, tag)
	case size <= n.blockBytes():
		n.insertInto(n, t.order, p.pos, e, tag)
	default:
		capacity := t.grownLeafSize(size)
		// Lists mostly grow at their ends, so this leaf is likely to fill up.
		if t.order == byPosition {
			capacity = min(2*size, maxLeafSize)
		}
		// In a tree this large, a full-size leaf for a sequential run wastes relatively little, and saves
		// moving the leaf every few insertions.
		if t.bytes > 32*int64(maxLeafSize) && !t.order.hashed() && t.inOrder(p, e) {
			capacity = maxLeafSize
		}
		ref, to := t.newNode(capacity)
		n.insertInto(to, t.order, p.pos, e, tag)
		t.free(p.leaf)
		t.repoint(p, p.depth, ref)
	}
}

// leafOf returns a new leaf that contains only e.
func (t *tree) leafOf(e []byte, tag uint8) uint32 {
	ref, n := t.newNode(t.order.leafSize(1, t.order.sizeOf(e)))
	n.insertInto(n, t.order, 0, e, tag)
	return ref
}

// split inserts an element into a leaf that is too full to hold it. The leaf is split in two, or in
// three if the new element needs a leaf of its own in the middle.
func (t *tree) split(p *path, e []byte, tag uint8) {
	n := t.nodes.node(p.leaf)
	l := n.len()
	// Give the element its own leaf if it is large, or if elements are arriving in order. In the
	// latter case, this leaves the old leaf full instead of half empty.
	alone := len(e) > maxLeafSize/2-minLeafSize || t.inOrder(p, e)
	// The old elements in the range [from, to) end up in the same leaf as the new element.
	from := p.pos
	to := p.pos
	if !alone {
		if m := t.middle(n, p.pos, t.order.sizeOf(e)); p.pos < m {
			from = 0
			// m counts the new element too.
			to = m - 1
		} else {
			from = m
			to = l
		}
	}
	var scratch [3]uint32
	parts := scratch[:0]
	if from > 0 {
		parts = append(parts, t.newLeaf(n, 0, from, 0, 0, !alone))
	}
	ref := t.newLeaf(n, from, to, 1, t.order.sizeOf(e), !alone)
	into := t.nodes.node(ref)
	into.insertInto(into, t.order, p.pos-from, e, tag)
	parts = append(parts, ref)
	if to < l {
		parts = append(parts, t.newLeaf(n, to, l, 0, 0, !alone))
	}
	t.free(p.leaf)
	t.spread(p, p.depth, parts)
}

// newLeaf returns a new leaf that contains the elements of n in the range [from, to). It has
// capacity for extra more elements totaling extraBytes. If grows is true, it reserves some spare
// capacity beyond that.
func (t *tree) newLeaf(n node, from, to, extra, extraBytes int, grows bool) uint32 {
	a, b := n.bounds(t.order, from, to)
	size := t.order.leafSize(to-from+extra, b-a+extraBytes)
	if grows {
		size = t.grownLeafSize(size)
	}
	ref, o := t.newNode(size)
	n.copyTo(o, t.order, from, to)
	return ref
}

// middle chooses a split point that divides the elements of n, plus a new element of size bytes at
// index pos, into two parts of about equal size. It returns the number of elements in the first
// part.
func (t *tree) middle(n node, pos, size int) int {
	overhead := t.order.perElement()
	l := n.len()
	total := n.used() + size + overhead*(l+1)
	sum := 0
	for i := range l {
		next := size + overhead
		if i != pos {
			old := i // index before the insertion
			if i > pos {
				old--
			}
			a, b := n.bounds(t.order, old, old+1)
			next = b - a + overhead
		}
		// Split before the first element whose midpoint is past the middle, but leave at least one
		// element in the first part.
		if i > 0 && 2*sum+next > total {
			return i
		}
		sum += next
	}
	return l
}

// inOrder reports whether inserting e at p looks like part of a sequential run, so that more
// elements are likely to be inserted right next to it. That is normally the case at either edge of
// the tree. Streams need a different test, because their newest entry is followed by the elements
// of the Side.
func (t *tree) inOrder(p *path, e []byte) bool {
	if t.order != byKey {
		return t.atEdge(p)
	}
	n := t.nodes.node(p.leaf)
	// A key's first byte tells stream entries from Side elements, so a different first byte means
	// that e is the last of its group.
	return p.pos == n.len() || t.order.keyOf(e)[0] != t.order.keyOf(n.elem(t.order, p.pos))[0]
}

// atEdge reports whether p points to the very beginning or the very end of the tree.
func (t *tree) atEdge(p *path) bool {
	first := p.pos == 0
	last := p.pos == t.nodes.node(p.leaf).len()
	for _, s := range p.inner[:p.depth] {
		first = first && s.i == 0
		last = last && int(s.i)+1 == t.nodes.node(s.ref).len()
	}
	return first || last
}

// spread replaces the node at the given depth of a path with one or more nodes, splitting the
// parent if necessary. The old node must already have been freed, unless it is one of the parts.
// Its ancestors must not be shared. spread invalidates the path.
func (t *tree) spread(p *path, depth int, parts []uint32) {
	if depth == 0 {
		t.setRoot(parts)
		return
	}
	at := int(p.inner[depth-1].i)
	extra := len(parts) - 1
	n := t.widen(p, depth-1, extra)
	l := n.len()
	n.copyChildren(at+1+extra, n, at+1, l-at-1)
	for i, part := range parts {
		key := n.children()[at].key
		if i > 0 {
			key = t.firstNumber(part)
		}
		n.children()[at+i] = child{key, part, uint32(t.nodes.node(part).total())}
	}
	n.setLen(l + extra)
	if l+extra > maxChildren {
		t.splitInner(p, depth-1)
	}
}

// setRoot makes parts[0] the root if it is the only part. Otherwise it creates a new root with the
// parts as its children.
func (t *tree) setRoot(parts []uint32) {
	if len(parts) == 1 {
		t.root = parts[0]
		return
	}
	ref, root := t.newInner(nil, len(parts)+1, t.nodes.node(parts[0]).level()+1)
	for i, part := range parts {
		root.children()[i] = child{t.firstNumber(part), part, uint32(t.nodes.node(part).total())}
	}
	root.setLen(len(parts))
	t.root = ref
}

// widen ensures that the inner node at the given depth of a path can hold extra more children,
// reallocating it if necessary. It returns the node.
func (t *tree) widen(p *path, depth, extra int) node {
	ref := p.inner[depth].ref
	n := t.nodes.node(ref)
	l := n.len()
	if l+extra <= n.capacity() {
		return n
	}
	to, o := t.newInner(n.children()[:l], l+extra+(l+extra)/8+1, n.level())
	t.free(ref)
	t.repoint(p, depth, to)
	return o
}

// splitInner splits the inner node at the given depth of a path in half.
func (t *tree) splitInner(p *path, depth int) {
	ref := p.inner[depth].ref
	n := t.nodes.node(ref)
	l := n.len()
	var parts [2]uint32
	for i, half := range [2][]child{n.children()[:l/2], n.children()[l/2 : l]} {
		parts[i], _ = t.newInner(half, len(half)+1, n.level())
	}
	t.free(ref)
	t.spread(p, depth, parts[:])
}

// firstNumber returns the separator key for a newly created node. That is the sort number of a
// leaf's first element, or the first key of an inner node.
func (t *tree) firstNumber(ref uint32) uint64 {
	n := t.nodes.node(ref)
	if n.level() > 0 {
		return n.children()[0].key
	}
	return n.number(t.order, 0)
}

// replace replaces the element at p with e, which must sort into the same position. It invalidates
// p.
func (t *tree) replace(p *path, e []byte, tag uint8) {
	if t.nodes.node(p.leaf).len() == 1 && len(t.elem(p)) != len(e) {
		t.ownInner(p)
		ref := t.leafOf(e, tag)
		t.discardLeaf(p)
		t.repoint(p, p.depth, ref)
		return
	}
	t.own(p)
	n := t.nodes.node(p.leaf)
	old := n.elem(t.order, p.pos)
	if len(old) == len(e) {
		copy(old, e)
		return
	}
	shorter := len(e) < len(old)
	n.remove(t.order, p.pos, p.pos+1)
	if shorter {
		n.insertInto(n, t.order, p.pos, e, tag)
		t.fit(p)
		return
	}
	// The longer element may not fit in the leaf, so finish the removal and use the general
	// insertion.
	t.add(p, -1)
	t.insert(p, e, tag)
}

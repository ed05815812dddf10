package store

import "github.com/prakashpandey/vegadb/internal/base/prefetch"

// own copies those nodes of a path that have other references, from the root down. Then the path's
// nodes may be changed.
func (t *tree) own(p *path) {
	for d := range p.depth {
		if s := &p.inner[d]; !t.log.mayChange(t.nodes, s.ref) {
			s.ref = t.copyInner(s.ref)
			t.point(p, d, s.ref)
		}
	}
	if !t.log.mayChange(t.nodes, p.leaf) {
		old := t.nodes.node(p.leaf)
		ref, _ := t.copyLeaf(old, old.size(t.order))
		t.drop(p.leaf)
		t.point(p, p.depth, ref)
	}
}

// copyInner returns a copy of an inner node, in exchange for one reference to the node.
func (t *tree) copyInner(ref uint32) uint32 {
	old := t.nodes.node(ref)
	l := old.len()
	to, n := t.newInner(old.children()[:l], l, old.level())
	for i := range l { // so that the cache misses overlap
		prefetch.Line(t.nodes.node(n.child(i)).p)
	}
	for i := range l {
		t.log.retain(t.nodes, n.child(i))
	}
	t.drop(ref)
	return to
}

// newInner returns an inner node that has kids, and room for capacity children. It first frees dead nodes with twice
// as many children: writers can make those much faster than Sweep frees them, for example if each write meets a long
// read.
func (t *tree) newInner(kids []child, capacity, level int) (uint32, node) {
	t.nodes.sweep(2 * capacity)
	ref, n := t.newNode(innerSize(capacity))
	n.setLevel(level)
	n.setLen(copy(n.children()[:len(kids)], kids))
	return ref, n
}

// copyLeaf returns a new leaf of this size in bytes, with the elements of old.
func (t *tree) copyLeaf(old node, size int) (uint32, node) {
	ref, n := t.newNode(size)
	old.copyTo(n, t.order, 0, old.len())
	return ref, n
}

// point replaces the path's node at a depth by another one. The caller has freed the old node.
func (t *tree) point(p *path, depth int, ref uint32) {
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

// add changes the counts along a path.
func (t *tree) add(p *path, by int) {
	for _, s := range p.inner[:p.depth] {
		t.nodes.node(s.ref).children()[s.i].count += uint32(by)
	}
	t.count += uint32(by)
}

// insert inserts an element at p, which is not valid afterwards. tag is the low byte of the
// element's number. The element must not be a view into the tree.
func (t *tree) insert(p *path, e []byte, tag uint8) {
	if t.root == 0 {
		ref, n := t.newNode(t.order.leafSize(1, t.order.sizeOf(e)))
		n.insertInto(n, t.order, 0, e, tag)
		t.root = ref
		t.count = 1
		return
	}
	t.own(p)
	t.add(p, 1)
	n := t.nodes.node(p.leaf)
	switch size := t.order.leafSize(n.len()+1, n.used()+t.order.sizeOf(e)); {
	case size > leafMost:
		t.split(p, e, tag)
	case size <= n.blockBytes():
		n.insertInto(n, t.order, p.pos, e, tag)
	default:
		capacity := t.grownLeafSize(size)
		if t.order == byPlace { // elements come mostly at the ends: the leaf will be filled
			capacity = min(2*size, leafMost)
		}
		if p.depth > 1 && !t.order.hashed() && t.atEdge(p) { // little waste in a tree of this size
			capacity = leafMost
		}
		ref, to := t.newNode(capacity)
		n.insertInto(to, t.order, p.pos, e, tag)
		t.free(p.leaf)
		t.point(p, p.depth, ref)
	}
}

// split inserts an element into a leaf that has no room for it. The leaf becomes two, or three if
// the element is large and needs a leaf for itself.
func (t *tree) split(p *path, e []byte, tag uint8) {
	n := t.nodes.node(p.leaf)
	l := n.len()
	// elements that come in order leave full leaves behind
	alone := len(e) > leafMost/2-leafLeast || l == 1 || t.inOrder(p, e)
	// old elements in the leaf of the new one
	from := p.pos
	to := p.pos
	if !alone {
		if m := t.middle(n, p.pos, t.order.sizeOf(e)); p.pos < m {
			from = 0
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

// newLeaf returns a leaf with the elements from … to-1 of n and room for more elements of together
// moreBytes. If it will grow, it has some room to spare.
func (t *tree) newLeaf(n node, from, to, more, moreBytes int, grows bool) uint32 {
	a, b := n.bounds(t.order, from, to)
	size := t.order.leafSize(to-from+more, b-a+moreBytes)
	if grows {
		size = t.grownLeafSize(size)
	}
	ref, o := t.newNode(size)
	n.copyTo(o, t.order, from, to)
	return ref
}

// middle divides the elements of n, and a new one of size bytes at pos, into two parts that are
// about equally long. It returns the number of elements in the first part.
func (t *tree) middle(n node, pos, size int) int {
	per := t.order.perElement()
	l := n.len()
	total := n.used() + size + per*(l+1)
	sum := 0
	for i := range l {
		next := size + per
		if i != pos {
			old := i // the element's place without the new one
			if i > pos {
				old--
			}
			a, b := n.bounds(t.order, old, old+1)
			next = b - a + per
		}
		if i > 0 && 2*sum+next > total {
			return i
		}
		sum += next
	}
	return l
}

// inOrder reports whether more elements will probably come directly after a new one at p, or
// directly before it. In a stream, the newest entry is not at the edge of the tree, because the
// elements of the Side follow.
func (t *tree) inOrder(p *path, e []byte) bool {
	if t.order != byKey {
		return t.atEdge(p)
	}
	n := t.nodes.node(p.leaf)
	return p.pos == n.len() || t.order.keyOf(e)[0] != t.order.keyOf(n.elem(t.order, p.pos))[0]
}

// atEdge reports whether a path leads before the first element of the tree or behind the last one.
func (t *tree) atEdge(p *path) bool {
	first := p.pos == 0
	last := p.pos == t.nodes.node(p.leaf).len()
	for _, s := range p.inner[:p.depth] {
		first = first && s.i == 0
		last = last && int(s.i)+1 == t.nodes.node(s.ref).len()
	}
	return first || last
}

// spread puts one or more nodes in the place of the path's node at a depth, which has been freed.
// The nodes above have one reference. The path is not valid afterwards.
func (t *tree) spread(p *path, depth int, parts []uint32) {
	if depth == 0 {
		t.setRoot(parts)
		return
	}
	at := int(p.inner[depth-1].i)
	more := len(parts) - 1
	n := t.widen(p, depth-1, more)
	l := n.len()
	n.take(at+1+more, n, at+1, l-at-1)
	for i, part := range parts {
		key := n.children()[at].key
		if i > 0 {
			key = t.firstNumber(part)
		}
		n.children()[at+i] = child{key, part, uint32(t.nodes.node(part).total())}
	}
	n.setLen(l + more)
	if l+more > innerMost {
		t.splitInner(p, depth-1)
	}
}

// setRoot makes one node the root, or several nodes the children of a new root.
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

// widen makes room for more children in the path's inner node at a depth.
func (t *tree) widen(p *path, depth, more int) node {
	ref := p.inner[depth].ref
	n := t.nodes.node(ref)
	l := n.len()
	if l+more <= n.capacity() {
		return n
	}
	to, o := t.newInner(n.children()[:l], l+more+(l+more)/8+1, n.level())
	t.free(ref)
	t.point(p, depth, to)
	return o
}

// splitInner divides the path's inner node at a depth into two.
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

// firstNumber returns the key for a new node: the number of its first element, or the first of its own keys.
func (t *tree) firstNumber(ref uint32) uint64 {
	n := t.nodes.node(ref)
	if n.level() > 0 {
		return n.children()[0].key
	}
	return t.order.numberOf(n.elem(t.order, 0))
}

// replace replaces the element at p by one with the same place in the order. p is not valid afterwards.
func (t *tree) replace(p *path, e []byte, tag uint8) {
	t.own(p)
	n := t.nodes.node(p.leaf)
	old := n.elem(t.order, p.pos)
	if len(old) == len(e) {
		copy(old, e)
		return
	}
	if n.len() == 1 {
		ref, o := t.newNode(t.order.leafSize(1, t.order.sizeOf(e)))
		o.insertInto(o, t.order, 0, e, tag)
		t.free(p.leaf)
		t.point(p, p.depth, ref)
		return
	}
	shorter := len(e) < len(old)
	n.remove(t.order, p.pos, p.pos+1)
	if shorter {
		n.insertInto(n, t.order, p.pos, e, tag)
		t.fit(p)
		return
	}
	t.add(p, -1)
	t.insert(p, e, tag)
}

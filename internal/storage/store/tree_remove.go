package store

// This file removes elements from a B+tree (see tree). Nodes are copy-on-write, so every change
// first calls own to make its path private. The tree does not enforce a minimum node size. An empty
// node is removed from its parent, and a node that is less than a quarter full is merged with a
// sibling if the result is small enough.

// remove removes the element at p, and invalidates p.
func (t *tree) remove(p *path) {
	if t.nodes.node(p.leaf).len() == 1 {
		t.ownInner(p)
		t.add(p, -1)
		t.discardLeaf(p)
		t.removeChild(p, p.depth)
		return
	}
	t.own(p)
	t.add(p, -1)
	t.nodes.node(p.leaf).remove(t.order, p.pos, p.pos+1)
	t.fit(p)
}

// fit shrinks the path's leaf if it has a lot of unused capacity, either by merging it with a
// sibling or by moving it to a smaller block. The nodes on the path must not be shared.
func (t *tree) fit(p *path) {
	n := t.nodes.node(p.leaf)
	size := n.size(t.order)
	if size < maxLeafSize/4 && t.merge(p) {
		return
	}
	// Keep the block if it is at least three quarters full, or if a new one would be no smaller.
	if size >= n.blockBytes()*3/4 || nodeClassOf(t.grownLeafSize(size)) == n.class() {
		return
	}
	t.resizeLeaf(p, t.grownLeafSize(size))
}

// isOversized reports whether the path's leaf holds one element that exceeds maxLeafSize. Such a leaf
// has no spare capacity to release.
func (t *tree) isOversized(p *path) bool { return t.nodes.node(p.leaf).size(t.order) > maxLeafSize }

// resizeLeaf moves the path's leaf, which must not be shared, to a block of size bytes.
func (t *tree) resizeLeaf(p *path, size int) {
	ref, _ := t.copyLeaf(t.nodes.node(p.leaf), size)
	t.free(p.leaf)
	t.repoint(p, p.depth, ref)
}

// trimLastLeaf releases the spare capacity that appends have reserved in the last leaf. p is used
// as scratch space.
func (t *tree) trimLastLeaf(p *path) {
	if t.count == 0 {
		return
	}
	t.seek(int(t.count)-1, p)
	if t.isOversized(p) {
		return
	}
	t.own(p)
	n := t.nodes.node(p.leaf)
	if size := n.size(t.order); nodeClassOf(size) != n.class() {
		t.resizeLeaf(p, size)
	}
}

// merge merges the path's leaf with an adjacent sibling. It returns false if there is no sibling
// for which the result would fit in three quarters of maxLeafSize.
func (t *tree) merge(p *path) bool {
	if p.depth == 0 {
		return false
	}
	s := &p.inner[p.depth-1]
	parent := t.nodes.node(s.ref)
	for _, i := range [2]int{int(s.i) - 1, int(s.i)} { // i is the left leaf of the pair
		if i < 0 || i+1 >= parent.len() {
			continue
		}
		a := t.nodes.node(parent.child(i))
		b := t.nodes.node(parent.child(i + 1))
		size := t.order.leafSize(a.len()+b.len(), a.used()+b.used())
		if size > maxLeafSize*3/4 {
			continue
		}
		ref, o := t.copyLeaf(a, t.grownLeafSize(size))
		o.join(b, t.order)
		t.drop(parent.child(i))
		t.drop(parent.child(i + 1))
		t.replaceTwo(p, p.depth, i, ref)
		return true
	}
	return false
}

// replaceTwo replaces two adjacent nodes at the given depth with the node ref. They are children i
// and i+1 of the path's node one level up.
func (t *tree) replaceTwo(p *path, depth, i int, ref uint32) {
	s := &p.inner[depth-1]
	children := t.nodes.node(s.ref).children()
	children[i].ref = ref
	children[i].count += children[i+1].count
	// Point the path at the second node, which removeChild then removes.
	s.i = int32(i + 1)
	t.removeChild(p, depth)
}

// removeChild removes the node at the given depth of a path from its parent. The node must already
// have been freed.
func (t *tree) removeChild(p *path, depth int) {
	if depth == 0 {
		t.root = 0
		return
	}
	s := p.inner[depth-1]
	n := t.nodes.node(s.ref)
	l := n.len() - 1
	if l == 0 {
		t.free(s.ref)
		t.removeChild(p, depth-1)
		return
	}
	n.copyChildren(int(s.i), n, int(s.i)+1, l-int(s.i))
	n.setLen(l)
	if depth == 1 {
		t.shorten()
	} else if l < maxChildren/4 {
		t.mergeInner(p, depth-1)
	}
}

// mergeInner merges the inner node at the given depth of a path with an adjacent sibling, if the
// result has at most three quarters of maxChildren.
func (t *tree) mergeInner(p *path, depth int) {
	s := p.inner[depth-1]
	parent := t.nodes.node(s.ref)
	for _, i := range [2]int{int(s.i) - 1, int(s.i)} {
		if i < 0 || i+1 >= parent.len() {
			continue
		}
		left, right := parent.child(i), parent.child(i+1)
		a := t.nodes.node(left)
		b := t.nodes.node(right)
		l := a.len()
		m := b.len()
		if l+m > maxChildren*3/4 {
			continue
		}
		ref, o := t.newInner(a.children()[:l], l+m+1, a.level())
		o.copyChildren(l, b, 0, m)
		o.children()[l].key = parent.children()[i+1].key // b's first key is not meaningful
		o.setLen(l + m)
		t.dropInner(left)
		t.dropInner(right)
		t.replaceTwo(p, depth, i, ref)
		return
	}
}

// dropInner drops the tree's reference to an inner node whose children have been adopted by another
// node. If the old node is shared, it keeps its references to the children, so new ones are added
// for the adopter.
func (t *tree) dropInner(ref uint32) {
	if !t.nodes.shared(ref) {
		t.free(ref)
		return
	}
	n := t.nodes.node(ref)
	for i := range n.len() {
		t.log.retain(t.nodes, n.child(i))
	}
	t.drop(ref)
}

// shorten reduces the height of the tree for as long as the root has only one child.
func (t *tree) shorten() {
	for t.root != 0 {
		n := t.nodes.node(t.root)
		if n.level() == 0 || n.len() > 1 {
			return
		}
		old := t.root
		t.root = n.child(0)
		t.dropInner(old)
	}
}

// cut removes the elements in the index range [from, to). Subtrees that fall entirely within the
// range are dropped as a whole, and their nodes are visited only to read their sizes.
func (t *tree) cut(from, to int) {
	var p path
	t.seek(from, &p)
	if from >= to || t.cutLeaf(&p, from, to) {
		return
	}
	t.root = t.prune(t.root, from, to)
	t.count -= uint32(to - from)
	t.shorten()
	for _, index := range [2]int{from, from - 1} { // shrink the leaves on both sides of the gap
		if index < 0 || index >= int(t.count) {
			continue
		}
		t.seek(index, &p)
		if !t.isOversized(&p) {
			t.own(&p)
			t.fit(&p)
		}
	}
}

// cutLeaf is the fast path of cut for a range that lies within one leaf and does not cover all of
// it. p must point to the first element in the range. cutLeaf returns false if the fast path does
// not apply.
func (t *tree) cutLeaf(p *path, from, to int) bool {
	n := t.nodes.node(p.leaf)
	if end := p.pos + to - from; end > n.len() || to-from == n.len() {
		return false
	}
	t.own(p)
	t.add(p, from-to)
	t.nodes.node(p.leaf).remove(t.order, p.pos, p.pos+to-from)
	if atEnd := from == 0 || from == int(t.count); !atEnd || p.depth == 0 {
		// Do not shrink a leaf at either end of the tree, because in a queue it will soon be empty
		// anyway.
		t.fit(p)
	}
	return true
}

// prune removes the elements in the range [from, to) from the subtree rooted at ref. It returns the
// new root of the subtree, or 0 if no elements remain.
func (t *tree) prune(ref uint32, from, to int) uint32 {
	n := t.nodes.node(ref)
	if from == 0 && to == n.total() {
		t.dropSubtree(ref)
		return 0
	}
	if n.level() == 0 {
		r, o := t.copyLeaf(n, n.size(t.order))
		o.remove(t.order, from, to)
		t.drop(ref)
		return r
	}
	if !t.log.mayChange(t.nodes, ref) {
		ref = t.copyInner(ref)
		n = t.nodes.node(ref)
	}
	kept := 0
	at := 0
	for i := range n.len() {
		c := n.children()[i]
		// [a, b) is the part of the range within this child, relative to the child's first element.
		a := max(from-at, 0)
		b := min(to-at, int(c.count))
		at += int(c.count)
		if a < b {
			c.count -= uint32(b - a)
			c.ref = t.prune(c.ref, a, b)
		}
		if c.ref != 0 {
			n.children()[kept] = c
			kept++
		}
	}
	n.setLen(kept)
	return ref
}

package store

import (
	"sync/atomic"
	"testing"
)

// checkTree verifies the invariants of the B+tree that stores a large collection: element counts
// are exact, elements and separator keys are in order, and nodes are neither empty nor too large.
// The collection tests call it after modifying a tree.
//
// The tree's order maps each element to a 64-bit sort number, such as a hash of its name or its
// encoded score. Lists, which are ordered byPosition, have no sort order to check. For each child,
// an inner node stores a ref (the child's address in the node allocator, where 0 means none), the
// number of elements below it, and a separator key. The separator must lie between the last sort
// number of the previous child and the first of this one. Leaves are at level 0, and nodes are
// reference counted because copies share them.
func checkTree(t testing.TB, tr *tree) {
	t.Helper()
	if tr.root == 0 {
		if tr.count != 0 {
			t.Fatalf("tree has no root, but its count is %d", tr.count)
		}
		return
	}
	w := treeChecker{TB: t, tree: tr}
	if got := w.node(tr.root, 0); got != int(tr.count) {
		t.Fatalf("tree contains %d elements, but its count is %d", got, tr.count)
	}
}

// treeChecker holds the state of an in-order traversal.
type treeChecker struct {
	testing.TB
	*tree
	last []byte // the previously visited element
}

// node checks the subtree rooted at ref and returns the number of elements in it. Their sort
// numbers (see order.numberOf) must be at least lowerBound.
func (w *treeChecker) node(ref uint32, lowerBound uint64) (sum int) {
	w.Helper()
	n := w.nodes.node(ref)
	// The load is atomic because copies in other tables may update the count concurrently.
	if refs := atomic.LoadUint32(n.refs()); refs == 0 || n.len() == 0 {
		w.Fatalf("node %#x has %d references and %d elements or children, want at least 1 of each",
			ref, refs, n.len())
	}
	if n.level() == 0 {
		w.leaf(n, lowerBound)
		return n.len()
	}
	if n.len() > maxChildren {
		w.Fatalf("inner node has %d children, which exceeds the limit", n.len())
	}
	for i := range n.len() {
		c := n.children()[i]
		if i > 0 {
			if c.key < lowerBound || (w.last != nil && w.order.numberOf(w.last) > c.key) {
				w.Fatalf("separator key %d at level %d is out of order", i, n.level())
			}
			lowerBound = c.key
		}
		if w.nodes.node(c.ref).level() != n.level()-1 {
			w.Fatal("a child's level is not one less than its parent's")
		}
		if got := w.node(c.ref, lowerBound); got != int(c.count) {
			w.Fatalf("child %d at level %d contains %d elements, but its count is %d", i, n.level(), got, c.count)
		}
		sum += int(c.count)
	}
	return sum
}

// leaf checks a leaf's size, and the order and hash tags of its elements.
func (w *treeChecker) leaf(n node, lowerBound uint64) {
	w.Helper()
	// An element cannot be split, so a leaf with a single element may exceed the limit.
	if n.len() > 1 && n.size(w.order) > maxLeafSize {
		w.Fatalf("leaf with %d elements has %d bytes, which exceeds the limit", n.len(), n.size(w.order))
	}
	for i := range n.len() {
		e := n.elem(w.order, i)
		number := w.order.numberOf(e)
		if got := n.number(w.order, i); got != number {
			w.Fatalf("the leaf has the sort number %#x for element %d, want %#x", got, i, number)
		}
		if number < lowerBound {
			w.Fatal("an element's sort number is below the separator key of its leaf")
		}
		if w.order != byPosition && w.last != nil && w.order.compare(w.last, &target{number, w.order.keyOf(e)}) >= 0 {
			w.Fatalf("elements are out of order: %q is stored before %q", w.last, e)
		}
		// In a tree ordered by hash, the leaf header is followed by one tag per element, which is
		// the low byte of its hash.
		if w.order.hashed() && n.at(leafHead+i, 1)[0] != uint8(number) {
			w.Fatal("an element's tag does not match its hash")
		}
		w.last = e
	}
}

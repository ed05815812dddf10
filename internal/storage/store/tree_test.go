package store

import (
	"sync/atomic"
	"testing"
)

// checkTree verifies the invariants of a tree.
func checkTree(t testing.TB, tr *tree) {
	t.Helper()
	if tr.root == 0 {
		if tr.count != 0 {
			t.Fatalf("no root, but %d elements", tr.count)
		}
		return
	}
	w := treeChecker{TB: t, tree: tr}
	if got := w.node(tr.root, 0); got != int(tr.count) {
		t.Fatalf("%d elements, the count is %d", got, tr.count)
	}
}

type treeChecker struct {
	testing.TB
	*tree
	last []byte // the previously visited element
}

// node checks the subtree rooted at ref, whose sort numbers must not be below least, and returns
// the number of elements in it.
func (w *treeChecker) node(ref uint32, least uint64) (sum int) {
	w.Helper()
	n := w.nodes.node(ref)
	// The load is atomic because copies in other tables may update the count concurrently.
	if refs := atomic.LoadUint32(n.refs()); refs == 0 || n.len() == 0 {
		w.Fatalf("node %#x has %d references and %d elements or children", ref, refs, n.len())
	}
	if n.level() == 0 {
		w.leaf(n, least)
		return n.len()
	}
	if n.len() > innerMost {
		w.Fatalf("%d children", n.len())
	}
	for i := range n.len() {
		c := n.children()[i]
		if i > 0 {
			if c.key < least || (w.last != nil && w.order.numberOf(w.last) > c.key) {
				w.Fatalf("key %d of level %d is out of order", i, n.level())
			}
			least = c.key
		}
		if w.nodes.node(c.ref).level() != n.level()-1 {
			w.Fatal("a child has the wrong level")
		}
		if got := w.node(c.ref, least); got != int(c.count) {
			w.Fatalf("child %d of level %d has %d elements, the count is %d", i, n.level(), got, c.count)
		}
		sum += int(c.count)
	}
	return sum
}

func (w *treeChecker) leaf(n node, least uint64) {
	w.Helper()
	if n.len() > 1 && n.size(w.order) > leafMost {
		w.Fatalf("a leaf of %d elements has %d bytes", n.len(), n.size(w.order))
	}
	for i := range n.len() {
		e := n.elem(w.order, i)
		number := w.order.numberOf(e)
		if number < least {
			w.Fatal("an element is below the key of its leaf")
		}
		if w.order != byPlace && w.last != nil && w.order.compare(w.last, &target{number, w.order.keyOf(e)}) >= 0 {
			w.Fatalf("%q comes before %q", w.last, e)
		}
		if w.order.hashed() && n.at(leafHead+i, 1)[0] != uint8(number) {
			w.Fatal("wrong tag")
		}
		w.last = e
	}
}

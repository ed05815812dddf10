package store

import (
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/prefetch"
)

// tree is a counted B+tree: inner nodes contain the number of elements below each child, so
// elements can be found by their place, too. A node with several references (a view, a copy, a
// long read) is copied before it changes.
//
// Invariants:
//
//  1. For a child i ≥ 1 of an inner node, no element below it has a number (order.numberOf) smaller
//     than key[i], and no element before it a larger one. key[0] means nothing.
//  2. Counts are exact. All leaves are at level 0. No node is empty.
//  3. A leaf is at most leafMost long, unless it has a single element.
//  4. A node may be changed only if it has one reference, and so have all nodes above it (see own).
type tree struct {
	nodes *nodeHeap
	log   *nodeLog // of an Undo; nil: none
	order order
	tight bool   // leaves get no free space to grow into
	root  uint32 // 0: the tree is empty
	count uint32
	bytes int64 // of its nodes; see tree_bytes.go
}

// The sizes of nodes. They are variables so that tests can have deep trees with few elements.
var (
	leafMost  = 2048 // bytes of a leaf with several elements
	innerMost = 256  // children of an inner node
)

// grownLeafSize returns the size of a new block for a leaf that needs size bytes and will probably grow.
func (t *tree) grownLeafSize(size int) int {
	if t.tight {
		return size
	}
	return min(size+size/16, max(leafMost, size))
}

// path leads from the root to an element, or to the place where one belongs.
type path struct {
	inner  [maxDepth]step // inner[0] is the root, unless the root is a leaf
	depth  int            // number of inner nodes
	leaf   uint32
	pos    int
	lo, hi uint64 // the numbers for which the leaf is
}

// maxDepth is more than a tree can have: its height grows only when a root with innerMost children splits.
const maxDepth = 10

// step is an inner node and the child that a path takes.
type step struct {
	ref uint32
	i   int32
}

func (p *path) add(ref uint32, i int) {
	p.inner[p.depth] = step{ref, int32(i)}
	p.depth++
}

// find searches for the target and reports whether it exists. p then leads to it. If place is true,
// p leads otherwise to the place where it belongs.
func (t *tree) find(x *target, p *path, place bool) bool {
	t.descend(x, p)
	return t.findInLeaf(x, p, place)
}

// descend makes p lead to the leaf for the target, and begins to load the leaf into the cache.
func (t *tree) descend(x *target, p *path) {
	p.depth = 0
	p.leaf = t.root
	p.pos = 0
	if t.root == 0 {
		return
	}
	p.lo = 0
	p.hi = ^uint64(0)
	n := t.nodes.node(p.leaf)
	for range n.level() { // without a look at the leaf, which is not in the cache yet
		i := t.childFor(n, x, p)
		l := n.len()
		if i > 0 {
			p.lo = n.children()[i].key
		}
		if i+1 < l {
			p.hi = n.children()[i+1].key
		}
		p.add(p.leaf, i)
		p.leaf = n.child(i)
		n = t.nodes.node(p.leaf)
	}
	if t.order.hashed() {
		prefetch.Lines(n.p, 3)
	} else {
		prefetch.Lines(n.p, firstLines)
	}
}

// firstLines is how many cache lines of a leaf without tags are loaded before its size is known.
const firstLines = 16

// findInLeaf is the rest of find after descend.
func (t *tree) findInLeaf(x *target, p *path, place bool) (found bool) {
	if t.root == 0 {
		return false
	}
	n := t.nodes.node(p.leaf)
	if !t.order.hashed() {
		n.prefetchFrom(t.order, 64*firstLines)
		p.pos, found = n.search(t.order, x)
		return found
	}
	p.pos = n.findTag(t.order, x)
	if p.pos >= 0 {
		return true
	}
	p.pos = 0
	if place {
		p.pos = n.near(t.order, x, p.lo, p.hi)
	}
	return false
}

// childFor returns the child of an inner node below which the target belongs.
func (t *tree) childFor(n node, x *target, p *path) (i int) {
	kids := n.children()
	l := n.len()
	if t.order.hashed() {
		i = n.childNear(x.key, p.lo, p.hi)
	} else {
		i = lastUpTo(kids, l, x.key)
	}
	if i > 0 && kids[i].key == x.key {
		return t.childAmongEquals(n, i, x)
	}
	return i
}

// childNear is lastUpTo for an inner node whose keys are spread evenly from lo to hi.
func (n node) childNear(key, lo, hi uint64) int {
	kids := n.children()
	l := n.len()
	i := guess(key, lo, hi, l)
	for i > 0 && kids[i].key > key {
		i--
	}
	for i+1 < l && kids[i+1].key <= key {
		i++
	}
	return i
}

// lastUpTo returns the last child whose key is at most key, or 0.
func lastUpTo(kids *[1 << 12]child, l int, key uint64) int {
	lo, hi := 1, l
	if l > 2 && kids[l-2].key <= key { // streams grow at their end
		lo = l - 1
	} else if l > 32 {
		lo, hi = narrow(kids, l, key)
	}
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if kids[mid].key <= key {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}

// narrow compares about 16 keys that it loads into the cache at the same time, and returns the part
// between two of them.
func narrow(kids *[1 << 12]child, l int, key uint64) (lo, hi int) {
	width := (l + 15) / 16
	for i := width; i < l; i += width {
		prefetch.Line(unsafe.Pointer(&kids[i]))
	}
	lo = 1
	for i := width; i < l && kids[i].key <= key; i += width {
		lo = i + 1
	}
	hi = min((lo-1)/width*width+width, l)
	prefetch.Lines(unsafe.Pointer(&kids[lo-1]), (width+3)/4)
	return lo, hi
}

// childAmongEquals chooses among children whose key equals the target's number, by their first
// elements. i is the last of these children. Even if many keys are chosen to be equal, a search
// stays short.
func (t *tree) childAmongEquals(n node, i int, x *target) int {
	kids := n.children()
	lo, hi := i, i+1
	for lo > 1 && kids[lo-1].key == x.key {
		lo--
	}
	for lo < hi { // the first child that begins after the target
		mid := int(uint(lo+hi) >> 1)
		if t.order.compare(t.first(n.child(mid)), x) <= 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}

// first returns the first element in or below a node.
func (t *tree) first(ref uint32) []byte {
	n := t.nodes.node(ref)
	for n.level() > 0 {
		n = t.nodes.node(n.child(0))
	}
	return n.elem(t.order, 0)
}

// seek makes p lead to the element at a place, or behind the last one if there is none.
func (t *tree) seek(place int, p *path) {
	p.depth = 0
	p.leaf = t.root
	p.pos = 0
	if t.root == 0 {
		return
	}
	total := int(t.count)
	place = min(place, total)
	n := t.nodes.node(t.root)
	for n.level() > 0 {
		i, before := n.childAt(place, total)
		place -= before
		total = int(n.children()[i].count)
		p.add(p.leaf, i)
		p.leaf = n.child(i)
		n = t.nodes.node(p.leaf)
	}
	p.pos = place
}

// place returns the number of elements before p.
func (t *tree) place(p *path) int {
	r := p.pos
	total := int(t.count)
	for _, s := range p.inner[:p.depth] {
		n := t.nodes.node(s.ref)
		kids := n.children()[:n.len()]
		if int(s.i) < len(kids)/2 {
			r += sumOf(kids[:s.i])
		} else {
			r += total - sumOf(kids[s.i:])
		}
		total = int(kids[s.i].count)
	}
	return r
}

// elem returns the element at p, which must not be behind the last one of its leaf.
func (t *tree) elem(p *path) []byte { return t.nodes.node(p.leaf).elem(t.order, p.pos) }

// beside returns the element at an offset from p, which may be in another leaf, or nil if there is none.
func (t *tree) beside(p *path, offset int) []byte {
	if t.root == 0 {
		return nil
	}
	leaf := t.nodes.node(p.leaf)
	if pos := p.pos + offset; pos >= 0 && pos < leaf.len() {
		return leaf.elem(t.order, pos)
	}
	place := t.place(p) + offset
	if place < 0 || place >= int(t.count) {
		return nil
	}
	var other path
	t.seek(place, &other)
	return t.elem(&other)
}

// stepToNextLeaf moves a path that is behind the last element of a leaf to the next leaf. It returns false
// at the end of the tree.
func (t *tree) stepToNextLeaf(p *path) bool {
	if p.leaf == 0 {
		return false
	}
	if p.pos < t.nodes.node(p.leaf).len() {
		return true
	}
	d := p.depth - 1
	for ; d >= 0; d-- {
		if s := p.inner[d]; int(s.i)+1 < t.nodes.node(s.ref).len() {
			break
		}
	}
	if d < 0 {
		return false
	}
	p.inner[d].i++
	ref := t.nodes.node(p.inner[d].ref).child(int(p.inner[d].i))
	for d++; d < p.depth; d++ {
		p.inner[d] = step{ref, 0}
		ref = t.nodes.node(ref).child(0)
	}
	p.leaf = ref
	p.pos = 0
	return true
}

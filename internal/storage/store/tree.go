package store

import (
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/prefetch"
)

// tree is a counted B+tree that stores the elements of a large collection. Inner nodes record the
// number of elements below each child, so an element can be found by index as well as by key.
// Elements are ordered by a 64-bit sort number, such as a hash of the key or an encoded score, and
// ties are broken by comparing keys (see order).
//
// Nodes are reference counted and copy-on-write. A node that is shared with a view, a copy of the
// collection or a long read is copied before it is modified.
//
// Invariants:
//
//  1. For each child i ≥ 1 of an inner node, key[i] is a separator: all elements in the child's
//     subtree have a sort number of at least key[i], and all earlier elements have a sort number of
//     at most key[i]. key[0] is not meaningful.
//  2. Counts are exact, all leaves are at level 0, and no node is empty.
//  3. A leaf is no larger than maxLeafSize unless it contains only one element.
//  4. A node may be modified only if it and all of its ancestors have a single reference (see own).
type tree struct {
	nodes *nodeHeap
	log   *nodeLog // records changes for an Undo; may be nil
	order order
	tight bool   // allocate leaves without spare capacity
	root  uint32 // 0 if the tree is empty
	count uint32
	bytes int64 // total size of the nodes; see tree_bytes.go
}

// Node size limits. They are variables so that tests can build deep trees from few elements.
var (
	maxLeafSize = 2048 // bytes in a leaf with more than one element
	maxChildren = 256  // children per inner node
)

// grownLeafSize returns the size to allocate for a leaf that needs size bytes now and is likely to
// grow.
func (t *tree) grownLeafSize(size int) int {
	if t.tight {
		return size
	}
	return min(size+size/16, max(maxLeafSize, size))
}

// path records the route from the root to an element, or to the position where an element would be
// inserted.
type path struct {
	inner  [maxDepth]step // inner[0] is the root, unless the root is a leaf
	depth  int            // number of inner nodes
	leaf   uint32
	pos    int
	lo, hi uint64 // the interval of sort numbers that the leaf covers

	searches [2]searchHint // see lastSearch
	sought   uint64        // sort number of the last target of find; see retrace
}

// A searchHint is the position at which a search of an ordered leaf ended. The leaf may have changed
// or been freed since then.
type searchHint struct {
	leaf uint32
	pos  int
}

// lastSearch returns the hint from the previous search for a target like x. The top bit of a sort
// number tells a stream's entries from its Side, and each of the two has its own hint.
func (p *path) lastSearch(x *target) *searchHint { return &p.searches[x.key>>63] }

// maxDepth exceeds the height of any tree, since a tree grows taller only when a root with
// maxChildren children splits.
const maxDepth = 10

// step is an inner node on a path, together with the index of the child that the path follows.
type step struct {
	ref uint32
	i   int32
}

func (p *path) add(ref uint32, i int) {
	p.inner[p.depth] = step{ref, int32(i)}
	p.depth++
}

// find searches for the target and reports whether it exists. If it does, p points to it. If it
// does not and forInsert is true, p points to the position where it would be inserted.
func (t *tree) find(x *target, p *path, forInsert bool) bool {
	if t.order == byKey && x.key == p.sought && t.retrace(x, p) {
		return true
	}
	p.sought = x.key
	t.descend(x, p)
	return t.findInLeaf(x, p, forInsert)
}

// retrace reports whether the positions that p recorded in an earlier search still lead to the
// target. If they do, p points to it. For example, every XADD reads and then updates the same record
// of counters. p may be stale or belong to another tree, so retrace uses none of its references.
func (t *tree) retrace(x *target, p *path) bool {
	ref := t.root
	if ref == 0 || t.nodes.node(ref).level() != p.depth {
		return false
	}
	for d := range p.inner[:p.depth] {
		s := &p.inner[d]
		n := t.nodes.node(ref)
		if int(s.i) >= n.len() {
			return false
		}
		s.ref = ref
		ref = n.child(int(s.i))
	}
	p.leaf = ref
	if p.pos >= t.nodes.node(ref).len() {
		return false
	}
	key, _ := cutKey(t.elem(p))
	return string(key) == string(x.rest)
}

// descend sets p to the leaf that covers the target, and starts prefetching that leaf.
func (t *tree) descend(x *target, p *path) {
	p.depth = 0
	p.leaf = t.root
	p.pos = 0
	if t.root == 0 {
		return
	}
	ref := t.root
	n := t.nodes.node(ref)
	lo, hi := uint64(0), ^uint64(0)
	// Count the levels instead of inspecting each node, to avoid touching the leaf before it has
	// been prefetched.
	p.depth = n.level()
	for d := range p.inner[:p.depth] {
		children := n.children()[:n.len()]
		var i int
		if t.order.hashed() {
			i = childNear(children, x.key, estimateIndex(x.key, lo, hi, len(children)))
		} else {
			i = lastUpTo(children, x.key)
		}
		if i > 0 && children[i].key == x.key {
			i = t.childAmongEquals(n, i, x)
		}
		if i > 0 {
			lo = children[i].key
		}
		if i+1 < len(children) {
			hi = children[i+1].key
		}
		p.inner[d] = step{ref, int32(i)}
		ref = children[i].ref
		n = t.nodes.node(ref)
	}
	p.leaf = ref
	p.lo = lo
	p.hi = hi
	if t.order.hashed() {
		prefetch.Lines(n.p, 3)
	} else if p.leaf != p.lastSearch(x).leaf {
		prefetch.Lines(n.p, firstLines)
	}
}

// firstLines is the number of cache lines to prefetch from a leaf without tags before its size is
// known.
const firstLines = 16

// findInLeaf completes a search that was started by descend. Its arguments and result are the same
// as for find.
func (t *tree) findInLeaf(x *target, p *path, forInsert bool) (found bool) {
	if t.root == 0 {
		return false
	}
	n := t.nodes.node(p.leaf)
	if !t.order.hashed() {
		// Successive searches often end next to each other. For example, each XADD inserts an entry
		// after the previous one, and reads and updates the same record of counters.
		guess := -1
		last := p.lastSearch(x)
		if last.leaf == p.leaf {
			guess = last.pos
		} else {
			n.prefetchFrom(t.order, 64*firstLines)
		}
		p.pos, found = n.search(t.order, x, guess)
		last.leaf = p.leaf
		last.pos = p.pos
		return found
	}
	p.pos = n.findTag(t.order, x)
	if p.pos >= 0 {
		return true
	}
	p.pos = 0
	if forInsert {
		p.pos = n.interpolationSearch(t.order, x, p.lo, p.hi)
	}
	return false
}

// childNear is like lastUpTo, but scans from the index i, which should be close to the result.
func childNear(children []child, key uint64, i int) int {
	for i > 0 && children[i].key > key {
		i--
	}
	for i+1 < len(children) && children[i+1].key <= key {
		i++
	}
	return i
}

// lastUpTo returns the index of the last child whose key is at most key, or 0 if there is none.
func lastUpTo(children []child, key uint64) int {
	l := len(children)
	lo, hi := 1, l
	if l > 2 && children[l-2].key <= key { // fast path for appending to a stream
		lo = l - 1
	} else if l > 32 {
		lo, hi = narrow(children, key)
	}
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if children[mid].key <= key {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}

// narrow reduces the range for the binary search in lastUpTo. It samples about 16 evenly spaced
// keys, prefetching them together so that their cache misses overlap, and returns the interval
// between the two samples that surround key.
func narrow(children []child, key uint64) (lo, hi int) {
	l := len(children)
	width := (l + 15) / 16
	for i := width; i < l; i += width {
		prefetch.Line(unsafe.Pointer(&children[i]))
	}
	lo = 1
	for i := width; i < l && children[i].key <= key; i += width {
		lo = i + 1
	}
	// hi is the first sample after lo. Four children fit in each prefetched cache line.
	hi = min((lo-1)/width*width+width, l)
	prefetch.Lines(unsafe.Pointer(&children[lo-1]), (width+3)/4)
	return lo, hi
}

// childAmongEquals breaks the tie when one or more separator keys equal the target's sort number,
// by comparing the target with the first element of each such child. i is the last of those
// children. It uses binary search, so lookups stay fast even if an attacker chooses many keys with
// the same sort number.
func (t *tree) childAmongEquals(n node, i int, x *target) int {
	children := n.children()
	lo, hi := i, i+1
	for lo > 1 && children[lo-1].key == x.key {
		lo--
	}
	for lo < hi { // find the first child that starts after the target
		mid := int(uint(lo+hi) >> 1)
		if t.order.compare(t.first(n.child(mid)), x) <= 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}

// first returns the first element in the subtree rooted at ref.
func (t *tree) first(ref uint32) []byte {
	n := t.nodes.node(ref)
	for n.level() > 0 {
		n = t.nodes.node(n.child(0))
	}
	return n.elem(t.order, 0)
}

// seek points p at the element with the given index, or just past the last element if index is out
// of range.
func (t *tree) seek(index int, p *path) {
	p.depth = 0
	p.leaf = t.root
	p.pos = 0
	if t.root == 0 {
		return
	}
	total := int(t.count)
	index = min(index, total)
	n := t.nodes.node(t.root)
	for range n.level() { // as in descend, avoid touching the leaf
		i, before := n.childAt(index, total)
		index -= before
		total = int(n.children()[i].count)
		p.add(p.leaf, i)
		p.leaf = n.child(i)
		n = t.nodes.node(p.leaf)
	}
	p.pos = index
}

// indexOf returns the number of elements that precede p.
func (t *tree) indexOf(p *path) int {
	r := p.pos
	total := int(t.count)
	for _, s := range p.inner[:p.depth] {
		n := t.nodes.node(s.ref)
		kids := n.children()[:n.len()]
		// Sum the counts on whichever side of the path has fewer children.
		if int(s.i) < len(kids)/2 {
			r += sumOf(kids[:s.i])
		} else {
			r += total - sumOf(kids[s.i:])
		}
		total = int(kids[s.i].count)
	}
	return r
}

// elem returns the element at p, which must not point past the end of its leaf.
func (t *tree) elem(p *path) []byte { return t.nodes.node(p.leaf).elem(t.order, p.pos) }

// neighbor returns the element that is offset positions away from p, or nil if there is none. The
// element may be in another leaf.
func (t *tree) neighbor(p *path, offset int) []byte {
	if t.root == 0 {
		return nil
	}
	leaf := t.nodes.node(p.leaf)
	if pos := p.pos + offset; pos >= 0 && pos < leaf.len() {
		return leaf.elem(t.order, pos)
	}
	index := t.indexOf(p) + offset
	if index < 0 || index >= int(t.count) {
		return nil
	}
	var other path
	t.seek(index, &other)
	return t.elem(&other)
}

// stepToNextLeaf moves p to the start of the next leaf if p points past the end of its current
// leaf. It reports whether p points to an element afterward, which is false only at the end of the
// tree.
func (t *tree) stepToNextLeaf(p *path) bool {
	if p.leaf == 0 {
		return false
	}
	return p.pos < t.nodes.node(p.leaf).len() || t.moveToLeaf(p, 1)
}

// moveToLeaf moves p to the first element of the next leaf if direction is 1, or to the last element
// of the previous leaf if it is -1. It returns false, and leaves p unchanged, if there is no such
// leaf.
func (t *tree) moveToLeaf(p *path, direction int) bool {
	// Climb to the nearest ancestor that has a further child, and then descend to that child's
	// nearest leaf.
	d := p.depth - 1
	for ; d >= 0; d-- {
		if i := int(p.inner[d].i) + direction; i >= 0 && i < t.nodes.node(p.inner[d].ref).len() {
			break
		}
	}
	if d < 0 {
		return false
	}
	nearest := func(ref uint32) int {
		if direction > 0 {
			return 0
		}
		return t.nodes.node(ref).len() - 1
	}
	p.inner[d].i += int32(direction)
	ref := t.nodes.node(p.inner[d].ref).child(int(p.inner[d].i))
	for d++; d < p.depth; d++ {
		i := nearest(ref)
		p.inner[d] = step{ref, int32(i)}
		ref = t.nodes.node(ref).child(i)
	}
	p.leaf = ref
	p.pos = nearest(ref)
	return true
}

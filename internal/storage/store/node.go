package store

import "unsafe"

// node is a pointer to a node of the B+tree that holds a large collection. Nodes are allocated
// outside the Go heap (see nodeHeap), so their fields are accessed by offset. Leaves and inner
// nodes have the following layouts:
//
//	leaf   refs u32 | len u16 | class u8 | level u8 = 0 | used u32 | [tags u8 × len] | [starts u16 × len] | padding | elements
//	inner  refs u32 | len u16 | class u8 | level u8 ≥ 1 | (key u64 | child u32 | count u32) × len
//
// refs is the reference count, len is the number of elements or children, class is the size class
// of the node's memory block, and level is the height above the leaves. In a leaf, used is the
// total size of the elements, and tags and starts help to locate them (see leaf.go). A very long
// element may be followed by its sort number (see order.storesNumber).
type node struct{ p unsafe.Pointer }

const (
	leafHead    = 12
	minLeafSize = 24 // large enough for an 8-byte load of tags
	innerHead   = 8
	childSize   = 16
)

func (n node) refs() *uint32            { return (*uint32)(n.p) }
func (n node) len() int                 { return int(*(*uint16)(n.ptr(4))) }
func (n node) setLen(l int)             { *(*uint16)(n.ptr(4)) = uint16(l) }
func (n node) class() uint8             { return *(*uint8)(n.ptr(6)) }
func (n node) level() int               { return int(*(*uint8)(n.ptr(7))) }
func (n node) setLevel(l int)           { *(*uint8)(n.ptr(7)) = uint8(l) }
func (n node) ptr(i int) unsafe.Pointer { return unsafe.Add(n.p, i) }
func (n node) at(i, l int) []byte       { return unsafe.Slice((*byte)(n.ptr(i)), l) }

// u16 and u64 return a field at offset i, which need not be aligned. They are cheaper than at, which
// has to check the length.
func (n node) u16(i int) []byte { return (*[2]byte)(n.ptr(i))[:] }
func (n node) u64(i int) []byte { return (*[8]byte)(n.ptr(i))[:] }

// init initializes n as an empty leaf with one reference. Setting a nonzero level afterward turns
// it into an inner node.
func (n node) init(class uint8) {
	*n.refs() = 1
	// Set len to 0, class, and level to 0 with a single store.
	*(*uint32)(n.ptr(4)) = uint32(class) << 16
	n.setUsed(0)
}

// poison overwrites a node that is being freed, to expose use-after-free bugs.
func (n node) poison() {
	if size := n.blockBytes(); size > 0 {
		for i := innerHead; i < size; i++ {
			n.at(i, 1)[0] = '?'
		}
	}
}

// blockBytes returns the size of the node's block. It returns 0 for a block in a dedicated mapping,
// which is never modified in place.
func (n node) blockBytes() int { return int(blockSizes[n.class()]) }

// blockSizes caches classSize, and is 0 for classBig. It is never modified.
var blockSizes = func() (sizes [classBig + 1]uint32) {
	for c := range uint8(classes) {
		sizes[c] = uint32(classSize(c))
	}
	return sizes
}()

// child is an inner node's record of one of its children.
type child struct {
	key   uint64 // separator key; see tree
	ref   uint32
	count uint32 // number of elements in the subtree
}

func innerSize(children int) int { return innerHead + childSize*children }

// capacity returns the number of children that fit in an inner node's block.
func (n node) capacity() int { return (n.blockBytes() - innerHead) / childSize }

// children returns an inner node's child records. The array length is only an upper bound, and just
// the first n.len() records are valid.
func (n node) children() *[1 << 12]child { return (*[1 << 12]child)(n.ptr(innerHead)) }
func (n node) child(i int) uint32        { return n.children()[i].ref }

// copyChildren copies m children, starting at index j in o, to index i in n. o may be n itself.
func (n node) copyChildren(i int, o node, j, m int) { copy(n.children()[i:i+m], o.children()[j:j+m]) }

// total returns the number of elements in the subtree rooted at n.
func (n node) total() int {
	l := n.len()
	if n.level() == 0 {
		return l
	}
	return sumOf(n.children()[:l])
}

// childAt returns the position of the child that contains the element with the given index, and the
// number of elements that precede that child. total is the number of elements in n's subtree. If
// index equals total, childAt returns the last child. It scans from the nearer end of the node.
func (n node) childAt(index, total int) (i, before int) {
	children := n.children()
	if index < total/2 {
		for ; index >= before+int(children[i].count); i++ {
			before += int(children[i].count)
		}
		return i, before
	}
	i = n.len() - 1
	for before = total - int(children[i].count); index < before; {
		i--
		before -= int(children[i].count)
	}
	return i, before
}

// sumOf returns the sum of the children's counts. The loop is unrolled because it dominates the
// cost of computing a rank.
func sumOf(c []child) int {
	var a, b uint64
	for len(c) >= 4 {
		a = a + uint64(c[0].count) + uint64(c[1].count)
		b = b + uint64(c[2].count) + uint64(c[3].count)
		c = c[4:]
	}
	for i := range c {
		a += uint64(c[i].count)
	}
	return int(a + b)
}

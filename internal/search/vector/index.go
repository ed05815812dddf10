package vector

import (
	"slices"
	"sync"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
)

// Index holds the vectors of one field.
type Index struct {
	Options
	innerProduct bool
	degree       int // the most links of a node; 0 without a graph

	nodes   []node   // by slot; slot 0 is never used, and means "none"
	extras  []extra  // by slot
	first   []uint32 // by document: the slot of its first vector
	free    []uint32 // unused slots
	vectors int      // that are not deleted
	linked  int      // nodes in the graph, deleted ones included

	// pending has the slots that wait for Link: new nodes, and deleted nodes that are in the graph.
	pending roaring.Bitmap
	zeros   roaring.Bitmap // the slots of zero vectors, which Link keeps out of the graph
	scratch sync.Pool      // of *scratch
}

// A node is one vector. It fills one cache line, because a search reads a node for each comparison.
type node struct {
	code
	doc    uint32
	next   uint32 // the slot of the document's next vector
	live   bool   // not deleted
	linked bool
}

// extra has the fields of a node that few of the comparisons need.
type extra struct {
	links []uint32
	copy  []byte // with KeepVectors
}

// New returns an empty index. It keeps M and EFConstruction within limits, so that neither a
// node's size nor the time of one step of Link can be unreasonable.
func New(o Options) *Index {
	x := &Index{Options: o, innerProduct: o.Metric == InnerProduct, nodes: make([]node, 1), extras: make([]extra, 1)}
	if o.M > 0 {
		x.degree = 2 * min(max(o.M, 4), 128)
	}
	x.scratch.New = func() any { return new(scratch) }
	return x
}

// Bytes estimates the memory of the index. It falls as soon as a vector is deleted: Link frees
// the rest, and the few bytes of an empty slot are reused.
func (x *Index) Bytes() int64 {
	each := int(unsafe.Sizeof(node{})+unsafe.Sizeof(extra{})) + x.Dimension + 16 + 4*x.degree
	if x.KeepVectors {
		each += x.Dimension * x.copyType().Size()
	}
	return int64(x.vectors*each + 4*len(x.first))
}

// Pending returns the number of vectors that Link has yet to add to the graph or remove from it.
func (x *Index) Pending() int { return int(x.pending.GetCardinality()) }

// Set replaces the vectors of a document, or deletes them if it gets none. Each must fit
// (Options.Fits). A document with several vectors has the distance of the nearest one. An unchanged
// vector keeps its place in the graph.
func (x *Index) Set(doc uint32, vectors ...[]float64) {
	if missing := int(doc) + 1 - len(x.first); missing > 0 {
		x.first = append(x.first, make([]uint32, missing)...)
	}
	old := x.first[doc]
	x.first[doc] = 0
	var last uint32
	for _, v := range vectors {
		c := x.encode(v)
		slot := old
		if n := &x.nodes[old]; n.scale == c.scale && slices.Equal(n.bytes, c.bytes) {
			old = n.next
		} else {
			slot = x.allocate()
		}
		x.store(slot, doc, c, v)
		if last == 0 {
			x.first[doc] = slot
		} else {
			x.nodes[last].next = slot
		}
		last = slot
	}
	for old != 0 {
		next := x.nodes[old].next
		x.delete(old)
		old = next
	}
}

func (x *Index) allocate() uint32 {
	slot := uint32(len(x.nodes))
	if n := len(x.free); n > 0 {
		slot = x.free[n-1]
		x.free = x.free[:n-1]
	} else {
		x.nodes = append(x.nodes, node{})
		x.extras = append(x.extras, extra{})
	}
	x.vectors++
	if x.degree > 0 {
		x.pending.Add(slot)
	}
	return slot
}

func (x *Index) store(slot, doc uint32, c code, v []float64) {
	n := &x.nodes[slot]
	*n = node{code: c, doc: doc, live: true, linked: n.linked}
	if x.KeepVectors {
		x.extras[slot].copy = x.copyOf(v)
	}
}

func (x *Index) delete(slot uint32) {
	x.vectors--
	if n := &x.nodes[slot]; n.linked {
		n.live = false
		x.pending.Add(slot)
		return
	}
	x.pending.Remove(slot)
	x.zeros.Remove(slot)
	x.release(slot)
}

func (x *Index) release(slot uint32) {
	x.nodes[slot] = node{}
	x.extras[slot] = extra{}
	x.free = append(x.free, slot)
}

package vector

import (
	"slices"
	"sync"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
)

// An Index holds the vectors of one VECTOR field and supports nearest-neighbor searches on them. It
// stores each vector as a code (a compact approximation), and optionally links the vectors into an
// HNSW graph. Set does not update the graph; the owner does that by calling Link.
//
// Each vector occupies a slot, which is its position in nodes and extras. A document may have
// several vectors, whose slots form a linked list.
//
// Searches may run concurrently, but Set and Link require exclusive access.
type Index struct {
	Options
	innerProduct bool
	degree       int // maximum links per node, or 0 if there is no graph

	nodes   []node   // indexed by slot; slot 0 is reserved to mean "none"
	extras  []extra  // indexed by slot
	first   []uint32 // slot of each document's first vector
	free    []uint32 // unused slots
	vectors int      // number of vectors, excluding deleted ones
	linked  int      // number of nodes in the graph, including deleted ones

	// pending holds the slots that Link still has to process: new nodes, and deleted nodes that are
	// still in the graph.
	pending roaring.Bitmap
	zeros   roaring.Bitmap // slots of zero vectors, which Link keeps out of the graph
	scratch sync.Pool      // pool of *scratch
}

// A node represents one vector. It is sized to fill exactly one cache line, because a search reads
// a node for every comparison.
type node struct {
	code
	doc    uint32
	next   uint32 // slot of the document's next vector
	live   bool   // false once deleted
	linked bool
}

// extra holds the per-node data that most comparisons do not need. Storing it separately keeps node
// small.
type extra struct {
	links []uint32
	copy  []byte // the full vector, if KeepVectors is set
}

// New returns an empty index. The index clamps M and EFConstruction to a reasonable range, which
// bounds both the size of a node and the time that Link spends on each vector.
func New(o Options) *Index {
	x := &Index{Options: o, innerProduct: o.Metric == InnerProduct, nodes: make([]node, 1), extras: make([]extra, 1)}
	if o.M > 0 {
		x.degree = 2 * min(max(o.M, 4), 128)
	}
	x.scratch.New = func() any { return new(scratch) }
	return x
}

// Bytes returns an estimate of the memory used by the index. A deleted vector stops counting
// immediately, because Link will free its remaining memory and its small empty slot will be reused.
func (x *Index) Bytes() int64 {
	// Count the node, its code (one byte per component, plus padding to a multiple of 16) and 4
	// bytes per link.
	perVector := int(unsafe.Sizeof(node{})+unsafe.Sizeof(extra{})) + x.Dimension + 16 + 4*x.degree
	if x.KeepVectors {
		perVector += x.Dimension * x.copyType().Size()
	}
	return int64(x.vectors*perVector + 4*len(x.first))
}

// Pending returns the number of vectors that Link has yet to add to the graph or remove from it.
func (x *Index) Pending() int { return int(x.pending.GetCardinality()) }

// Set replaces the vectors of a document, or deletes them if none are given. Each vector must
// satisfy Options.Fits. The distance to a document with several vectors is the distance to the
// nearest of them. A vector that has not changed keeps its place in the graph.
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
		// Reuse the next old slot if its code is unchanged. Old slots that are not reused are
		// deleted below.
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

// allocate returns an unused slot and, if the index has a graph, queues it for Link.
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

// delete deletes the vector in slot. If its node is part of the graph, the node is only marked as
// deleted, and Link removes it later.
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

// release clears a slot and makes it available for reuse.
func (x *Index) release(slot uint32) {
	x.nodes[slot] = node{}
	x.extras[slot] = extra{}
	x.free = append(x.free, slot)
}

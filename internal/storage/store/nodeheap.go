package store

import (
	"math"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// nodeHeap holds the nodes of a table's large collections. All stripes share it, so that a
// collection can move to a key of another stripe by its root alone. Its lock is innermost and
// guards only the allocator.
//
// A node is guarded by the lock of the stripe whose key leads to it. A node with several references
// never changes, so readers that hold one need no lock.
type nodeHeap struct {
	table *Table                     // whose Sweep frees the heap when it has no users
	bases *[maxChunks]unsafe.Pointer // addresses of the chunks; a reader got its ref after the address was written

	// users: shards, also of other tables, and collections that are read without a lock
	holds atomic.Int32

	lent atomic.Int32 // the users that belong to other tables

	mu         sync.Mutex
	heap                // guarded by mu, like all below
	bytes      int64    // in use
	unreported int64    // part of bytes that is not yet added to mem
	dead       []uint32 // inner nodes without references; their children are still counted
}

func newNodeHeap(t *Table, src source) *nodeHeap {
	h := &nodeHeap{table: t}
	h.unitShift = nodeUnitShift
	h.src = src
	h.mem = t.mem
	h.holds.Store(int32(len(t.stripes)))
	return h
}

func (h *nodeHeap) node(ref uint32) node {
	c, offset := splitRef(ref, nodeUnitShift)
	return node{unsafe.Add(h.bases[c], offset)}
}

// nodeClassOf is classOf for a node, whose block has whole units.
func nodeClassOf(size int) uint8 {
	const unit = 1 << nodeUnitShift
	return classOf(uint64(size+unit-1) &^ (unit - 1))
}

// newNode returns a block of at least size bytes for a node. Its reference count is 1, its level
// and length are 0.
func (h *nodeHeap) newNode(size int) (uint32, node) {
	class := nodeClassOf(size)
	h.mu.Lock()
	if h.bases == nil {
		h.bases = (*[maxChunks]unsafe.Pointer)(h.source().alloc(basesSize))
	}
	ref, grown := h.alloc(class, uint64(size))
	c := h.chunkOf(ref)
	if base := h.chunks[c].base; h.bases[c] != base {
		h.bases[c] = base
	}
	h.book(grown)
	h.mu.Unlock()
	n := h.node(ref)
	n.init(class)
	return ref, n
}

const basesSize = maxChunks * unsafe.Sizeof(unsafe.Pointer(nil))

// free frees a node that has no other references.
func (h *nodeHeap) free(ref uint32) {
	if invariants.Enabled {
		n := atomic.LoadUint32(h.node(ref).refs())
		invariants.Check(n <= 1, "node %#x is freed and has %d references", ref, n)
		h.node(ref).poison()
	}
	h.mu.Lock()
	h.book(-h.release(ref))
	h.mu.Unlock()
}

func (h *nodeHeap) book(n int64) {
	h.bytes += n
	h.unreported += n
	if h.unreported >= reportBatchBytes || h.unreported <= -reportBatchBytes {
		h.mem.add(h.unreported)
		h.unreported = 0
	}
}

// retain adds a reference to a node.
func (h *nodeHeap) retain(ref uint32) { atomic.AddUint32(h.node(ref).refs(), 1) }

// shared reports whether a node has several references. If it has one, and so have all nodes above
// it, then this stays so while the stripe is locked: only a goroutine that reaches the node can add a
// reference.
func (h *nodeHeap) shared(ref uint32) bool { return atomic.LoadUint32(h.node(ref).refs()) > 1 }

// drop removes a reference to a node. A leaf without references is freed immediately, an inner node by sweep.
func (h *nodeHeap) drop(ref uint32) {
	n := h.node(ref)
	left := atomic.AddUint32(n.refs(), ^uint32(0))
	if invariants.Enabled {
		invariants.Check(left != math.MaxUint32, "a reference to node %#x is dropped twice", ref)
	}
	if left != 0 {
		return
	}
	if n.level() == 0 {
		h.free(ref)
		return
	}
	h.mu.Lock()
	h.dead = append(h.dead, ref)
	h.mu.Unlock()
}

// sweep frees about budget nodes that have no references. It reports whether there may be more.
func (h *nodeHeap) sweep(budget int) bool {
	for budget > 0 {
		h.mu.Lock()
		ref := pop(&h.dead)
		h.mu.Unlock()
		if ref == 0 {
			return false
		}
		n := h.node(ref)
		for i := range n.len() {
			h.drop(n.child(i))
			budget--
		}
		h.free(ref)
	}
	return true
}

// occupancy returns the percentage of the heap's addresses that are in use.
func (h *nodeHeap) occupancy() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.heap.occupancy()
}

func (h *nodeHeap) addStats(r *Stats) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r.Bytes += h.bytes
	r.Held += h.inRuns
	r.Dirty += h.dirty
	r.Mapped += h.mapped
}

// leave removes one user of the heap.
func (h *nodeHeap) leave() {
	if h.holds.Add(-1) == 0 {
		h.table.queueForUnmap(h.close())
		h.table.unmapIfClosed()
	}
}

// lend adds a user that belongs to another table, until takeBack.
func (h *nodeHeap) lend() {
	h.holds.Add(1)
	h.lent.Add(1)
}

func (h *nodeHeap) takeBack() {
	h.lent.Add(-1)
	h.leave()
}

// close releases the heap's memory, which is no longer used. It returns the chunks, for unmapQueued to unmap.
func (h *nodeHeap) close() *heap {
	h.mem.add(h.unreported - h.bytes)
	h.bytes = 0
	h.unreported = 0
	if h.bases != nil {
		h.src.free(unsafe.Pointer(h.bases), basesSize)
		h.bases = nil
	}
	return &h.heap
}

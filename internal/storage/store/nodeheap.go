package store

import (
	"math"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// nodeHeap allocates the tree nodes of a table's large collections. All stripes share one nodeHeap,
// so a collection can be moved to a key in another stripe just by copying its roots.
//
// The heap's mutex protects only the allocator and is last in the lock order. The contents of a
// node are guarded by the stripe lock of the key that refers to it. A node with more than one
// reference is immutable, so a reader that holds its own reference does not need a lock.
type nodeHeap struct {
	table *Table // the owner, whose Sweep unmaps the heap after the last user is gone
	// bases holds the address of each chunk. It can be read without a lock, because a chunk's
	// address is written before any ref into the chunk is handed out.
	bases *[maxChunks]unsafe.Pointer

	// users counts the shards of this and other tables that refer to the heap, plus the collections
	// that are being read without a lock.
	users atomic.Int32

	lent atomic.Int32 // number of users that belong to other tables

	mu         sync.Mutex
	heap                // guarded by mu, as are the fields below
	bytes      int64    // bytes in use
	unreported int64    // portion of bytes not yet reported to mem
	dead       []uint32 // unreferenced inner nodes that still hold references to their children
}

func newNodeHeap(t *Table, src source) *nodeHeap {
	h := &nodeHeap{table: t}
	h.unitShift = nodeUnitShift
	h.src = src
	h.mem = t.mem
	h.users.Store(int32(len(t.stripes)))
	return h
}

// node returns the node that a 32-bit ref points to. It does not require the lock.
func (h *nodeHeap) node(ref uint32) node {
	c, offset := splitRef(ref, nodeUnitShift)
	return node{unsafe.Add(h.bases[c], offset)}
}

// nodeClassOf returns the size class for a node, after rounding its size up to a whole number of
// allocation units.
func nodeClassOf(size int) uint8 {
	const unit = 1 << nodeUnitShift
	return classOf(uint64(size+unit-1) &^ (unit - 1))
}

// newNode allocates a node of at least size bytes. The node has a reference count of 1, and its
// level and length are 0.
func (h *nodeHeap) newNode(size int) (uint32, node) {
	class := nodeClassOf(size)
	h.mu.Lock()
	if h.bases == nil {
		h.bases = (*[maxChunks]unsafe.Pointer)(h.source().alloc(basesSize))
	}
	ref, grown := h.alloc(class, uint64(size))
	c := h.chunkOf(ref)
	// Write only if the address has changed, because other goroutines read bases without the lock.
	if base := h.chunks[c].base; h.bases[c] != base {
		h.bases[c] = base
	}
	h.addBytes(grown)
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
		invariants.Check(n <= 1, "freeing node %#x, which has %d references", ref, n)
		h.node(ref).poison()
	}
	h.mu.Lock()
	h.addBytes(-h.release(ref))
	h.mu.Unlock()
}

// addBytes adds n, which may be negative, to the bytes in use. Changes are reported to Memory in
// batches. h.mu must be held.
func (h *nodeHeap) addBytes(n int64) {
	h.bytes += n
	h.unreported += n
	if h.unreported >= reportBatchBytes || h.unreported <= -reportBatchBytes {
		h.mem.add(h.unreported)
		h.unreported = 0
	}
}

// retain adds a reference to a node.
func (h *nodeHeap) retain(ref uint32) { atomic.AddUint32(h.node(ref).refs(), 1) }

// shared reports whether a node has more than one reference.
//
// If neither the node nor any of its ancestors is shared, that remains true for as long as the
// stripe is locked, because only a goroutine that can reach the node can add a reference to it.
func (h *nodeHeap) shared(ref uint32) bool { return atomic.LoadUint32(h.node(ref).refs()) > 1 }

// drop removes a reference to a node. If it was the last reference, a leaf is freed immediately. An
// inner node is queued for sweep instead, so that dropping a tree of any size takes constant time.
func (h *nodeHeap) drop(ref uint32) {
	n := h.node(ref)
	// Adding ^uint32(0) subtracts 1.
	remaining := atomic.AddUint32(n.refs(), ^uint32(0))
	if invariants.Enabled {
		invariants.Check(remaining != math.MaxUint32, "reference to node %#x dropped twice", ref)
	}
	if remaining != 0 {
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

// sweep frees queued inner nodes and drops their references to about budget children. It reports
// whether more nodes may be queued.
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

// occupancy returns the percentage of the heap's address space that is in use.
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

// removeUser removes one user of the heap. After the last one, it closes the heap and queues its
// memory to be unmapped.
func (h *nodeHeap) removeUser() {
	if h.users.Add(-1) == 0 {
		h.table.queueForUnmap(h.close())
		h.table.unmapIfClosed()
	}
}

// lend adds a user that belongs to another table. That user must call endLoan when it is done.
func (h *nodeHeap) lend() {
	h.users.Add(1)
	h.lent.Add(1)
}

// endLoan removes a user that was added by lend.
func (h *nodeHeap) endLoan() {
	h.lent.Add(-1)
	h.removeUser()
}

// close removes a heap that is no longer in use from the memory accounting. It returns the
// underlying heap, whose chunks unmapQueued must still unmap.
func (h *nodeHeap) close() *heap {
	// Subtract only the bytes that were reported to mem.
	h.mem.add(h.unreported - h.bytes)
	h.bytes = 0
	h.unreported = 0
	if h.bases != nil {
		h.src.free(unsafe.Pointer(h.bases), basesSize)
		h.bases = nil
	}
	return &h.heap
}

package store

import "github.com/prakashpandey/vegadb/internal/base/prefetch"

// The functions in this file allocate and release the nodes of the B+tree that holds a large
// collection, and keep tree.bytes, its total size, up to date. A node is identified by a ref, which
// is a 32-bit address in the table's node allocator (nodeHeap).
//
// Nodes are reference counted and may be shared with a copy of the collection or with a snapshot in
// progress. A tree counts every node that is reachable from its root, even a shared one, because it
// would need all of them if it were loaded from a snapshot (see Memory.Data). For example, after
// COPY of a 10 MB hash, both trees report 10 MB although the nodes exist only once.
//
// All changes go through t.log, which records them so that they can be undone. A nil log applies
// them directly.

// newNode allocates a node for the tree. See nodeHeap.newNode.
func (t *tree) newNode(size int) (uint32, node) {
	ref, n := t.log.newNode(t.nodes, size)
	t.bytes += t.nodes.nodeBytes(ref)
	return ref, n
}

// free frees an unshared node. Its children remain in the tree.
func (t *tree) free(ref uint32) {
	t.bytes -= t.nodes.nodeBytes(ref)
	t.log.free(t.nodes, ref)
}

// drop removes the tree's reference to a node. Its children remain in the tree, under a copy of the
// node.
func (t *tree) drop(ref uint32) {
	t.bytes -= t.nodes.nodeBytes(ref)
	t.log.drop(t.nodes, ref)
}

// dropSubtree removes a node and all of its descendants from the tree.
func (t *tree) dropSubtree(ref uint32) {
	t.bytes -= t.nodes.subtreeBytes(ref)
	t.log.drop(t.nodes, ref)
}

// nodeBytes returns the size of a node's block. A very large node has its own mapping, whose size
// must be read from the chunk table under the heap's lock.
func (h *nodeHeap) nodeBytes(ref uint32) int64 {
	if capacity := h.node(ref).blockBytes(); capacity > 0 {
		return int64(capacity)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return int64(h.chunks[h.chunkOf(ref)].used)
}

// subtreeBytes returns the total size of a node and all of its descendants. It reads one cache line
// from each leaf.
func (h *nodeHeap) subtreeBytes(ref uint32) int64 {
	bytes := h.nodeBytes(ref)
	n := h.node(ref)
	if n.level() == 0 {
		return bytes
	}
	for i := range n.len() { // overlap the cache misses
		prefetch.Line(h.node(n.child(i)).p)
	}
	for i := range n.len() {
		bytes += h.subtreeBytes(n.child(i))
	}
	return bytes
}

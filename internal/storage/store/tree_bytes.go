package store

import "github.com/prakashpandey/vegadb/internal/base/prefetch"

// A tree counts the bytes of all nodes that it reaches, also of those that it shares with a copy or
// a view. The tree would need them if it were loaded from a snapshot: see Memory.Data.

// newNode returns a new node of the tree; see nodeHeap.newNode.
func (t *tree) newNode(size int) (uint32, node) {
	ref, n := t.log.newNode(t.nodes, size)
	t.bytes += t.nodes.nodeBytes(ref)
	return ref, n
}

// free frees a node of the tree that has no other references. Its children stay in the tree.
func (t *tree) free(ref uint32) {
	t.bytes -= t.nodes.nodeBytes(ref)
	t.log.free(t.nodes, ref)
}

// drop removes the tree's reference to a node. Its children stay in the tree, below a copy.
func (t *tree) drop(ref uint32) {
	t.bytes -= t.nodes.nodeBytes(ref)
	t.log.drop(t.nodes, ref)
}

// dropSubtree removes a node and all nodes below it from the tree.
func (t *tree) dropSubtree(ref uint32) {
	t.bytes -= t.nodes.subtreeBytes(ref)
	t.log.drop(t.nodes, ref)
}

// nodeBytes returns the size of a node's block.
func (h *nodeHeap) nodeBytes(ref uint32) int64 {
	if capacity := h.node(ref).blockBytes(); capacity > 0 {
		return int64(capacity)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return int64(h.chunks[h.chunkOf(ref)].used)
}

// subtreeBytes returns the size of a node and of all nodes below it. It reads one cache line of each
// leaf.
func (h *nodeHeap) subtreeBytes(ref uint32) int64 {
	bytes := h.nodeBytes(ref)
	n := h.node(ref)
	if n.level() == 0 {
		return bytes
	}
	for i := range n.len() { // so that the cache misses overlap
		prefetch.Line(h.node(n.child(i)).p)
	}
	for i := range n.len() {
		bytes += h.subtreeBytes(n.child(i))
	}
	return bytes
}

package store

// This file implements the part of Undo that covers the B+tree nodes of large collections. It is a
// physical log: the bytes of a node are copied into the log before the node is first modified, and
// no node is freed until Undo.Keep commits the changes. Undo.Restore rolls them back instead.
//
// It would be simpler to hold a reference to the old roots, as a view does. However, each write
// would then have to copy the inner nodes on its path and update the reference counts of all their
// children twice. That accounted for 40% of the running time of a script with a single ZINCRBY.

// nodeLog wraps the nodeHeap methods that modify nodes or their reference counts, and records the
// changes so that they can be rolled back. The methods of a nil nodeLog simply call the heap.
type nodeLog struct {
	records []nodeRecord
	bytes   []byte
	// known is the set of nodes that were created or saved. It is built only once there are more
	// than maxLinearSearch records. Until then, a linear search is used.
	known map[nodeID]bool
}

// nodeID identifies a node in one of possibly several heaps.
type nodeID struct {
	nodes *nodeHeap
	ref   uint32
}

type nodeRecord struct {
	nodeID
	kind     nodeChange
	from, to int // for nodeSaved, the range in nodeLog.bytes
}

// nodeChange is the kind of a nodeRecord. It determines what Keep or Restore must do.
type nodeChange uint8

const (
	nodeSaved    nodeChange = iota // Restore copies the old bytes back
	nodeCreated                    // Restore frees the node
	nodeRetained                   // Restore drops the reference
	nodeDropped                    // Keep drops the reference
	nodeFreed                      // Keep frees the node
)

const (
	maxLinearSearch = 32
	// If a node is larger than maxSavedNode, or the log has grown past maxSavedBytes, the node is
	// copied within the table instead of into the log, so that the copy counts toward the memory
	// limit.
	maxSavedNode  = 8 << 10
	maxSavedBytes = 256 << 10
	// refsBytes is the size of the reference count at the start of a node, which is not saved.
	refsBytes = 4
)

// mayChange reports whether a node can be modified in place, and if so, saves it in the log first.
// If it returns false, the caller must copy the node. All of the node's ancestors must already be
// modifiable.
func (l *nodeLog) mayChange(nodes *nodeHeap, ref uint32) bool {
	return !nodes.shared(ref) && (l == nil || l.save(nodeID{nodes, ref}))
}

// save copies a node into the log, unless it was already saved or was created in this log. It
// returns false if the node or the log is too large.
func (l *nodeLog) save(id nodeID) bool {
	if l.contains(id) {
		return true
	}
	n := id.nodes.node(id.ref)
	size := n.blockBytes()
	// A size of 0 means that the node is large enough to have its own mapping.
	if size == 0 || size > maxSavedNode || len(l.bytes) > maxSavedBytes {
		return false
	}
	from := len(l.bytes)
	l.bytes = append(l.bytes, n.at(refsBytes, size-refsBytes)...)
	l.add(nodeRecord{nodeID: id, kind: nodeSaved, from: from, to: len(l.bytes)})
	return true
}

// contains reports whether a node was created or saved in this log. No node is freed until Keep, so
// a nodeID is never reused for a different node.
func (l *nodeLog) contains(id nodeID) bool {
	if l.known != nil {
		return l.known[id]
	}
	for i := range l.records {
		// The kinds up to nodeCreated are nodeSaved and nodeCreated.
		if r := &l.records[i]; r.nodeID == id && r.kind <= nodeCreated {
			return true
		}
	}
	return false
}

func (l *nodeLog) add(r nodeRecord) {
	l.records = append(l.records, r)
	// Normally only the new record has to be added to known. When the map is first built, all of
	// them do.
	unindexed := l.records[len(l.records)-1:]
	switch {
	case len(l.records) <= maxLinearSearch:
		return
	case l.known == nil:
		l.known = map[nodeID]bool{}
		unindexed = l.records
	}
	for i := range unindexed {
		if unindexed[i].kind <= nodeCreated {
			l.known[unindexed[i].nodeID] = true
		}
	}
}

// record logs a change to a node. It returns false if l is nil, in which case the caller must not
// defer the change.
func (l *nodeLog) record(nodes *nodeHeap, ref uint32, kind nodeChange) bool {
	if l != nil {
		l.add(nodeRecord{nodeID: nodeID{nodes, ref}, kind: kind})
	}
	return l != nil
}

func (l *nodeLog) newNode(nodes *nodeHeap, size int) (uint32, node) {
	ref, n := nodes.newNode(size)
	l.record(nodes, ref, nodeCreated)
	return ref, n
}

func (l *nodeLog) retain(nodes *nodeHeap, ref uint32) {
	nodes.retain(ref)
	l.record(nodes, ref, nodeRetained)
}

func (l *nodeLog) drop(nodes *nodeHeap, ref uint32) {
	if !l.record(nodes, ref, nodeDropped) {
		nodes.drop(ref)
	}
}

func (l *nodeLog) free(nodes *nodeHeap, ref uint32) {
	if !l.record(nodes, ref, nodeFreed) {
		nodes.free(ref)
	}
}

// retainRoots adds a reference to each of a collection's trees. dropRoots removes those references.
func (l *nodeLog) retainRoots(nodes *nodeHeap, r *roots) {
	r.each(func(ref uint32) { l.retain(nodes, ref) })
}

func (l *nodeLog) dropRoots(nodes *nodeHeap, r *roots) {
	r.each(func(ref uint32) { l.drop(nodes, ref) })
}

// keep commits the changes by performing the deferred drops and frees, and empties the log.
func (l *nodeLog) keep() {
	for i := range l.records {
		switch r := &l.records[i]; r.kind {
		case nodeDropped:
			r.nodes.drop(r.ref)
		case nodeFreed:
			r.nodes.free(r.ref)
		}
	}
	l.reset()
}

// restore rolls back the changes and empties the log.
func (l *nodeLog) restore() {
	for i := len(l.records) - 1; i >= 0; i-- {
		switch r := &l.records[i]; r.kind {
		case nodeSaved:
			copy(r.nodes.node(r.ref).at(refsBytes, r.to-r.from), l.bytes[r.from:r.to])
		case nodeCreated:
			r.nodes.free(r.ref)
		case nodeRetained:
			r.nodes.drop(r.ref)
		}
	}
	l.reset()
}

func (l *nodeLog) reset() {
	const keepRecords = 1 << 10
	clear(l.records)
	l.records = l.records[:0]
	l.bytes = l.bytes[:0]
	l.known = nil
	if cap(l.bytes) > maxRetainedUndoBytes || cap(l.records) > keepRecords {
		*l = nodeLog{}
	}
}

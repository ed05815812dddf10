package store

// The part of an Undo for the nodes of trees. It is a physical log: a node is copied into the log
// before it first changes, and no node is freed before Keep.
//
// A reference to the old roots would be simpler, as for a view. But then each write copies the inner
// nodes of its path, and changes the reference counts of all their children twice. That took 40 % of a
// script with one ZINCRBY.

// nodeLog has the methods of nodeHeap that change nodes or their references. If it is nil, they only
// call the heap.
type nodeLog struct {
	records []nodeRecord
	bytes   []byte
	// known has the nodes that are new or saved, once there are more than fewNodes records.
	known map[nodeName]bool
}

type nodeName struct {
	nodes *nodeHeap
	ref   uint32
}

type nodeRecord struct {
	nodeName
	kind     nodeChange
	from, to int // in bytes, for nodeSaved
}

type nodeChange uint8

const (
	nodeSaved    nodeChange = iota // Restore copies the old bytes back
	nodeCreated                    // Restore frees it
	nodeRetained                   // Restore drops the reference
	nodeDropped                    // Keep drops the reference
	nodeFreed                      // Keep frees it
)

const (
	fewNodes = 32
	// Nodes are copied in the table instead of the log if they are larger than maxSavedNode, or if the
	// log has maxSavedBytes. So their memory counts for the limit.
	maxSavedNode  = 8 << 10
	maxSavedBytes = 256 << 10
	// refsBytes is the start of a node that is not saved: the number of its references.
	refsBytes = 4
)

// mayChange reports whether a node can be changed in place, which it prepares. Otherwise the caller
// must copy the node. All nodes above it may change.
func (l *nodeLog) mayChange(nodes *nodeHeap, ref uint32) bool {
	return !nodes.shared(ref) && (l == nil || l.save(nodeName{nodes, ref}))
}

func (l *nodeLog) save(name nodeName) bool {
	if l.knows(name) {
		return true
	}
	n := name.nodes.node(name.ref)
	size := n.blockBytes()
	if size == 0 || size > maxSavedNode || len(l.bytes) > maxSavedBytes {
		return false
	}
	from := len(l.bytes)
	l.bytes = append(l.bytes, n.at(refsBytes, size-refsBytes)...)
	l.add(nodeRecord{nodeName: name, kind: nodeSaved, from: from, to: len(l.bytes)})
	return true
}

// knows reports whether a node is new or saved. Until Keep no node is freed, so a name is never reused.
func (l *nodeLog) knows(name nodeName) bool {
	if l.known != nil {
		return l.known[name]
	}
	for i := range l.records {
		if r := &l.records[i]; r.nodeName == name && r.kind <= nodeCreated {
			return true
		}
	}
	return false
}

func (l *nodeLog) add(r nodeRecord) {
	l.records = append(l.records, r)
	unknown := l.records[len(l.records)-1:]
	switch {
	case len(l.records) <= fewNodes:
		return
	case l.known == nil:
		l.known = map[nodeName]bool{}
		unknown = l.records
	}
	for i := range unknown {
		if unknown[i].kind <= nodeCreated {
			l.known[unknown[i].nodeName] = true
		}
	}
}

// note records a change of a node. It returns false if there is no log.
func (l *nodeLog) note(nodes *nodeHeap, ref uint32, kind nodeChange) bool {
	if l != nil {
		l.add(nodeRecord{nodeName: nodeName{nodes, ref}, kind: kind})
	}
	return l != nil
}

func (l *nodeLog) newNode(nodes *nodeHeap, size int) (uint32, node) {
	ref, n := nodes.newNode(size)
	l.note(nodes, ref, nodeCreated)
	return ref, n
}

func (l *nodeLog) retain(nodes *nodeHeap, ref uint32) {
	nodes.retain(ref)
	l.note(nodes, ref, nodeRetained)
}

func (l *nodeLog) drop(nodes *nodeHeap, ref uint32) {
	if !l.note(nodes, ref, nodeDropped) {
		nodes.drop(ref)
	}
}

func (l *nodeLog) free(nodes *nodeHeap, ref uint32) {
	if !l.note(nodes, ref, nodeFreed) {
		nodes.free(ref)
	}
}

// retainRoots adds a reference to the trees of a collection, and dropRoots removes one.
func (l *nodeLog) retainRoots(nodes *nodeHeap, r *roots) {
	r.each(func(ref uint32) { l.retain(nodes, ref) })
}

func (l *nodeLog) dropRoots(nodes *nodeHeap, r *roots) {
	r.each(func(ref uint32) { l.drop(nodes, ref) })
}

// keep makes the changes final, and empties the log.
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

// restore takes the changes back, and empties the log.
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
	if cap(l.bytes) > keepUndoBytes || cap(l.records) > keepRecords {
		*l = nodeLog{}
	}
}

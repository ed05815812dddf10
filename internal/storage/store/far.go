package store

// A large collection is stored as trees, whose nodes are allocated from a table's node heap. A
// table can also hold collections whose nodes are in another table's node heap, which we call a far
// heap. This makes copying an entry between tables a constant-time operation, regardless of its
// size. Either table can then modify its collection: a writer copies the shared nodes that it
// changes, just as it does while a view is open.
//
// Each shard (the contents of one lock stripe) counts its references to far heaps, so that a heap
// stays mapped for as long as it is needed, even if its own table is cleared or closed.

// farHeap is a shard's reference to another table's node heap.
type farHeap struct {
	nodes *nodeHeap
	// uses counts the entries with nodes in this heap, including entries that were saved for views.
	uses int
}

// nodesOf returns the node heap that contains the collection with roots r.
func (s *shard) nodesOf(r *roots) *nodeHeap {
	if r.far == 0 {
		return s.nodes
	}
	return s.far[r.far-1].nodes
}

// useFar registers an entry whose nodes are in the given heap, and returns the value to store in
// the entry's roots.far: zero for the shard's own node heap, and otherwise an index into s.far plus
// one.
func (s *shard) useFar(nodes *nodeHeap) uint16 {
	if nodes == s.nodes {
		return 0
	}
	// Look for an existing reference to the heap, and remember a vacant slot in case there is none.
	free := len(s.far)
	for i := range s.far {
		switch s.far[i].nodes {
		case nodes:
			s.far[i].uses++
			return uint16(i + 1)
		case nil:
			free = i
		}
	}
	if free == len(s.far) {
		s.far = append(s.far, farHeap{})
	}
	nodes.lend()
	s.far[free] = farHeap{nodes, 1}
	return uint16(free + 1)
}

// releaseFar undoes useFar for one entry. It releases the far heap once no entry in the shard uses
// it.
func (s *shard) releaseFar(far uint16) {
	if far == 0 {
		return
	}
	f := &s.far[far-1]
	f.uses--
	if f.uses == 0 {
		f.nodes.endLoan()
		*f = farHeap{}
	}
}

// retiredShard is a shard that is no longer in use, but whose trees are in node heaps that outlive
// it. Those trees cannot be freed by unmapping the heap, so Sweep drops them one at a time.
// Deferring this work keeps Clear fast.
type retiredShard struct {
	*shard
	cell uint64 // position in the hash space up to which trees have been dropped
}

// retire queues r for emptyRetired.
func (t *Table) retire(r retiredShard) {
	t.retiredMu.Lock()
	defer t.retiredMu.Unlock()
	t.retired = append(t.retired, r)
}

// nextRetired dequeues a retired shard. It returns the zero value if there is none.
func (t *Table) nextRetired() retiredShard {
	t.retiredMu.Lock()
	defer t.retiredMu.Unlock()
	return pop(&t.retired)
}

// emptyRetired drops a bounded number of trees from retired shards. It reports whether more work
// may remain.
func (t *Table) emptyRetired() bool {
	for budget := sweepNodes; budget > 0; {
		r := t.nextRetired()
		if r.shard == nil {
			return false
		}
		if r.empty(&budget) {
			t.queueForUnmap(&r.heap)
			r.nodes.removeUser()
		} else {
			t.retire(r)
		}
	}
	return true
}

// empty drops the trees in the next part of the shard, visiting about *budget segments and entries
// and deducting them from the budget. It reports whether all trees have been dropped.
func (r *retiredShard) empty(budget *int) (done bool) {
	// Treat the shard as stripe 0, because r.cell starts at 0.
	_, end := r.stripeRange(0)
	for ; r.cell < end && *budget > 0; *budget-- {
		g, at, ok := r.segmentAt(r.cell)
		r.cell = at.end()
		if ok && g.header().trees != 0 {
			*budget -= int(g.header().count)
			r.eachRef(g, func(ref uint32) bool {
				r.dropTrees(ref)
				return true
			})
		}
	}
	return r.cell >= end
}

package store

// A table can have large collections whose nodes lie in the node heaps of other tables. So a copy
// of an entry of another table takes the same short time, however large it is. Both tables can
// change their collection: each copies the nodes that it changes, as beside a view.

// farHeap is a node heap of another table.
type farHeap struct {
	nodes *nodeHeap
	uses  int // entries with nodes there, also those that views have saved
}

// nodesOf returns the node heap of a collection.
func (s *shard) nodesOf(r *roots) *nodeHeap {
	if r.far == 0 {
		return s.nodes
	}
	return s.far[r.far-1].nodes
}

// useFar adds an entry with nodes in a heap. It returns the value of roots.far for it.
func (s *shard) useFar(nodes *nodeHeap) uint16 {
	if nodes == s.nodes {
		return 0
	}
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

// leaveFar removes an entry with nodes in another heap.
func (s *shard) leaveFar(far uint16) {
	if far == 0 {
		return
	}
	f := &s.far[far-1]
	f.uses--
	if f.uses == 0 {
		f.nodes.takeBack()
		*f = farHeap{}
	}
}

// retired is a shard without users, whose trees lie in node heaps that stay. Sweep gives up these
// trees one by one, so that Clear need not.
type retired struct {
	*shard
	cell uint64 // the trees before it are given up
}

func (t *Table) retire(r retired) {
	t.retiredMu.Lock()
	defer t.retiredMu.Unlock()
	t.retired = append(t.retired, r)
}

func (t *Table) nextRetired() retired {
	t.retiredMu.Lock()
	defer t.retiredMu.Unlock()
	return pop(&t.retired)
}

// emptyRetired gives up some trees of retired shards. It reports whether there may be more.
func (t *Table) emptyRetired() bool {
	for budget := sweepNodes; budget > 0; {
		r := t.nextRetired()
		if r.shard == nil {
			return false
		}
		if r.empty(&budget) {
			t.queueForUnmap(&r.heap)
			r.nodes.leave()
		} else {
			t.retire(r)
		}
	}
	return true
}

// empty looks at about budget segments and entries, and reports whether no tree is left.
func (r *retired) empty(budget *int) (done bool) {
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

package store

// A table's compaction debt is the free memory that it holds, less the part that the last pass of compaction was
// unable to return: the last span of each class, for example. So a table that does not change has no debt.
const (
	debtShare = 16 // a pass starts when the debt exceeds 1/16 of the bytes in use
	// A growing table is likely to use its free memory again, so it may keep more.
	growingDebtShare = 4
	minDebt          = 256 << 10 // bytes
)

// freeBytes is memory that is not in use, but may be resident.
type freeBytes struct {
	inSpans int64
	inPages int64 // outside spans
}

func (f freeBytes) total() int64 { return f.inSpans + f.inPages }

// debt decides when CompactStep runs a pass.
type debt struct {
	running bool
	pass    compaction
	goal    int64     // the value of Table.trimmed if the pass returns all that was free at its start
	stuck   freeBytes // what the last pass has left
	used    int64     // bytes, at the last call of due
}

// CompactStep does about a millisecond of work at most, if the table has garbage or enough compaction debt. It reports
// whether there is more to do. The caller sets the pace; without debt, a call only adds up the stripes' counters.
func (t *Table) CompactStep() (more bool) {
	t.sweepMu.Lock()
	defer t.sweepMu.Unlock()
	d := &t.sweep.debt
	if t.freeSomeGarbage() {
		return true
	}
	if !d.running {
		used, free := t.occupancy()
		d.running = d.due(used, free)
		d.goal = t.trimmed.Load() + free.total()
		return d.running
	}
	d.running = d.pass.step(t)
	if !d.running {
		// What is free now is not all stuck: keys may have been deleted during the pass.
		missed := max(d.goal-t.trimmed.Load(), 0)
		_, free := t.occupancy()
		d.stuck = freeBytes{min(missed, free.inSpans), min(missed, free.inPages)}
	}
	return d.running
}

// due reports whether a pass is worthwhile.
func (d *debt) due(used int64, free freeBytes) bool {
	allowed := used / debtShare
	if used > d.used {
		allowed = used / growingDebtShare
	}
	d.used = used
	d.stuck.inSpans = min(d.stuck.inSpans, free.inSpans)
	d.stuck.inPages = min(d.stuck.inPages, free.inPages)
	return free.total()-d.stuck.total() > max(allowed, minDebt)
}

// occupancy adds up the table's heaps.
func (t *Table) occupancy() (used int64, free freeBytes) {
	add := func(h *heap) {
		unfilled := h.spanned - h.filled
		used += h.inRuns - unfilled
		free.inSpans += unfilled
		free.inPages += h.dirty
	}
	t.eachShard(func(d *shard) {
		add(&d.heap)
		// The owners of other node heaps cannot move this table's trees. Most stripes use the same heaps.
		free.inSpans += d.leavingFarBytes() / int64(len(t.stripes))
	})
	t.useNodes(func(h *nodeHeap) {
		h.mu.Lock()
		defer h.mu.Unlock()
		add(&h.heap)
	})
	return used, free
}

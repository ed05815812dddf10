package store

// This file decides when to compact a table. The table allocates entries from spans, which are runs
// of pages divided into blocks of one size. Deletions leave free blocks scattered over the spans. A
// compaction pass moves the remaining entries into fewer spans and returns the emptied pages to the
// operating system.
//
// Some free memory can never be released, such as the free blocks in the last span of each size. A
// table's compaction debt is therefore its free memory minus the amount that the previous pass was
// unable to release. By this definition, a table that is not being modified has no debt, and is not
// compacted over and over.
//
// CompactStep starts a pass when the debt exceeds both minDebt and a fraction of the bytes in use.
// For example, if a table uses 160 MiB and the last pass left 2 MiB free, the next pass starts once
// more than 2 + 160/16 = 12 MiB is free.
const (
	debtShare = 16 // a pass starts when the debt exceeds 1/16 of the bytes in use
	// growingDebtShare replaces debtShare while the table is growing. A growing table is likely to
	// reuse its free memory, so it may accumulate more debt.
	growingDebtShare = 4
	minDebt          = 256 << 10 // in bytes
)

// freeBytes is an amount of memory that is unused but may still be resident.
type freeBytes struct {
	inSpans int64
	inPages int64 // free pages outside any span
}

func (f freeBytes) total() int64 { return f.inSpans + f.inPages }

// debt holds the state that CompactStep uses to decide when to run a pass.
type debt struct {
	running bool
	pass    compaction
	goal    int64     // value of Table.trimmed if the pass were to release all free memory
	stuck   freeBytes // free memory that the last pass could not release
	used    int64     // bytes in use at the last call to due
}

// CompactStep performs up to about a millisecond of work if the table has garbage (deleted data
// that has not been freed yet) or enough compaction debt, and reports whether more work remains.
// The caller controls how often it runs. When there is no debt, a call only sums the stripes'
// counters.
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
		// trimmed is the running total of bytes returned to the operating system.
		d.goal = t.trimmed.Load() + free.total()
		return d.running
	}
	d.running = d.pass.step(t)
	if !d.running {
		// Count as stuck only the memory that the pass failed to release. More may be free now,
		// because keys may have been deleted during the pass.
		missed := max(d.goal-t.trimmed.Load(), 0)
		_, free := t.occupancy()
		d.stuck = freeBytes{min(missed, free.inSpans), min(missed, free.inPages)}
	}
	return d.running
}

// due reports whether the debt is large enough to justify a pass. It also records used, in order to
// detect growth, and lowers d.stuck if some of that memory has been reused.
func (d *debt) due(used int64, free freeBytes) bool {
	threshold := used / debtShare
	if used > d.used {
		threshold = used / growingDebtShare
	}
	d.used = used
	d.stuck.inSpans = min(d.stuck.inSpans, free.inSpans)
	d.stuck.inPages = min(d.stuck.inPages, free.inPages)
	return free.total()-d.stuck.total() > max(threshold, minDebt)
}

// occupancy returns the used and free memory, summed over all of the table's allocators. Each lock
// stripe has a heap for its entries, and one shared node heap holds the B+tree nodes of large
// collections.
func (t *Table) occupancy() (used int64, free freeBytes) {
	add := func(h *heap) {
		unfilled := h.spanned - h.filled
		used += h.inRuns - unfilled
		free.inSpans += unfilled
		free.inPages += h.dirty
	}
	t.eachShard(func(d *shard) {
		add(&d.heap)
		// A collection that was copied from another table keeps its nodes in that table's node heap
		// (see far.go). Count the spans that are being emptied there, because only this table can
		// move its own nodes out of them. Most stripes refer to the same heaps, so divide to avoid
		// counting them repeatedly.
		free.inSpans += d.leavingFarBytes() / int64(len(t.stripes))
	})
	t.useNodes(func(h *nodeHeap) {
		h.mu.Lock()
		defer h.mu.Unlock()
		add(&h.heap)
	})
	return used, free
}

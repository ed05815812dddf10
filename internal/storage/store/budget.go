package store

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
)

// This file connects Memory, which accounts for the tables, to the memory budget of the whole
// process (footprint.Budget). When the budget runs low, Memory can react in two ways. It can lower
// the data limit, so that keys are evicted or writes are rejected. It can also tell the readers of
// views to hurry, spill to disk or give up, because an open view (a point-in-time image of a table)
// retains the old contents of every entry that is overwritten before the view has returned it.
//
// Memory tracks three sizes. Data is what the current keys need, Used also includes what views and
// deleted values still occupy, and Resident also includes free space that has not been returned to
// the operating system.
//
// The thresholds in this file are fractions of the budget's headroom, which is the amount of memory
// that the data must leave free. The budget's level is normally Ample. It is Low when less than
// half of the headroom is free, Short below a quarter, and Exhausted once the budget has been
// exceeded.

// Within attaches m to the process's memory budget and returns m. It must be called before any
// table uses m.
func (m *Memory) Within(budget *footprint.Budget) *Memory {
	m.budget = budget
	m.SetLimit(m.configuredLimit.Load())
	return m
}

// Budget returns the budget that was passed to Within, or nil if there is none.
func (m *Memory) Budget() *footprint.Budget { return m.budget }

// HighestLimit returns the data limit that applies when the budget is not short of memory.
func (m *Memory) HighestLimit() int64 { return m.budget.CapDataLimit(m.configuredLimit.Load()) }

// StretchedLimit is like Limit, but includes the memory by which the budget is stretched for data
// that the node accepted earlier (see footprint.Budget.Stretch).
func (m *Memory) StretchedLimit() int64 {
	limit := m.Limit() + m.budget.Stretched()
	return min(limit, cmp.Or(m.configuredLimit.Load(), limit))
}

// LimitedByBudget reports whether the current limit is imposed by the budget rather than by
// SetLimit.
func (m *Memory) LimitedByBudget() bool { return m.Limit() != m.configuredLimit.Load() }

// affordableLimit returns the data size at which the budget would have a small amount of memory to
// spare.
//
// It treats open views as if they were closed, because evicting keys would only move them into the
// views. The result is never below footprint.Budget.MinData, no matter what else is using memory.
func (m *Memory) affordableLimit() int64 {
	// Used includes the memory that views retain, which data could use once they are closed. Data
	// can be the larger of the two, because it counts shared memory once per key.
	affordable := max(m.Used(), m.Data()) + m.budget.Available() - m.budget.Headroom()/8
	return min(max(affordable, m.budget.MinData()), m.HighestLimit())
}

// LowerLimit reduces the data limit to the size that the budget can afford. It is a last resort,
// for when compaction and waiting have not freed enough memory.
func (m *Memory) LowerLimit() {
	m.limitMu.Lock()
	defer m.limitMu.Unlock()
	m.limit.Store(m.affordableLimit())
}

// RestoreLimit raises the limit again after LowerLimit, as far as the budget allows.
func (m *Memory) RestoreLimit() {
	m.limitMu.Lock()
	defer m.limitMu.Unlock()
	m.limit.Store(max(m.Limit(), m.affordableLimit()))
}

// ViewLevel returns the memory pressure that the readers of views should react to. If views and
// deleted values account for a significant part of the budget, this is the budget's level.
// Otherwise it is Ample, because finishing or closing a view would not help.
func (m *Memory) ViewLevel() footprint.Level {
	// Used minus Data is the memory in use that belongs to no current key.
	if m == nil || max(m.Used()-m.Data(), m.saved.Load()) < m.budget.Headroom()/8 {
		return footprint.Ample
	}
	if m.viewsLag() {
		return max(m.budget.Level(), footprint.Short)
	}
	return m.budget.Level()
}

// CancelsViews reports whether views have exhausted the budget, so that their readers are about to
// close them. Until they do, even deletions should wait, because a deletion would copy more nodes
// of large collections without freeing anything.
func (m *Memory) CancelsViews() bool {
	return m.cancellableViews.Load() > 0 && m.ViewLevel() == footprint.Exhausted
}

// addSaved records a change of n bytes in the size of the entries that are queued for views.
func (m *Memory) addSaved(n int64) {
	m.add(n)
	m.addResident(n)
	m.saved.Add(n)
}

// viewsShouldSpill reports whether the entries queued for views have reached the size that the
// budget allows. It becomes true before viewsLag does, so writes have to wait only for views that
// cannot spill to disk.
func (m *Memory) viewsShouldSpill() bool {
	headroom := m.budget.Headroom()
	return m.budget.Available() < headroom && m.saved.Load() > headroom/10
}

// viewsLag reports whether writes should wait for the readers of views to catch up, even though the
// budget is not short yet. The early warning is needed because a write saves not just its own entry
// for the views, but all entries that hash to the same bucket. In-flight writes can therefore use
// many times their own size.
func (m *Memory) viewsLag() bool {
	saved := m.saved.Load()
	return saved > 0 && saved > m.budget.Headroom()/4 && m.budget.Available() < m.budget.Headroom()/2
}

// free returns the amount of table memory that is resident but unused.
func (m *Memory) free() int64 { return m.Resident() - (m.Used() - m.IndexBytes()) }

// wastesBudget reports whether the budget is tight, and enough memory has been freed since the last
// compaction to make another one worthwhile.
func (m *Memory) wastesBudget() bool {
	level := m.budget.Level()
	if level == footprint.Ample {
		return false
	}
	worthwhile := m.budget.Headroom() / 8
	if level >= footprint.Short {
		worthwhile /= 8
	}
	// stuck is the free memory that the previous compaction could not release.
	return m.free()-m.stuck.Load() > worthwhile
}

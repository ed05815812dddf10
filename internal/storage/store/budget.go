package store

import (
	"github.com/prakashpandey/vegadb/internal/base/footprint"
)

// Within makes m a part of the budget of the process, and returns m. Call it before m has tables.
func (m *Memory) Within(budget *footprint.Budget) *Memory {
	m.budget = budget
	m.SetLimit(m.setting.Load())
	return m
}

// Budget returns the argument of Within, or nil.
func (m *Memory) Budget() *footprint.Budget { return m.budget }

// HighestLimit returns the limit while the budget is not short.
func (m *Memory) HighestLimit() int64 { return m.budget.CapDataLimit(m.setting.Load()) }

// LimitedByBudget reports whether the budget, rather than the argument of SetLimit, decides the limit.
func (m *Memory) LimitedByBudget() bool { return m.Limit() != m.setting.Load() }

// affordableLimit returns the size of the data at which the budget would have a little room.
//
// Views count as if they were closed, because evicting keys would only move them into the views. Whatever else
// takes the memory, the data may keep footprint.Budget.MinData.
func (m *Memory) affordableLimit() int64 {
	affordable := max(m.Used(), m.Data()) + m.budget.Room() - m.budget.Headroom()/8
	return min(max(affordable, m.budget.MinData()), m.HighestLimit())
}

// LowerLimit sets the limit to what the budget can afford. It is the last resort, after compaction and waiting.
func (m *Memory) LowerLimit() {
	m.limiting.Lock()
	defer m.limiting.Unlock()
	m.limit.Store(m.affordableLimit())
}

// RestoreLimit undoes LowerLimit as far as the budget can afford.
func (m *Memory) RestoreLimit() {
	m.limiting.Lock()
	defer m.limiting.Unlock()
	m.limit.Store(max(m.Limit(), m.affordableLimit()))
}

// ViewLevel returns the level of the budget if views and deleted values take a good part of it. Otherwise it returns
// Ample, because finishing or closing a view would not help.
func (m *Memory) ViewLevel() footprint.Level {
	if m == nil || max(m.Used()-m.Data(), m.saved.Load()) < m.budget.Headroom()/8 {
		return footprint.Ample
	}
	if m.viewsLag() {
		return max(m.budget.Level(), footprint.Short)
	}
	return m.budget.Level()
}

// CancelsViews reports whether views have exhausted the budget, and their readers are about to close them. Until then,
// even deletions should wait: they would copy more nodes of large collections, and free nothing.
func (m *Memory) CancelsViews() bool {
	return m.cancellableViews.Load() > 0 && m.ViewLevel() == footprint.Exhausted
}

// addSaved records a change of the views' queues.
func (m *Memory) addSaved(n int64) {
	m.add(n)
	m.addResident(n)
	m.saved.Add(n)
}

// viewsShouldSpill reports whether the views' queues have grown as far as the budget allows. It becomes true before
// viewsLag, so writes wait only for views that cannot spill.
func (m *Memory) viewsShouldSpill() bool {
	headroom := m.budget.Headroom()
	return m.budget.Room() < headroom && m.saved.Load() > headroom/10
}

// viewsLag reports whether writes should wait for the readers of views before the budget is short. A write saves
// a whole range of entries, so the writes in flight can need many times their size.
func (m *Memory) viewsLag() bool {
	saved := m.saved.Load()
	return saved > 0 && saved > m.budget.Headroom()/4 && m.budget.Room() < m.budget.Headroom()/2
}

// free returns the resident bytes of the tables that are not in use.
func (m *Memory) free() int64 { return m.Resident() - (m.Used() - m.IndexBytes()) }

// wastesBudget reports whether the budget needs the memory that has become free since the last compaction.
func (m *Memory) wastesBudget() bool {
	level := m.budget.Level()
	if level == footprint.Ample {
		return false
	}
	worthwhile := m.budget.Headroom() / 8
	if level >= footprint.Short {
		worthwhile /= 8
	}
	return m.free()-m.stuck.Load() > worthwhile
}

package partition

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// replayMaintenance frees memory while the log is replayed at startup, when neither the sweeper
// (which deletes expired keys) nor Limiter.Maintain is running. Without it, a starting node would
// retain every key that has expired and every collection that has been deleted since the last
// snapshot.
type replayMaintenance struct {
	mu sync.Mutex // acquired before any partition's lock
	// dueAt is the value of store.Memory.Taken, which grows as the tables allocate memory, at which
	// maintenance runs next.
	dueAt atomic.Int64
}

// runIfDue sweeps and compacts all partitions each time the tables have grown by 1/32. The other
// replay goroutines block here until it has finished, so they cannot allocate memory faster than it
// is freed.
func (u *replayMaintenance) runIfDue(s *Set) {
	const growthShare, minGrowth = 32, 2 << 20
	if s.Memory.Taken() <= u.dueAt.Load() {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if s.Memory.Taken() <= u.dueAt.Load() {
		return
	}
	// Remove expired keys first, and then compact the tables to release their memory.
	var tables []*store.Table
	// Use s.all rather than Present, which does not yet include the partitions that replayed splits
	// have created.
	for _, p := range s.all {
		if p.sweepReplayed() {
			tables = append(tables, p.Table)
		}
	}
	s.Memory.Maintain(tables)
	for _, table := range tables {
		for table.CompactStep() {
		}
	}
	u.dueAt.Store(s.Memory.Taken() + max(s.Memory.Used()/growthShare, minGrowth))
}

// CompactReplayed frees all memory that recovery no longer needs, however small the amount.
func (s *Set) CompactReplayed() {
	for _, p := range s.all {
		if p.sweepReplayed() {
			p.Table.Compact()
		}
	}
}

// DiscardReplayed empties all tables during recovery. The node must not serve requests afterward.
// Replay may continue, but its results are incorrect, so they are no longer recorded in the change
// log.
func (s *Set) DiscardReplayed() {
	s.discarded.Store(true)
	for _, p := range s.all {
		p.mu.Lock()
		if p.IsOpen() {
			for _, f := range p.Recovered.Forks {
				f.View.Close()
				f.Restored = true
			}
			p.Table.Clear()
		}
		p.mu.Unlock()
	}
	s.CompactReplayed()
}

// sweepReplayed removes the keys that the sweeper would be allowed to remove at this point in the
// log. Expiry is judged by the log time, the timestamp of the last replayed entry, because a key
// that has expired by the wall clock may still have been live when later entries were written. Keys
// that a client is watching for changes are retained. sweepReplayed reports whether the partition
// is open, that is, has a table of its own.
func (p *Partition) sweepReplayed() (open bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.IsOpen() {
		return false
	}
	logTime := p.group.State().Timestamp
	// Sweep the whole table, with no bound on versions or on the amount of work.
	limit := store.SweepLimit{Version: math.MaxUint64, Time: logTime, Keep: p.group.Watched()}
	p.Splits.Sweep(p.Table, p.group.Moved(), limit, logTime, math.MaxInt)
	return true
}

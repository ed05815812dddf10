package partition

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// replayUpkeep frees memory during recovery, when neither the sweeper nor Limiter.Maintain runs. Without it, a start
// would hold every key that has expired and every collection that was deleted since the last snapshot.
type replayUpkeep struct {
	mu    sync.Mutex   // taken before the locks of partitions
	dueAt atomic.Int64 // a value of store.Memory.Taken
}

// runIfDue frees the memory of all partitions whenever the tables have grown by 1/32. The other goroutines of the
// replay wait here meanwhile, so they cannot outrun it.
func (u *replayUpkeep) runIfDue(s *Set) {
	const growthShare, minGrowth = 32, 2 << 20
	if s.Memory.Taken() <= u.dueAt.Load() {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if s.Memory.Taken() <= u.dueAt.Load() {
		return
	}
	var tables []*store.Table
	for _, p := range s.all { // Present does not have the children of splits yet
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

// CompactReplayed frees all memory that recovery does not need, however little that is.
func (s *Set) CompactReplayed() {
	for _, p := range s.all {
		if p.sweepReplayed() {
			p.Table.Compact()
		}
	}
}

// DiscardReplayed empties all tables during recovery, after which the node must not start. The replay may continue,
// but its results are wrong, so the change log no longer records them.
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

// sweepReplayed removes the keys that the sweeper may remove at this point of the log: those that have expired by
// the log time, and are not watched. It reports whether the partition is open.
func (p *Partition) sweepReplayed() (open bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.IsOpen() {
		return false
	}
	logTime := p.group.State().Timestamp
	limit := store.SweepLimit{Version: math.MaxUint64, Time: logTime, Keep: p.group.Watched()}
	p.Splits.Sweep(p.Table, p.group.Moved(), limit, logTime, math.MaxInt)
	return true
}

package node

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/replica"
)

// WorkerStats describes the Raft groups of a node and the worker that runs them.
type WorkerStats struct {
	replica.Stats
	Turns        uint64        // turns of the worker
	Busy         time.Duration // working time, including waits for space in the log
	LongApplies  uint64        // times that entries took so long that another goroutine became the worker
	SkippedTicks uint64        // missed ticks, because the process or the disk stood still
}

// publishEvery is the maximum age of WorkerStats.
const publishEvery = 200 * time.Millisecond

// workerMeter counts the worker's turns and publishes its statistics. So a caller never waits for a worker
// that waits for the disk.
type workerMeter struct {
	stats     WorkerStats
	published time.Time
	latest    atomic.Pointer[WorkerStats]
}

// recordTurn counts a turn that started at began. On the worker.
func (m *workerMeter) recordTurn(began time.Time, w *worker) {
	now := time.Now()
	m.stats.Turns++
	m.stats.Busy += now.Sub(began)
	if now.Sub(m.published) < publishEvery {
		return
	}
	m.published = now
	s := m.stats
	s.Stats, s.SkippedTicks = w.host.Stats(), w.driver.SkippedTicks()
	m.latest.Store(&s)
}

// get returns the last published statistics.
func (m *workerMeter) get() WorkerStats {
	if s := m.latest.Load(); s != nil {
		return *s
	}
	return WorkerStats{}
}

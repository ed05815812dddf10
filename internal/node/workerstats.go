package node

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// publishEvery is the maximum age of the published statistics.
const publishEvery = 200 * time.Millisecond

// workerMeter counts the worker's turns and publishes its statistics. So a caller never waits for a worker
// that waits for the disk.
type workerMeter struct {
	turns       uint64
	busy        time.Duration // including waits for space in the log
	longApplies uint64        // times that entries took so long that another goroutine became the worker
	published   time.Time
	latest      atomic.Pointer[stats.Raft]
}

// recordTurn counts a turn that started at began. On the worker.
func (m *workerMeter) recordTurn(began time.Time, w *worker) {
	now := time.Now()
	m.turns++
	m.busy += now.Sub(began)
	if now.Sub(m.published) < publishEvery {
		return
	}
	m.published = now
	s := w.host.Stats()
	s.WorkerTurns, s.WorkerBusySeconds = m.turns, m.busy.Seconds()
	s.WorkerLongApplies, s.WorkerSkippedTicks = m.longApplies, w.driver.SkippedTicks()
	m.latest.Store(&s)
}

// get returns the last published statistics.
func (m *workerMeter) get() stats.Raft {
	if s := m.latest.Load(); s != nil {
		return *s
	}
	return stats.Raft{}
}

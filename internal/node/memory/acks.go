package memory

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
)

// maxAcks limits the sessions that are recorded between two calls of TakeAcks.
const maxAcks = 4096

// recentAcks holds the latest command.Session.Acked of the sessions that have written recently.
type recentAcks struct {
	wanted atomic.Bool
	mu     sync.Mutex
	byID   map[[16]byte]uint64 // guarded by mu
}

// record stores the acknowledgement of a write. It never waits for the lock, because a later write
// repeats the acknowledgement.
func (a *recentAcks) record(id command.Session) {
	if !a.wanted.Load() || !a.mu.TryLock() {
		return
	}
	defer a.mu.Unlock()
	if a.byID == nil {
		a.byID = map[[16]byte]uint64{}
	}
	if len(a.byID) < maxAcks {
		a.byID[id.ID] = max(a.byID[id.ID], id.Acked)
	}
}

// TakeAcks returns the acknowledgements of the writes since its last call, by the id of their session. They
// are recorded only while memory is scarce. The caller forwards them to the partitions that it leads.
//
// A write acknowledges the earlier replies of its session in all partitions, but it reaches only its own
// partition. So a client that pops jobs from 64 queues would leave a reply in each partition.
func (c *ClientBudget) TakeAcks() (byID map[[16]byte]uint64) {
	c.acks.wanted.Store(c.scarce())
	c.acks.mu.Lock()
	defer c.acks.mu.Unlock()
	byID = c.acks.byID
	c.acks.byID = nil
	return byID
}

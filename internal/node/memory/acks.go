package memory

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/command"
)

// maxAcks is the maximum number of sessions that are recorded between two calls to TakeAcks.
const maxAcks = 4096

// recentAcks collects the latest acknowledgement (command.Session.Acked) from each client session
// that has written recently. Replicas store the reply to each write in case the client retries it.
// An acknowledgement means that the client has received the replies up to that sequence number, so
// the replicas may discard them. See TakeAcks.
type recentAcks struct {
	// enabled is set while memory for stored replies is scarce. Writes are ignored otherwise.
	enabled atomic.Bool
	mu      sync.Mutex
	byID    map[[16]byte]uint64 // guarded by mu
}

// record stores the acknowledgement that a write carries. If the lock is contended, it skips the
// update rather than block, because the session's next write carries the acknowledgement again.
func (a *recentAcks) record(session command.Session) {
	if !a.enabled.Load() || !a.mu.TryLock() {
		return
	}
	defer a.mu.Unlock()
	a.recordLocked(session.ID, session.Acked)
}

func (a *recentAcks) recordLocked(session [16]byte, sequence uint64) {
	if a.byID == nil {
		a.byID = map[[16]byte]uint64{}
	}
	if len(a.byID) < maxAcks {
		a.byID[session] = max(a.byID[session], sequence)
	}
}

// Acknowledge records an acknowledgement that has arrived without a write. It is recorded even if
// memory is plentiful, because the client does not send it again.
func (c *ClientBudget) Acknowledge(session [16]byte, sequence uint64) {
	c.acks.mu.Lock()
	defer c.acks.mu.Unlock()
	c.acks.recordLocked(session, sequence)
}

// TakeAcks returns the acknowledgements that have been recorded since the previous call, keyed by
// session ID. The caller forwards them to the partitions that this node leads. The acknowledgements
// in writes are recorded only while memory for stored replies is scarce.
//
// Forwarding is needed because a write acknowledges its session's earlier replies in all
// partitions, but only its own partition sees it. For example, a client that pops jobs from 64
// queues would otherwise leave a stored reply behind in each of their partitions.
func (c *ClientBudget) TakeAcks() (byID map[[16]byte]uint64) {
	c.acks.enabled.Store(c.scarce())
	c.acks.mu.Lock()
	defer c.acks.mu.Unlock()
	byID = c.acks.byID
	c.acks.byID = nil
	return byID
}

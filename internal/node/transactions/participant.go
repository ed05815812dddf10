package transactions

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A partition's leader proposes the messages of the coordinator to its Raft group, and answers when they are applied.
// The functions that take an exchange.Answer do not call it if they return an error.

func (m *Manager) finishOrFence(p *partition.Partition, body []byte, answer exchange.Answer) error {
	message, err := txn.Decode(body)
	if err != nil {
		return err
	}
	return m.Partitions.Writer.Participate(p, message, nil, func(a txn.Answer, err error) {
		answer(a.Append(nil), WireError(err))
	})
}

// prepare proposes a PREPARE, unless an earlier copy is still on its way through the log. The coordinator repeats a
// request whose answer takes long, and logging each copy would slow down a large batch even more. All copies
// belong to one exchange.Call, so the vote on the first one answers them all.
func (m *Manager) prepare(p *partition.Partition, body []byte, answer exchange.Answer) error {
	head, encoded := coordinator.CutPrepareHead(body)
	if len(encoded) == 0 { // see announceIfLarge
		m.prepares.announce(p.Number, head, m.Partitions.Now())
		return nil
	}
	decoded, err := txn.Decode(encoded)
	message, ok := decoded.(*txn.Prepare)
	if err != nil || !ok {
		return exchange.ErrDamaged
	}
	vote := pendingVote{p.Number, message.ID}
	if !m.prepares.begin(vote) {
		return nil
	}
	err = m.admit(p, head, func(lock *partition.WriteLock) error {
		return m.Partitions.Writer.Participate(p, message, lock, func(a txn.Answer, err error) {
			m.prepares.end(vote)
			answer(a.Append(nil), WireError(err))
		})
	})
	if err != nil {
		m.prepares.end(vote)
	}
	return err
}

// admit calls propose if the clocks and the reservations allow a batch.
func (m *Manager) admit(
	p *partition.Partition, head coordinator.PrepareHead, propose func(*partition.WriteLock) error,
) error {
	if err := m.checkClock(p, head); err != nil {
		return err
	}
	if service := m.service.Load(); service != nil {
		return (*service).Prepare(p, head.Owner, propose)
	}
	return propose(nil)
}

// unreservedSkewMs is how far the time of a batch without a reservation may be behind a leader's clock. If it is
// further behind, the batch is repeated with a reservation, and the answer to that carries the leader's clock.
const unreservedSkewMs = 250

// checkClock refuses a batch whose time would give its keys wrong expiry times. For example, SET k v EX 10 from a
// coordinator whose clock is a minute behind would write a key that has expired already.
func (m *Manager) checkClock(p *partition.Partition, head coordinator.PrepareHead) error {
	ahead := m.prepares.arrival(p.Number, head, m.Partitions.Now()) - head.Now
	switch skew := max(ahead, -ahead); {
	case head.Owner == coordinator.Urgent: // a flush, a swap or a barrier does not depend on the time
		return nil
	case skew > monoclock.Tolerance:
		return wire.Errorf(wire.InvalidArgument,
			"nothing was written: the clocks of %s (the coordinator) and %s "+
				"(the leader of partition %d) differ by %d s",
			m.addressOf(m.leaders.of(0)), m.Network.Describe().Addr, p.Number, skew/1000)
	case head.Owner == coordinator.Unreserved && ahead > unreservedSkewMs:
		return partition.ErrCheckFailed
	}
	return nil
}

// prepareTracker remembers the PREPARE requests that are under way. It is safe for concurrent use.
type prepareTracker struct {
	mu        sync.Mutex
	announced map[int]announcement // the last one of each partition; guarded by mu
	voting    map[pendingVote]bool // guarded by mu
}

// announcement is the head of a large batch, which the coordinator sends ahead of the batch.
type announcement struct {
	head      coordinator.PrepareHead
	arrivedMs int64
}

// pendingVote identifies a PREPARE that this node has proposed and not yet applied.
type pendingVote struct {
	partition int
	batch     txn.ID
}

func newPrepareTracker() *prepareTracker {
	return &prepareTracker{announced: map[int]announcement{}, voting: map[pendingVote]bool{}}
}

func (t *prepareTracker) announce(partition int, head coordinator.PrepareHead, nowMs int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.announced[partition] = announcement{head, nowMs}
}

// arrival returns the time at which a head was announced, or nowMs if it was not.
func (t *prepareTracker) arrival(partition int, head coordinator.PrepareHead, nowMs int64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if last, ok := t.announced[partition]; ok && last.head == head {
		return last.arrivedMs
	}
	return nowMs
}

// begin returns false if the vote is pending already. Otherwise the caller must call end.
func (t *prepareTracker) begin(vote pendingVote) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	pending := t.voting[vote]
	t.voting[vote] = true
	return !pending
}

func (t *prepareTracker) end(vote pendingVote) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.voting, vote)
}

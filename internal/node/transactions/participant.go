package transactions

import (
	"context"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements the participant's side of two-phase commit. A transaction batch is a group
// of writes that spans several partitions, each of which is a Raft group. The coordinator sends
// each partition's leader a PREPARE message with its part of the batch, collects the votes, and
// then sends the outcome. The leader proposes each message to its Raft group (Writer.Participate),
// and replies once the message has been applied.
//
// A PREPARE starts with a head, which holds the batch's timestamp (Now) and the ID of its
// reservation (Owner). A reservation is a lock that a transaction takes on a partition's leader
// before it reads. Owner is Unreserved if the batch has none, and Urgent for a flush, swap or
// backup barrier.
//
// A function that takes an exchange.ReplyFunc does not call it if the function returns an error.

// finishOrFence proposes a message other than PREPARE: either a batch's outcome, or a fence, with
// which a new coordinator makes the partition reject the messages of its predecessors.
func (m *Manager) finishOrFence(p *partition.Partition, body []byte, reply exchange.ReplyFunc) error {
	message, err := txn.Decode(body)
	if err != nil {
		return err
	}
	return m.Partitions.Writer.Participate(p, message, nil, func(a txn.Reply, err error) {
		reply(a.Append(nil), WireError(err))
	})
}

// prepare proposes a PREPARE message, unless an earlier copy of it is still making its way through
// the log. The coordinator resends a request when the reply is slow, and logging every copy would
// slow down a large batch even more. All copies belong to the same exchange.Call, so the vote on
// the first copy serves as the reply to all of them.
//
// Unless window is zero, the message is proposed within it, and no key of the partition expires after
// it until the vote has been applied. From then on, the transaction's locks make readers wait.
func (m *Manager) prepare(p *partition.Partition, window exchange.Window, body []byte, reply exchange.ReplyFunc) error {
	head, encoded := coordinator.CutPrepareHead(body)
	// The coordinator sends the head of a large batch ahead of the rest. Record its arrival time,
	// so that checkClock does not mistake a slow transfer for clock skew.
	if len(encoded) == 0 {
		m.prepares.announce(p.Number, head, m.Partitions.Now())
		return nil
	}
	decoded, err := txn.Decode(encoded)
	message, ok := decoded.(*txn.Prepare)
	if err != nil || !ok {
		return exchange.ErrCorrupt
	}
	vote := pendingVote{p.Number, message.ID}
	if !m.prepares.begin(vote) {
		return nil
	}
	var hold *partition.ExpiryHold
	if !window.IsZero() {
		hold = m.Partitions.HoldExpiry([]*partition.Partition{p}, window.Until, partition.HoldsWrites)
	}
	done := func(a txn.Reply, err error) {
		hold.Release()
		m.prepares.end(vote)
		reply(a.Append(nil), WireError(err))
	}
	propose := func() {
		err := m.admit(p, head, func(lock *partition.WriteLock) error {
			return m.Partitions.Writer.ParticipateHeld(p, message, lock, hold, done)
		})
		hold.Lower(partition.HoldsReads)
		if err != nil {
			done(txn.Reply{}, err)
		}
	}
	switch err := m.checkClock(p, head); {
	case err != nil:
		done(txn.Reply{}, err)
	case hold.Overdue() > 0:
		done(txn.Reply{}, exchange.ErrWindowClosed)
	case window.Wait > 0:
		go func() { // ends after window.Wait at the latest
			m.Partitions.AwaitTime(context.Background(), window.From, window.Wait)
			propose()
		}()
	default:
		propose()
	}
	return nil
}

// admit calls propose if the batch does not conflict with a reservation. The LeaderService tracks the
// reservations, and passes propose the write lock that the batch has reserved, if any.
func (m *Manager) admit(
	p *partition.Partition, head coordinator.PrepareHead, propose func(*partition.WriteLock) error,
) error {
	if service := m.service.Load(); service != nil {
		return (*service).Prepare(p, head.Owner, propose)
	}
	return propose(nil)
}

// unreservedSkewMs is how far the timestamp of a batch without a reservation may lag behind a
// leader's clock. If it lags further, the batch is retried with a reservation, and the reply to the
// reservation carries the leader's current time.
const unreservedSkewMs = 250

// checkClock rejects a batch whose timestamp would give its keys the wrong expiry times. For
// example, SET k v EX 10 from a coordinator whose clock is a minute behind would write a key that
// has already expired.
func (m *Manager) checkClock(p *partition.Partition, head coordinator.PrepareHead) error {
	// ahead is how far this node's clock was ahead of the batch's timestamp when the batch, or its
	// announcement, arrived. It is in milliseconds.
	ahead := m.prepares.arrival(p.Number, head, m.Partitions.Now()) - head.Now
	switch skew := max(ahead, -ahead); {
	case head.Owner == coordinator.Urgent: // flushes, swaps and barriers do not depend on the time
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

// prepareTracker tracks the PREPARE requests that are in flight. It is safe for concurrent use.
type prepareTracker struct {
	mu        sync.Mutex
	announced map[int]announcement // latest announcement for each partition; guarded by mu
	voting    map[pendingVote]bool // guarded by mu
}

// announcement records the head of a large batch, which the coordinator sends ahead of the batch,
// and its arrival time.
type announcement struct {
	head      coordinator.PrepareHead
	arrivedMs int64
}

// pendingVote identifies a PREPARE that this node has proposed but not yet applied.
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

// arrival returns the time at which head was announced, or nowMs if it was not announced.
func (t *prepareTracker) arrival(partition int, head coordinator.PrepareHead, nowMs int64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if last, ok := t.announced[partition]; ok && last.head == head {
		return last.arrivedMs
	}
	return nowMs
}

// begin marks a vote as pending. It returns false if the vote was already pending. If it returns
// true, the caller must call end.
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

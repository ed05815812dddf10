package partition

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/standby"
)

// This file lets a partition participate in transactions that span partitions. These use two-phase
// commit: a txn.Prepare locks the keys, and a txn.Finish commits or aborts the writes and releases
// the locks. In between, the transaction is prepared. A partition has at most one prepared
// transaction at a time, although that transaction may carry a batch of client requests.
//
// Package txn defines the messages. Package statemachine applies them, and delays writes that
// conflict with the locks.

// Locks are the keys and sessions that a prepared transaction has locked in a partition.
type Locks = statemachine.Locks

// Participate proposes a two-phase commit message to p, which this node must lead. The message is
// copied. lock has the same meaning as Part.WriteLock.
//
// If Participate returns an error, the message was not proposed. It can return ErrClockBehind or
// any of Submit's errors. Otherwise done is called exactly once, under the same rules as
// Waiter.Done and Waiter.Failed. An error never counts as a vote.
//
// Only a txn.Prepare can be rejected because memory, disk space or queue space is short, or because
// of a WriteLock.
func (w *Writer) Participate(p *Partition, m txn.Message, lock *WriteLock, done func(txn.Reply, error)) error {
	return w.ParticipateHeld(p, m, lock, nil, done)
}

// ParticipateHeld is like Participate, for a txn.Prepare whose sender has taken an ExpiryHold.
func (w *Writer) ParticipateHeld(
	p *Partition, m txn.Message, lock *WriteLock, hold *ExpiryHold, done func(txn.Reply, error),
) error {
	now := w.set.Now()
	prepare, isPrepare := m.(*txn.Prepare)
	message := &messageWaiter{done: done, unlimited: !isPrepare}
	part := &Part{Partition: p, Entry: command.AppendTransaction(command.Begin(nil), m.Append(nil)), Sink: message}
	if isPrepare {
		part.WriteLock = lock
		part.Hold = hold
	} else {
		part.Internal = true
	}
	if isPrepare && len(prepare.Body) > 0 {
		body, err := w.set.Commands.SplitCommit(prepare.Body)
		if err != nil {
			return fmt.Errorf("transaction %v, partition %d: %w", prepare.ID, p.Number, err)
		}
		message.writes = prepare.Body
		message.aheadMs = body.Time - now
		// A standby marks the transactions that it replays with this special timestamp.
		part.Replayed = body.Time == standby.ReplayTime
		// The transaction's checks must not see a key as live if the commands that produced its
		// writes saw that key as expired.
		now = max(now, body.Time)
	}
	return raftWriter{w.set}.submit(part, now, true)
}

// messageWaiter is the Waiter for a message that was proposed by Participate.
type messageWaiter struct {
	// These fields are inputs for admit. writes holds the writes of a txn.Prepare, or is nil, and
	// aheadMs is how far their timestamp is ahead of this node's clock.
	writes  []byte
	aheadMs int64
	// unlimited exempts the message from the limits on queue length, entry size, disk space and
	// memory. It is set for txn.Finish and txn.Fence, which are small and are needed to complete a
	// transaction. If a limit rejected them, the transaction's keys would remain locked.
	unlimited bool

	done  func(txn.Reply, error)
	reply txn.Reply
	err   error
}

// Result decodes the partition's reply to the message.
func (w *messageWaiter) Result(_ int, r *command.Result) { w.reply, w.err = txn.DecodeReply(r.Bytes) }

// Done passes the reply to the callback.
func (w *messageWaiter) Done() { w.done(w.reply, w.err) }

// Failed passes the error to the callback.
func (w *messageWaiter) Failed(err error) { w.done(txn.Reply{}, err) }

// preparedTracker publishes a replica's prepared transaction. It lets readers check the
// transaction's locks without acquiring Partition.mu, and lets other goroutines wait for the
// transaction to finish.
type preparedTracker struct {
	statemachine.PublishedLocks
	firstEpoch func() // called when the replica first sees a coordinator; may be nil
	// finished counts the transactions that have finished, and lockedMicros is the total time for
	// which they were prepared.
	finished, lockedMicros atomic.Uint64

	mu    sync.Mutex    // acquired after Partition.mu
	since time.Time     // guarded by mu
	ended chan struct{} // guarded by mu; nil if no transaction is prepared
}

// update publishes the current state of g. If the previously prepared transaction has finished, it
// wakes the goroutines that are waiting for it. Partition.mu must be held.
func (t *preparedTracker) update(g *statemachine.Group) {
	t.mu.Lock()
	defer t.mu.Unlock()
	previous := t.Pending()
	// High is the highest transaction ID seen so far. It is zero until a coordinator has contacted
	// the replica.
	high := t.High()
	t.Update(g)
	if high.IsZero() && !t.High().IsZero() && t.firstEpoch != nil {
		t.firstEpoch()
	}
	if t.Pending() == previous {
		return
	}
	if previous != nil {
		close(t.ended)
		t.finished.Add(1)
		t.lockedMicros.Add(uint64(time.Since(t.since).Microseconds()))
	}
	t.since = time.Time{}
	t.ended = nil
	if t.Pending() != nil {
		t.since = time.Now()
		t.ended = make(chan struct{})
	}
}

// Locks returns the locks of this replica's prepared transaction, or nil if there is none. It
// performs a single atomic load. A reader must call it while holding the lock stripes for its keys.
func (p *Partition) Locks() *Locks { return p.prepared.Pending() }

// High returns the highest transaction ID that this replica has seen. See txn.Reply.Before.
func (p *Partition) High() txn.ID { return p.prepared.High() }

// A PreparedTransaction is a cross-partition transaction whose txn.Prepare this replica has
// applied, but whose txn.Finish it has not.
type PreparedTransaction struct {
	*Locks           // includes the ID and participants; nil if there is no transaction
	Since  time.Time // when this replica applied or loaded the Prepare
	// Ended is closed when this replica applies the Finish, or is replaced or removed. If there is
	// no prepared transaction, it is already closed.
	Ended <-chan struct{}
}

// Wait blocks until Ended is closed. If ctx is done first, it returns the context's cause.
func (t PreparedTransaction) Wait(ctx context.Context) error {
	select {
	case <-t.Ended:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// alreadyEnded is the value of PreparedTransaction.Ended when there is no prepared transaction.
var alreadyEnded = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Prepared returns this replica's prepared transaction. If there is none, the result's Locks field
// is nil.
func (p *Partition) Prepared() PreparedTransaction {
	t := &p.prepared
	t.mu.Lock()
	defer t.mu.Unlock()
	return PreparedTransaction{Locks: t.Pending(), Since: t.since, Ended: cmp.Or(t.ended, alreadyEnded)}
}

// MaxLockWait is the longest time that a request waits for a prepared transaction. It is the same
// limit that package statemachine uses.
const MaxLockWait = statemachine.MaxLockWaitMs * time.Millisecond

// TransactionOverdue reports whether a transaction has been prepared for so long that one of the
// partitions involved has probably lost its leader.
func (p *Partition) TransactionOverdue() bool {
	t := p.Prepared()
	return t.Locks != nil && time.Since(t.Since) > time.Second
}

// OnFirstEpoch sets a function to be called when the replica first sees a transaction coordinator.
// f is called with p locked. OnFirstEpoch must be called before other goroutines use p.
func (p *Partition) OnFirstEpoch(f func()) { p.prepared.firstEpoch = f }

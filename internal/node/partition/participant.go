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

// The node's partitions as participants of transactions across partitions. Package txn describes the
// messages, and package statemachine applies them and delays the writes that meet a lock.

// Locks are the keys and sessions that a pending batch protects in a partition.
type Locks = statemachine.Locks

// Participate proposes a message to p, which this node must lead. It copies the message.
//
// After an error, which is one of Submit or ErrClockBehind, the message was not proposed. Otherwise done
// is called once, under the rules of Waiter.Done and Waiter.Failed. An error is never a vote.
//
// Only a txn.Prepare is refused for lack of memory, disk space or space in the queue, or because of a WriteLock.
// lock is as Part.WriteLock.
func (w *Writer) Participate(p *Partition, m txn.Message, lock *WriteLock, done func(txn.Answer, error)) error {
	now := w.set.Now()
	prepare, prepares := m.(*txn.Prepare)
	message := &messageWaiter{done: done, unlimited: !prepares}
	part := &Part{Partition: p, Entry: command.AppendTransaction(command.Begin(nil), m.Append(nil)), Sink: message}
	if prepares {
		part.WriteLock = lock
	} else {
		part.Internal = true
	}
	if prepares && len(prepare.Body) > 0 {
		body, err := w.set.Commands.SplitCommit(prepare.Body)
		if err != nil {
			return fmt.Errorf("batch %v, partition %d: %w", prepare.ID, p.Number, err)
		}
		message.writes = prepare.Body
		message.aheadMs = body.Time - now
		part.Replayed = body.Time == standby.ReplayTime
		now = max(now, body.Time) // the checks must not find a key alive that has expired for the jobs
	}
	return raftWriter{w.set}.submit(part, now, true)
}

// messageWaiter is the Waiter of Participate.
type messageWaiter struct {
	// For admit: the writes in a txn.Prepare, or nil; and how far their time is ahead of this node's clock.
	writes  []byte
	aheadMs int64
	// unlimited exempts the message from the limits of queue, size, disk and memory. It is set for txn.Finish
	// and txn.Fence, which are small and are needed to end a transaction. If a limit refused them, the
	// transaction's keys would stay locked.
	unlimited bool

	done   func(txn.Answer, error)
	answer txn.Answer
	err    error
}

// Result decodes the answer.
func (w *messageWaiter) Result(_ int, r *command.Result) { w.answer, w.err = txn.DecodeAnswer(r.Bytes) }

// Done passes the answer on.
func (w *messageWaiter) Done() { w.done(w.answer, w.err) }

// Failed passes the error on.
func (w *messageWaiter) Failed(err error) { w.done(txn.Answer{}, err) }

// pendingBatch shows the pending batch of a replica to readers, and to those that wait for its end.
type pendingBatch struct {
	statemachine.PublishedLocks
	firstEpoch func() // is called when the replica has seen its first coordinator; may be nil
	// The number of batches that have ended, and the time for which they were pending.
	locks, lockedMicros atomic.Uint64

	mu    sync.Mutex    // taken after Partition.mu
	since time.Time     // guarded by mu
	ended chan struct{} // guarded by mu; nil: no batch is pending
}

// update copies the state of the partition's group. Partition.mu is held.
func (b *pendingBatch) update(g *statemachine.Group) {
	b.mu.Lock()
	defer b.mu.Unlock()
	was := b.Pending()
	high := b.High()
	b.Update(g)
	if high.IsZero() && !b.High().IsZero() && b.firstEpoch != nil {
		b.firstEpoch()
	}
	if b.Pending() == was {
		return
	}
	if was != nil {
		close(b.ended)
		b.locks.Add(1)
		b.lockedMicros.Add(uint64(time.Since(b.since).Microseconds()))
	}
	b.since = time.Time{}
	b.ended = nil
	if b.Pending() != nil {
		b.since = time.Now()
		b.ended = make(chan struct{})
	}
}

// Locks returns the locks of the batch that is pending in this replica; nil: none. It costs one atomic load.
// A reader must call it while it holds the stripes of its keys.
func (p *Partition) Locks() *Locks { return p.batch.Pending() }

// High returns the highest id that this replica has seen: see txn.Answer.Before.
func (p *Partition) High() txn.ID { return p.batch.High() }

// PendingBatch is a batch between its txn.Prepare and its txn.Finish.
type PendingBatch struct {
	*Locks           // has the id and the participants; nil: no batch is pending
	Since  time.Time // when this replica has applied or loaded the Prepare
	// Ended is closed when this replica has applied the Finish, or was replaced or removed. Without a
	// pending batch, it is closed already.
	Ended <-chan struct{}
}

// Wait returns when Ended is closed, or with the cause for which ctx has ended.
func (b PendingBatch) Wait(ctx context.Context) error {
	select {
	case <-b.Ended:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// noBatch is PendingBatch.Ended without a pending batch.
var noBatch = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Pending returns the batch that is pending in this replica.
func (p *Partition) Pending() PendingBatch {
	b := &p.batch
	b.mu.Lock()
	defer b.mu.Unlock()
	return PendingBatch{Locks: b.Pending(), Since: b.since, Ended: cmp.Or(b.ended, noBatch)}
}

// MaxLockWait is how long a request waits for a pending batch, as in package statemachine.
const MaxLockWait = statemachine.MaxLockWaitMs * time.Millisecond

// BatchOverdue reports whether a batch has been pending for so long that a partition probably has no leader.
func (p *Partition) BatchOverdue() bool {
	b := p.Pending()
	return b.Locks != nil && time.Since(b.Since) > time.Second
}

// OnFirstEpoch sets a function that is called, with p locked, when the replica has seen its first coordinator.
// Call it before other goroutines use p.
func (p *Partition) OnFirstEpoch(f func()) { p.batch.firstEpoch = f }

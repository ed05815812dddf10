package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// The node's partitions as participants of transactions across partitions. Package txn describes the
// messages, and package replica applies them and delays the writes that meet a lock.

// Locks are the keys and sessions that a pending batch protects in a partition.
type Locks = statemachine.Locks

// ErrLocked refuses a request that has waited too long for a pending batch. It was not executed.
var ErrLocked = errors.New(
	"a transaction across partitions has locked the key, and waits for a partition without a leader; try again")

// LockedError returns ErrLocked for the batch that has these locks. They may be nil.
func LockedError(l *Locks) error {
	if l == nil {
		return ErrLocked
	}
	const format = "a transaction across the partitions %v has locked the key, so nothing was executed: " +
		"one of them, or partition 0, may have no majority"
	return &detailedError{ErrLocked, fmt.Sprintf(format, l.Participants)}
}

// ErrClockBehind refuses a txn.Prepare whose time is far ahead of this node's clock. Otherwise a wrong clock
// would spread to other partitions.
var ErrClockBehind = errors.New("the clock of a partition's leader is more than 10 s behind that of the transaction")

// Participate proposes a message to p, which this node must lead. It copies the message.
//
// After an error, which is one of Submit or ErrClockBehind, the message was not proposed. Otherwise done
// is called once, under the rules of Waiter.Done and Waiter.Failed. An error is never a vote.
//
// Only a txn.Prepare is refused for lack of memory, disk space or room in the queue, or because of a Hold.
// hold is as Part.Hold.
func (n *Node) Participate(p *Partition, m txn.Message, hold *Hold, done func(txn.Answer, error)) error {
	now := n.Now()
	var body []byte
	replayed := false
	prepare, prepares := m.(*txn.Prepare)
	if prepares && len(prepare.Body) > 0 {
		body = prepare.Body
		parts, err := p.commands.SplitCommit(body)
		if err != nil {
			return fmt.Errorf("batch %v, partition %d: %w", prepare.ID, p.Number, err)
		}
		replayed = parts.Time == standby.ReplayTime
		if parts.Time-now > monoclock.Tolerance {
			return ErrClockBehind
		}
		now = max(now, parts.Time) // the checks must not find a key alive that has expired for the jobs
	}
	entry := command.AppendTransaction(command.Begin(nil), m.Append(nil))

	defer p.lockWrites().Unlock()
	switch err := n.admit(); {
	case err != nil:
		return err
	case p.isSolo():
		return wal.ErrBusy // it is about to become a Raft group
	case !prepares:
		return n.requests.proposeUnlimited(p, now, entry, &messageWaiter{done: done})
	}
	if err := n.standby.Admit(replayed); err != nil && body != nil { // a barrier has none
		return err
	}
	if err := checkHolds([]Part{{Partition: p, Hold: hold}}); err != nil {
		return err
	}
	return n.requests.proposeWith(p, now, entry, body, true, &messageWaiter{done: done})
}

// messageWaiter is the Waiter of Participate.
type messageWaiter struct {
	done   func(txn.Answer, error)
	answer txn.Answer
	err    error
}

// Result decodes the answer.
func (w *messageWaiter) Result(_ int, r *command.Result) { w.answer, w.err = txn.DecodeAnswer(r.Bytes) }

// Later returns true, because a message can wait.
func (w *messageWaiter) Later() bool { return true }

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
	was, high := b.Pending(), b.High()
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
	b.since, b.ended = time.Time{}, nil
	if b.Pending() != nil {
		b.since, b.ended = time.Now(), make(chan struct{})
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

// Wait returns when Ended is closed, or with the error of ctx.
func (b PendingBatch) Wait(ctx context.Context) error {
	select {
	case <-b.Ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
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

// MaxLockWait is how long a request waits for a pending batch, as in package replica.
const MaxLockWait = statemachine.MaxLockWaitMs * time.Millisecond

// AwaitUnlocked is AwaitProposed that also waits for the end of a pending batch, and for the writes that the
// batch has delayed. The error is ErrLocked if that takes too long. The caller has a Hold, so that no
// further batch is prepared.
func (n *Node) AwaitUnlocked(ctx context.Context, p *Partition) error {
	ctx, cancel := context.WithTimeoutCause(ctx, MaxLockWait, ErrLocked)
	defer cancel()
	for {
		// A Finish during AwaitProposed may release writes that it does not wait for.
		before := p.Locks()
		if err := n.AwaitProposed(ctx, p); err != nil || before == nil && p.Locks() == nil {
			return err
		}
		if p.Pending().Wait(ctx) != nil {
			return context.Cause(ctx)
		}
	}
}

// overdue reports whether a batch has been pending for so long that a partition probably has no leader.
func (b *pendingBatch) overdue() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended != nil && time.Since(b.since) > time.Second
}

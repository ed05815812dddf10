package partition

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Waiter gets the result of a write.
type Waiter interface {
	command.Sink
	// Done is called once after a Raft group has applied the entry, on a goroutine of the node. Locks of the node
	// may be held. So Result, Done and Failed must not block and must not call the node. A standalone node only
	// calls Result, during Submit.
	Done()
	// Failed is called instead of Result and Done if an accepted write has failed. ErrUnknownOutcome means
	// that the write may still take effect. All other errors, such as *NotLeaderError, ErrNoLeader and
	// those of Submit, mean that it was not executed and will not be.
	Failed(err error)
}

// LeaderWaiter is a Waiter that can accept an acknowledgement by only the leader. That is possible only for
// a put without conditions and session, because only its result is known before it is applied.
type LeaderWaiter interface {
	Waiter
	statemachine.EarlyWaiter
	LeaderAcks() bool
}

// OrderedWaiter is a Waiter that learns the index of its entry before the entry is committed. Its
// methods must not block and must not call the node. A partition without Raft does not call them.
type OrderedWaiter interface {
	Waiter
	raftgroup.OrderedWaiter
}

// StreamWaiter is the Waiter of a client's write. Its entry waits for Writer.FlushProposals, so that the writes
// of a pipeline reach their group together.
type StreamWaiter = statemachine.StreamWaiter

// SubmitAndWait submits the node's own entries and waits until they are applied and safe in the
// log. If the log's queue is full, it tries again. It sets the sinks of the parts.
func (w *Writer) SubmitAndWait(ctx context.Context, parts ...Part) error {
	done := make(entryWaiter, len(parts))
	for i := range parts {
		parts[i].Sink = done
	}
	pos, err := w.SubmitAll(w.set.Now(), parts)
	for errors.Is(err, wal.ErrBusy) {
		if !timeutil.Sleep(ctx, time.Millisecond) {
			return ctx.Err()
		}
		pos, err = w.SubmitAll(w.set.Now(), parts)
	}
	if err != nil {
		return err
	}
	if parts[0].Partition.IsStandalone() {
		return w.set.Log.AwaitSafe(ctx, pos)
	}
	return done.wait(ctx) // with Raft, there is only one part
}

// entryWaiter is the Waiter of the node's own entries. Its capacity is the number of entries.
type entryWaiter chan error

// Result does nothing; these entries have no results.
func (entryWaiter) Result(int, *command.Result) {}

// Done is called when an entry was applied.
func (w entryWaiter) Done() { w <- nil }

// Failed is called when an entry will not be applied, because another node leads now.
func (w entryWaiter) Failed(err error) { w <- err }

// wait returns the outcome of one entry or read, or the error of ctx.
func (w entryWaiter) wait(ctx context.Context) error {
	select {
	case err := <-w:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

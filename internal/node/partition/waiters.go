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

// A Waiter receives the outcome of a write that was passed to Submit. The embedded command.Sink
// receives the result of each command in the write through its Result method.
type Waiter interface {
	command.Sink
	// Done is called once, on one of the node's goroutines, after a Raft group has applied the
	// entry. The node may be holding locks, so Result, Done and Failed must not block or call back
	// into the node. A standalone node never calls Done. It only calls Result, during Submit.
	Done()
	// Failed is called instead of Result and Done if a write fails after Submit has accepted it.
	// ErrUnknownOutcome means that the write may still take effect. Any other error, such as
	// *NotLeaderError, ErrNoLeader or one of Submit's errors, means that the write was not executed
	// and never will be.
	Failed(err error)
}

// A LeaderWaiter is a Waiter that can opt to be acknowledged by the leader alone, before the write
// is committed. This is possible only for an unconditional put without a session, because that is
// the only write whose result is known before it is applied.
type LeaderWaiter interface {
	Waiter
	statemachine.EarlyWaiter
	LeaderAcks() bool
}

// An OrderedWaiter is a Waiter that is told the index of its entry before the entry is committed.
// Its methods must not block or call back into the node. A standalone partition does not call them.
type OrderedWaiter interface {
	Waiter
	raftgroup.OrderedWaiter
}

// A StreamWaiter is the Waiter for a client's write. Its entry is held back until
// Writer.FlushProposals is called, so that pipelined writes reach their Raft group together.
type StreamWaiter = statemachine.StreamWaiter

// SubmitAndWait submits entries that the node itself has generated, and waits until they are
// applied and safe in the log. It retries while the write is rejected with wal.ErrBusy. It
// overwrites the Sink of each part.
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

// entryWaiter is the Waiter for the node's own entries, and also serves as a ReadWaiter. The
// channel's capacity must equal the number of entries.
type entryWaiter chan error

// Result does nothing, because these entries do not produce results.
func (entryWaiter) Result(int, *command.Result) {}

// Done is called when an entry has been applied.
func (w entryWaiter) Done() { w <- nil }

// Failed is called when an entry fails, typically because another node has become the leader.
func (w entryWaiter) Failed(err error) { w <- err }

// wait returns the outcome of one entry or read, or ctx.Err() if ctx is done first.
func (w entryWaiter) wait(ctx context.Context) error {
	select {
	case err := <-w:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

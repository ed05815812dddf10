package node

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// flushTimeout is how long a flush, a swap or a barrier waits for partitions without a leader.
const flushTimeout = 10 * time.Second

// Flush deletes the entries of one database, or of all (database.All), in a cluster those of all
// nodes. That happens at one moment, or not at all. Flush waits until the deletion is as durable as the fsync
// policy requires.
func (n *Node) Flush(ctx context.Context, db int) error {
	if n.clustered.Load() {
		return n.changeDatabases(ctx, databaseChange{A: db}, nil)
	}
	flush := func(entry []byte) []byte { return command.AppendFlush(entry, db) }
	return n.submitTo(ctx, n.present(), flush)
}

// SwapDatabases exchanges the keys of two databases in all partitions, at one moment. It waits until that
// is as durable as the fsync policy requires.
// If by is not nil, the first partition stores the result for the session, and a retry has no effect.
func (n *Node) SwapDatabases(ctx context.Context, a, b int, by *command.Session) error {
	if n.clustered.Load() {
		return n.changeDatabases(ctx, databaseChange{Swap: true, A: a, B: b}, by)
	}
	all := n.present()
	done := make(entryWaiter, len(all))
	parts := make([]Part, len(all))
	for i, p := range all {
		parts[i] = Part{Partition: p, Entry: command.AppendSwap(command.Begin(nil), a, b), Sink: done}
	}
	if by != nil {
		parts[0].Entry = command.SetSession(parts[0].Entry, *by)
	}
	err := n.submitAndWait(ctx, parts, done)
	if by == nil || !errors.Is(err, ErrCheckFailed) {
		return err
	}
	if first, _ := n.Outcome(all[0], *by); first.Status != wire.OK {
		return errExpiredSession
	}
	return n.awaitSafe(ctx, all[0].Latest())
}

// submitTo writes an entry to each of the given partitions, and waits for all.
func (n *Node) submitTo(ctx context.Context, partitions []*Partition, encode func(entry []byte) []byte) error {
	done := make(entryWaiter, len(partitions))
	parts := make([]Part, len(partitions))
	for i, p := range partitions {
		parts[i] = Part{Partition: p, Entry: encode(command.Begin(nil)), Sink: done}
	}
	return n.submitAndWait(ctx, parts, done)
}

// submitAndWait submits the node's own entries and waits until they are applied and safe in the
// log. If the log's queue is full, it tries again.
func (n *Node) submitAndWait(ctx context.Context, parts []Part, done entryWaiter) error {
	pos, err := n.SubmitAll(n.Now(), parts)
	for errors.Is(err, wal.ErrBusy) {
		if !timeutil.Sleep(ctx, time.Millisecond) {
			return ctx.Err()
		}
		pos, err = n.SubmitAll(n.Now(), parts)
	}
	if err != nil {
		return err
	}
	if pos != 0 || !n.clustered.Load() {
		return n.awaitSafe(ctx, pos)
	}
	for range parts {
		select {
		case failed := <-done:
			err = errors.Join(err, failed)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// awaitSafe waits until the log is safe up to pos.
func (n *Node) awaitSafe(ctx context.Context, pos uint64) error {
	if err := n.FlushLog(pos); err != nil || n.Safe(pos) {
		return err
	}
	return n.log.Sync(ctx)
}

// entryWaiter is the Waiter of the node's own entries. Its capacity is the number of entries.
type entryWaiter chan error

// Result does nothing; these entries have no results.
func (entryWaiter) Result(int, *command.Result) {}

// Later returns true, because these entries can wait.
func (entryWaiter) Later() bool { return true }

// Done is called when an entry was applied.
func (w entryWaiter) Done() { w <- nil }

// Failed is called when an entry will not be applied, because another node leads now.
func (w entryWaiter) Failed(err error) { w <- err }

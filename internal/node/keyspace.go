package node

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// flushTimeout is how long a flush, a swap or a barrier waits for partitions without a leader.
const flushTimeout = 10 * time.Second

// Flush deletes the entries of one database, or of all (database.All), in a cluster those of all
// nodes. That happens at one moment, or not at all. Flush waits until the deletion is as durable as the fsync
// policy requires.
func (n *Node) Flush(ctx context.Context, db int) error {
	if n.Clustered() {
		return n.changeDatabases(ctx, databaseChange{A: db}, nil)
	}
	flush := func(entry []byte) []byte { return command.AppendFlush(entry, db) }
	return n.submitTo(ctx, n.Present(), flush)
}

// SwapDatabases exchanges the keys of two databases in all partitions, at one moment. It waits until that
// is as durable as the fsync policy requires.
// If by is not nil, the first partition stores the result for the session, and a retry has no effect.
func (n *Node) SwapDatabases(ctx context.Context, a, b int, by *command.Session) error {
	if n.Clustered() {
		return n.changeDatabases(ctx, databaseChange{Swap: true, A: a, B: b}, by)
	}
	all := n.Present()
	parts := make([]partition.Part, len(all))
	for i, p := range all {
		parts[i] = partition.Part{Partition: p, Entry: command.AppendSwap(command.Begin(nil), a, b)}
	}
	if by != nil {
		parts[0].Entry = command.SetSession(parts[0].Entry, *by)
	}
	err := n.SubmitAndWait(ctx, parts...)
	if by == nil || !errors.Is(err, partition.ErrCheckFailed) {
		return err
	}
	if first, _ := n.Outcome(all[0], *by); first.Status != wire.OK {
		return errExpiredSession
	}
	return n.AwaitSafe(ctx, all[0].Latest())
}

// submitTo writes an entry to each of the given partitions, and waits for all.
func (n *Node) submitTo(ctx context.Context, partitions []*partition.Partition, encode func(entry []byte) []byte) error {
	parts := make([]partition.Part, len(partitions))
	for i, p := range partitions {
		parts[i] = partition.Part{Partition: p, Entry: encode(command.Begin(nil))}
	}
	return n.SubmitAndWait(ctx, parts...)
}

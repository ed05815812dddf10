package transactions

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Keyspace changes whole databases, on a single node or in a cluster. Each change takes effect in all partitions
// at one moment, or not at all. Its methods wait until the change is as durable as the fsync policy requires.
type Keyspace struct {
	Partitions *partition.Set
	Cluster    *Manager  // is nil if the node can have no peers
	Rand       io.Reader // for the sessions of changes whose clients have none
}

// databaseChange is a flush or a swap. It is also the body of peers.CallChangeDatabases.
type databaseChange struct {
	Swap    bool
	A, B    int // a flush has only A, which may be database.All
	Session command.Session
}

func (c *databaseChange) appendOp(entry []byte) []byte {
	if c.Swap {
		return command.AppendSwap(entry, c.A, c.B)
	}
	return command.AppendFlush(entry, c.A)
}

// errExpiredSession refuses a write that may be a retry. Never change it.
var errExpiredSession = wire.NewError(wire.SessionExpired, "the session is too old to recognize a retry")

// Flush deletes the keys of one database, or of all (database.All). If by is not nil, the first partition stores the
// result for that session, so that a retry does not delete newer keys.
func (k *Keyspace) Flush(ctx context.Context, db int, by *command.Session) error {
	return k.change(ctx, databaseChange{A: db}, by)
}

// SwapDatabases exchanges the keys of two databases. If by is not nil, the first partition stores the result for
// that session, so that a retry does not swap them back.
func (k *Keyspace) SwapDatabases(ctx context.Context, a, b int, by *command.Session) error {
	return k.change(ctx, databaseChange{Swap: true, A: a, B: b}, by)
}

func (k *Keyspace) change(ctx context.Context, c databaseChange, by *command.Session) error {
	if !k.Partitions.Clustered() {
		return k.changeStandalone(ctx, c, by)
	}
	if by != nil {
		c.Session = *by
	} else { // this node itself repeats the change if the coordinator fails, so it needs its own session
		c.Session.Seq = 1
		binary.BigEndian.PutUint64(c.Session.ID[:], uint64(k.Partitions.Now()))
		if _, err := io.ReadFull(k.Rand, c.Session.ID[8:]); err != nil {
			return fmt.Errorf("create a session: %w", err)
		}
	}
	return k.Cluster.changeDatabases(ctx, c)
}

// changeStandalone writes one entry for each partition. The log appends them together.
func (k *Keyspace) changeStandalone(ctx context.Context, c databaseChange, by *command.Session) error {
	set := k.Partitions
	all := k.Partitions.Present()
	parts := make([]partition.Part, len(all))
	for i, p := range all {
		parts[i] = partition.Part{Partition: p, Entry: c.appendOp(command.Begin(nil))}
	}
	if by != nil {
		parts[0].Entry = command.SetSession(parts[0].Entry, *by)
	}
	err := set.Writer.SubmitAndWait(ctx, parts...)
	if by == nil || !errors.Is(err, partition.ErrCheckFailed) {
		return err
	}
	// This is a retry. The first attempt may not be durable yet.
	if first, _ := set.Writer.Outcome(all[0], *by); first.Status != wire.OK {
		return errExpiredSession
	}
	return set.Log.AwaitSafe(ctx, all[0].Latest())
}

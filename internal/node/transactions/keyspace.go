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

// A Keyspace flushes and swaps whole databases (FLUSHALL, FLUSHDB and SWAPDB), on a standalone node
// or in a cluster. A database's keys are spread over all partitions, the shards of the keyspace,
// and each change takes effect atomically across them. In a cluster this takes a two-phase commit,
// which is delegated to Cluster. The methods return once the change is as durable as the fsync
// policy requires.
//
// Neither operation is safe to execute twice, so a request may carry a session: a client ID and a
// sequence number. Partition 0 records the session with the change, and rejects a later change with
// the same session.
type Keyspace struct {
	Partitions *partition.Set
	Cluster    *Manager  // nil if the node cannot have peers
	Rand       io.Reader // generates session IDs for clients that have none
}

// databaseChange describes a flush or a swap. It is also the request body of
// peers.CallChangeDatabases.
type databaseChange struct {
	Swap    bool
	A, B    int // a flush uses only A, which may be database.All
	Session command.Session
}

func (c *databaseChange) appendOp(entry []byte) []byte {
	if c.Swap {
		return command.AppendSwap(entry, c.A, c.B)
	}
	return command.AppendFlush(entry, c.A)
}

// errExpiredSession is returned for a write that might be a retry, if its session is too old to
// tell. It is shared and must not be modified.
var errExpiredSession = wire.NewError(wire.SessionExpired, "the session is too old to recognize a retry")

// Flush deletes the keys in database db, or in all databases if db is database.All. session, which
// may be nil, identifies the client's request. Partition 0 stores the result under it, so that a
// retry does not delete keys that were written in the meantime.
func (k *Keyspace) Flush(ctx context.Context, db int, session *command.Session) error {
	return k.change(ctx, databaseChange{A: db}, session)
}

// SwapDatabases exchanges the contents of two databases. If session is not nil, partition 0 stores
// the result under it, so that a retry does not swap the databases back.
func (k *Keyspace) SwapDatabases(ctx context.Context, a, b int, session *command.Session) error {
	return k.change(ctx, databaseChange{Swap: true, A: a, B: b}, session)
}

func (k *Keyspace) change(ctx context.Context, c databaseChange, session *command.Session) error {
	if !k.Partitions.Clustered() {
		return k.changeStandalone(ctx, c, session)
	}
	if session != nil {
		c.Session = *session
	} else {
		// This node retries the change itself if the coordinator fails, so it needs a session of
		// its own.
		// A session ID consists of its creation time followed by random bytes.
		c.Session.Seq = 1
		binary.BigEndian.PutUint64(c.Session.ID[:], uint64(k.Partitions.Now()))
		if _, err := io.ReadFull(k.Rand, c.Session.ID[8:]); err != nil {
			return fmt.Errorf("create a session: %w", err)
		}
	}
	return k.Cluster.changeDatabases(ctx, c)
}

// changeStandalone applies c on a standalone node by writing one entry per partition. The entries
// are appended to the log together.
func (k *Keyspace) changeStandalone(ctx context.Context, c databaseChange, session *command.Session) error {
	set := k.Partitions
	all := k.Partitions.Present()
	parts := make([]partition.Part, len(all))
	for i, p := range all {
		parts[i] = partition.Part{Partition: p, Entry: c.appendOp(command.Begin(nil))}
	}
	if session != nil {
		parts[0].Entry = command.SetSession(parts[0].Entry, *session)
	}
	err := set.Writer.SubmitAndWait(ctx, parts...)
	if session == nil || !errors.Is(err, partition.ErrCheckFailed) {
		return err
	}
	// Partition 0 rejected the session as not new, so the request is either a retry or too old to
	// tell. If an earlier attempt succeeded, wait for it, because it may not be durable yet.
	if first, _ := set.Writer.Outcome(all[0], *session); first.Status != wire.OK {
		return errExpiredSession
	}
	return set.Log.AwaitSafe(ctx, all[0].Latest())
}

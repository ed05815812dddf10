package partition

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Log tells the callers of a standalone node when their replies may be sent. Such a node applies a write immediately,
// and the reply waits until the write-ahead log is safe up to the write's position. Position 0 is always safe: it is
// used for a node without a disk, and for the writes of Raft groups, which are applied after their commit.
type Log struct {
	wal        *wal.Log // nil until Attach, and without a disk
	persistent bool
	policy     wal.SyncPolicy
	fatal      func(doing string, err error)
}

// Attach sets the write-ahead log, which recovery has opened. Call it before Set.SetReady.
func (l *Log) Attach(log *wal.Log) { l.wal = log }

// FlushLog starts to make the log safe up to pos, which Submit or a read (Partition.Found) has
// returned. Sessions call it once for a batch of requests, before they reply. With fsync always, it
// wakes the log and returns: Safe reports the result, and NotifyDurable waits for it. With the
// other policies, FlushLog itself passes the log's buffer to the operating system, so that a killed
// process loses no acknowledged write.
//
// After an error, which was reported as fatal, no reply may be sent.
func (l *Log) FlushLog(pos uint64) error {
	switch {
	case l.Safe(pos):
		return nil
	case l.policy == wal.Always:
		l.wal.Kick()
		return nil
	}
	if err := l.wal.Flush(pos); err != nil {
		l.fatal("write the log", err)
		return err
	}
	return nil
}

// Safe reports whether the log is as safe up to pos as the fsync policy promises, so that replies
// may depend on it: durable with always, and passed to the operating system with the other policies.
func (l *Log) Safe(pos uint64) bool {
	if pos == 0 { // nothing in the log; it may not exist
		return true
	}
	if l.policy == wal.Always {
		return l.wal.DurablePos() >= pos
	}
	return l.wal.WrittenPos() >= pos
}

// SyncHere makes everything in the log durable in the caller's goroutine, which can be cheaper than FlushLog. It
// returns false immediately if the log's own goroutine is busy. It is for fsync always.
func (l *Log) SyncHere() bool { return l.wal.SyncHere() }

// SyncTime returns how long a sync of the log usually takes.
func (l *Log) SyncTime() time.Duration { return l.wal.SyncTime() }

// NotifyDurable calls f on a goroutine of the log when the log is durable up to pos. It is for writes that
// need more durability than the fsync policy. It needs a log.
func (l *Log) NotifyDurable(pos uint64, f func()) { l.wal.NotifyDurable(pos, f) }

// AwaitSafe waits until the log is safe up to pos.
func (l *Log) AwaitSafe(ctx context.Context, pos uint64) error {
	if err := l.FlushLog(pos); err != nil || l.Safe(pos) {
		return err
	}
	return l.wal.Sync(ctx)
}

// Persistent reports whether the node stores its data on disk.
func (l *Log) Persistent() bool { return l.persistent }

// DurabilityName returns the name of the fsync policy.
func (l *Log) DurabilityName() string {
	if !l.persistent {
		return "in-memory"
	}
	return l.policy.String()
}

// append appends the records in one batch. Those of an internal entry may use the space that the log keeps in
// reserve.
func (l *Log) append(first *Part, records ...*wal.Record) (pos uint64, err error) {
	switch {
	case first.Internal:
		return l.wal.AppendReserved(records...)
	case first.Large:
		return l.wal.AppendLarge(records...)
	}
	return l.wal.Append(records...)
}

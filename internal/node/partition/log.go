package partition

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Log determines when a standalone node may send a reply. Such a node applies a write immediately,
// but holds back the reply until the write-ahead log is safe up to the write's position (see Safe).
//
// Position 0 is always safe. It is used on in-memory nodes, and for writes to Raft groups, which
// are applied only after they have been committed.
type Log struct {
	wal        *wal.Log // nil before Attach, and on an in-memory node
	persistent bool
	policy     wal.SyncPolicy
	fatal      func(doing string, err error)
	set        *Set
}

// Attach sets the write-ahead log once recovery has opened it. It must be called before
// Set.SetReady.
func (l *Log) Attach(log *wal.Log) { l.wal = log }

// FlushLog starts making the log safe up to pos, which is a position returned by Submit or by a
// read (see Partition.Found). A client session calls it once for a batch of requests, before it
// replies.
//
// With the fsync policy "always", FlushLog only wakes the log's goroutine. The caller then checks
// Safe, or waits with NotifyDurable. With the other policies, FlushLog itself writes the log's
// buffer to the operating system, so that acknowledged writes survive if the process is killed.
//
// If FlushLog returns an error, it has already reported it as fatal, and the caller must not send
// the replies.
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

// Safe reports whether the log is as persistent up to pos as the fsync policy promises, so that
// replies may depend on it. With the policy "always", the log must be durable. With the other
// policies, it must have been written to the operating system.
func (l *Log) Safe(pos uint64) bool {
	if pos == 0 { // nothing was logged, and l.wal may be nil
		return true
	}
	if l.policy == wal.Always {
		return l.wal.DurablePos() >= pos
	}
	return l.wal.WrittenPos() >= pos
}

// SyncHere syncs the whole log on the calling goroutine, which can be cheaper than waking the log's
// goroutine with FlushLog. If that goroutine is busy, SyncHere returns false immediately. It is
// meant for use with the fsync policy "always".
func (l *Log) SyncHere() bool { return l.wal.SyncHere() }

// SyncTime returns how long a sync of the log usually takes.
func (l *Log) SyncTime() time.Duration { return l.wal.SyncTime() }

// NotifyDurable arranges for f to be called on one of the log's goroutines once the log is durable
// up to pos. It also serves writes that request more durability than the fsync policy provides. It
// must not be called on an in-memory node.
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

// append appends the records as one log batch. The write's first part determines the limits: an
// internal entry may use the log's reserved space, and a large one may exceed the usual record
// size. If the disk is full, a deletion may use part of the reserved space too.
func (l *Log) append(first *Part, records ...*wal.Record) (pos uint64, err error) {
	switch {
	case first.Internal:
		pos, err = l.wal.AppendReserved(records...)
	case first.Large, slices.ContainsFunc(records, l.needsRaisedLimit):
		pos, err = l.wal.AppendLarge(records...)
	default:
		pos, err = l.wal.Append(records...)
	}
	if err == wal.ErrNoSpace && !slices.ContainsFunc(records, l.doesMoreThanDelete) {
		pos, err = l.wal.AppendDeletion(records...)
	}
	if err == wal.ErrNoSpace {
		l.set.Writer.RejectedNoSpace.Add(1)
	}
	return pos, err
}

func (l *Log) doesMoreThanDelete(r *wal.Record) bool { return !l.set.Commands.OnlyDeletes(r.Payload) }

// needsRaisedLimit reports whether a record is allowed only because of Set.AllowEntries.
func (l *Log) needsRaisedLimit(r *wal.Record) bool {
	size := int64(len(r.Payload))
	return size > l.set.MaxRecordBytes && size <= l.set.MaxEntryBytes()
}

// AllowEntries permits entries of the given size, even if it exceeds Config.MaxRecordBytes, for
// which the log's segments and queue were sized. Each call replaces the previous one.
func (s *Set) AllowEntries(bytes int64) { s.allowedEntryBytes.Store(bytes) }

// MaxEntryBytes returns the current maximum size of an entry, or 0 if there is no limit.
func (s *Set) MaxEntryBytes() int64 { return max(s.MaxRecordBytes, s.allowedEntryBytes.Load()) }

package dataset

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Submission is the write of one request, or of one batch of jobs. All its parts take effect, or none.
type Submission struct {
	Now int64 // unix ms
	// Parts has one log entry for each partition, in ascending order. In a cluster there is only one.
	Parts []partition.Part
	// ChecksFirst lets a single node refuse a write whose checks do not hold, before the write reaches the log. A
	// write with several parts is always checked first.
	ChecksFirst bool
	Sideloads   []*partition.Sideload // large values that the parts take; only with ChecksFirst
}

// SortParts puts parts into the order of their partitions. There are few of them and each is a large struct, so
// an insertion sort is faster than slices.SortFunc.
func SortParts(parts []partition.Part) {
	for i := 1; i < len(parts); i++ {
		part := parts[i]
		at := i
		for ; at > 0 && parts[at-1].Partition.Number > part.Partition.Number; at-- {
			parts[at] = parts[at-1]
		}
		parts[at] = part
	}
}

// Commit passes a write to the node. All writes of the engine take this way to the log, except those of a
// two-phase commit (partition.Writer.Participate), and those in place (partition.Writer.SubmitApplied).
//
// On a single node, the entries are applied before Commit returns, and replies must wait until the log
// is safe up to position. In a cluster, the entry is proposed to its Raft group, and its sink gets the
// results later.
//
// After an error nothing was written. With wal.ErrBusy the caller may try again: the log's queue is
// full, or a partition is reserved. With ChecksFirst, the error may be partition.ErrCheckFailed.
func (d *Dataset) Commit(s *Submission) (position uint64, err error) {
	const tries = 8 // other connections fill the queue, too
	for try := 0; ; try++ {
		if part := &s.Parts[0]; len(s.Parts) == 1 && !s.ChecksFirst && part.WriteLock == nil {
			position, err = d.Submitter.Submit(part.Partition, s.Now, part.Entry, part.Sink)
		} else {
			position, err = d.Submitter.SubmitAtomic(d.Ctx, s.Parts, s.Sideloads)
		}
		if err == nil || try == tries || !errors.Is(err, wal.ErrBusy) || d.Clustered {
			return position, err
		}
		// Unless every write is synced, the log empties its queue only on request. The error can be ignored,
		// because the process ends after an error of the log.
		_ = d.Set.Log.FlushLog(d.LatestPosition())
	}
}

package dataset

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A Submission holds the log entries of one request, or of a batch of jobs (requests such as
// scripts) that commit together. It is atomic: either all of its parts take effect or none does.
type Submission struct {
	Now int64 // in Unix milliseconds
	// Parts holds one log entry per partition, sorted by partition number. In a cluster, it has
	// exactly one element.
	Parts []partition.Part
	// ChecksFirst makes a standalone node evaluate the entries' version checks up front, so that a
	// write whose checks fail never reaches the log. A write with several parts is always checked
	// up front.
	ChecksFirst bool
	// Sideloads holds large values that the parts store in files instead of in the log. It requires
	// ChecksFirst.
	Sideloads []*partition.Sideload
}

// SortParts sorts parts by partition number. It uses an insertion sort, which beats slices.SortFunc
// here because there are few parts and each is a large struct.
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

// Commit submits a write to the node. Every write of the engine reaches the log through Commit,
// except for runs (partition.Writer.SubmitRun), two-phase commits (Participate) and jobs that ran in
// place (SubmitApplied).
//
// On a standalone node, the entries are applied before Commit returns, and the caller must hold
// back its replies until the log is safe up to position. In a cluster, the entry is proposed to its
// Raft group, and the results are delivered later to the entry's Sink.
//
// If Commit returns an error, nothing was written. The caller may retry after wal.ErrBusy, which
// means that the log's queue is full or that a partition is reserved. If ChecksFirst is set, the
// error may also be partition.ErrCheckFailed.
func (d *Dataset) Commit(s *Submission) (position uint64, err error) {
	const maxRetries = 8 // other connections may refill the queue
	for try := 0; ; try++ {
		// A single entry that needs neither an up-front check nor a write lock can use the simpler
		// SubmitPart.
		if part := &s.Parts[0]; len(s.Parts) == 1 && !s.ChecksFirst && part.WriteLock == nil {
			position, err = d.Submitter.SubmitPart(s.Now, part)
		} else {
			position, err = d.Submitter.SubmitAtomic(d.Ctx, s.Parts, s.Sideloads)
		}
		if err == nil || try == maxRetries || !errors.Is(err, wal.ErrBusy) || d.Clustered {
			return position, err
		}
		// Unless every write is synced, the log drains its queue only on request. The error can be
		// ignored because a log failure terminates the process.
		_ = d.Set.Log.FlushLog(d.LatestPosition())
	}
}

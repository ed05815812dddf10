package engine

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// submission is the write of one request, or of one batch of jobs.
type submission struct {
	now   int64       // unix ms
	parts []node.Part // one log entry for each partition, in ascending order
	// atomic applies all parts or none, and only if all their checks hold. It needs a single node.
	atomic    bool
	sideloads []*node.Sideload // large values that the parts take; only with atomic
}

// commit passes a write to the node. It is the only way from the engine to the log.
//
// On a single node, the entries are applied before commit returns, and replies must wait until the
// log is safe up to position. In a cluster, each entry is proposed to its Raft group, and its sink
// gets the results later.
//
// After an error nothing was written. With wal.ErrBusy the caller may try again: the log's queue is
// full, or a partition is reserved. An atomic write can also get node.ErrCheckFailed, or
// node.ErrClustered if the node has just joined a cluster.
func (e *Engine) commit(s *submission) (position uint64, err error) {
	const tries = 8 // other connections fill the queue, too
	for try := 0; ; try++ {
		switch part := &s.parts[0]; {
		case s.atomic:
			position, err = e.node.SubmitAlone(e.ctx, s.parts, s.sideloads)
		case len(s.parts) == 1 && part.Hold == nil:
			position, err = e.node.Submit(part.Partition, s.now, part.Entry, part.Sink)
		default:
			position, err = e.node.SubmitAll(s.now, s.parts)
		}
		if err == nil || try == tries || !errors.Is(err, wal.ErrBusy) || e.node.Clustered() {
			return position, err
		}
		// Unless every write is synced, the log's queue is only emptied on request. After an error of
		// the log, the process ends.
		_ = e.node.Settle(e.latestPosition())
	}
}

package read

import (
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A transaction across partitions is acknowledged before its partitions have applied its writes. Until then it is
// a pending batch, which locks its keys (package txn). So a read of a key that the batch writes waits for the end
// of the batch, at every level except local.
//
// A read of several keys checks the locks while it holds its stripes. Otherwise a batch could write a, and a
// later request could write b, between the check and the read. The read would then return the old a and the new
// b.

// isLocked reports whether a read must wait for the pending batch of a partition. Without a batch, that
// costs one atomic load.
func (p *readBarrier) isLocked(r *request.Request) bool {
	l := p.partition.Locks()
	obeysLocks := p.level != wire.Local || r.AtLeader
	return l != nil && obeysLocks && p.err == nil && readsWrittenKey(r, l)
}

func readsWrittenKey(r *request.Request, l *partition.Locks) bool {
	if r.Form == request.NativeQuery {
		return l.WritesAny()
	}
	for key := range r.Keys() {
		if l.Writes(key) {
			return true
		}
	}
	return false
}

// meetsLock reports whether the current read must wait for a pending batch. The executor holds all its stripes.
func (x *executor) meetsLock(r *request.Request) bool {
	for _, p := range x.pending.barriers {
		if p.isLocked(r) {
			x.pending.batches = append(x.pending.batches, p.partition.Pending())
			return true
		}
	}
	return false
}

// findEarlierBatches finds the pending batches that a scan or a GETBATCH must wait for. Such a read does not show
// one moment, so it waits only once. Otherwise it might never find all its keys unlocked.
func (rd *pendingRead) findEarlierBatches(r *request.Request) {
	if r.Form != request.MultiOp && r.Form != request.NativeQuery {
		return // other reads check the locks while they hold their stripes: see meetsLock
	}
	if rd.waited {
		return
	}
	for _, p := range rd.barriers {
		if p.isLocked(r) {
			rd.batches = append(rd.batches, p.partition.Pending())
		}
	}
}

// awaitBatches resumes a deferred read when its batches have ended.
func (rd *pendingRead) awaitBatches() {
	data := rd.reader.service
	batches := rd.batches
	rd.batches = nil
	rd.waited = true
	data.Background.Go(func() {
		rd.lockErr = data.AwaitBatches(batches...)
		rd.later.Done()
	})
}

package engine

import (
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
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

// meetsLock reports whether the current read must wait for a pending batch. The reader holds all its stripes.
func (rd *reader) meetsLock(r *request.Request) bool {
	for _, p := range rd.pending.barriers {
		if p.isLocked(r) {
			rd.pending.batches = append(rd.pending.batches, p.partition.Pending())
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
	e, batches := rd.conn.engine, rd.batches
	rd.batches, rd.waited = nil, true
	e.Background.Go(func() {
		rd.lockErr = e.AwaitBatches(batches...)
		rd.later.Done()
	})
}

// afterBatches executes a request that lists or counts keys, after the batches that are pending now.
func (c *Conn) afterBatches(r *request.Request, out *request.Reply, list lister) (pending bool, err error) {
	batches := c.engine.batchesToList(r)
	if batches == nil {
		return false, list(r, out)
	}
	c.listInBackground(r, batches, list)
	return true, nil
}

// lister writes the reply to a request that lists or counts keys.
type lister func(*request.Request, *request.Reply) error

func (c *Conn) listInBackground(r *request.Request, batches []partition.PendingBatch, list lister) {
	kept := new(request.Copy)
	kept.Set(r)
	c.inBackground(func(later *request.Reply) error {
		if batches != nil {
			if err := c.engine.AwaitBatches(batches...); err != nil {
				return err
			}
			kept.Now = c.engine.Node.Now()
		}
		return list(&kept.Request, later)
	})
}

// batchesToList returns the pending batches that may change the result of a listing.
func (e *Engine) batchesToList(r *request.Request) (batches []partition.PendingBatch) {
	if !r.Clustered || r.FromReplicas {
		return nil
	}
	for _, p := range e.Present() {
		if l := p.Locks(); l != nil && l.WritesAny() && e.Leadership.Leads(p) {
			batches = append(batches, p.Pending())
		}
	}
	return batches
}

// awaitsBatch reports whether a pending batch has locked a key of a blocking command. The command is then woken
// when the batch has ended. If that wait has timed out, the next call returns the error as refusal.
func (w *blockedCommand) awaitsBatch() (waits bool, refusal []byte) {
	e := w.conn.engine
	if err := w.lockErr.Load(); err != nil {
		return true, errorReply(dataset.ClientError(*err, request.NoSlot))
	}
	if !e.Node.Clustered() {
		return false, nil
	}
	for key := range w.cmd.Keys {
		p := e.Partition(key)
		if l := p.Locks(); l == nil || !l.Writes(key) {
			continue
		}
		batch := p.Pending()
		e.Background.Go(func() {
			if err := e.AwaitBatches(batch); err != nil {
				w.lockErr.Store(&err)
			}
			w.queued.Wake()
		})
		return true, nil
	}
	return false, nil
}

func errorReply(err error) []byte {
	var w resp.Writer
	request.WriteError(&w, err)
	return w.Buf
}

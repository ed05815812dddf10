package read

import (
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file makes reads wait for cross-partition transactions. Such a transaction is acknowledged
// to its client before the partitions have applied its writes. Until then, each partition holds it
// as a prepared transaction, which locks its keys (see package txn). To avoid returning a stale
// value, a read of a key that the transaction writes must wait for the transaction to finish. This
// applies at every consistency level except wire.Local.
//
// A multi-key read checks for transaction locks while it holds its stripe locks, the mutexes that
// protect its keys in the table. Otherwise, between the check and the read, a transaction could
// write key A and a later request could write key B. The read would then return the old value of A
// together with the new value of B.

// isLocked reports whether r must wait for a prepared transaction in the barrier's partition. In
// the common case that there is no such transaction, the check costs one atomic load.
func (b *readBarrier) isLocked(r *request.Request) bool {
	l := b.partition.Locks()
	// A request with AtLeader uses the Local level only to skip the barrier (see levelOf), so it
	// must still wait for transactions.
	obeysLocks := b.level != wire.Local || r.AtLeader
	return l != nil && obeysLocks && b.err == nil && readsWrittenKey(r, l)
}

// readsWrittenKey reports whether r reads a key that a transaction in l writes. A native SCAN may
// read any key.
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

// blockedByLock reports whether the current read must wait for a prepared transaction. If so, it
// adds the transaction to x.pending.prepared. The executor must hold all its stripe locks.
func (x *executor) blockedByLock(r *request.Request) bool {
	for _, b := range x.pending.barriers {
		if b.isLocked(r) {
			x.pending.prepared = append(x.pending.prepared, b.partition.Prepared())
			return true
		}
	}
	return false
}

// findPrepared collects the prepared transactions that a SCAN or GETBATCH must wait for. These
// reads do not promise a single point in time, so they wait only once. If they checked again after
// waiting, they might never find all their keys unlocked.
func (rd *pendingRead) findPrepared(r *request.Request) {
	if r.Form != request.MultiOp && r.Form != request.NativeQuery {
		// Other reads check while they hold their stripe locks. See blockedByLock.
		return
	}
	if rd.waited {
		return
	}
	for _, b := range rd.barriers {
		if b.isLocked(r) {
			rd.prepared = append(rd.prepared, b.partition.Prepared())
		}
	}
}

// awaitPrepared arranges for a deferred read to resume when the transactions in rd.prepared have
// finished.
func (rd *pendingRead) awaitPrepared() {
	data := rd.reader.service
	prepared := rd.prepared
	rd.prepared = nil
	rd.waited = true
	data.Background.Go(func() {
		rd.waitErr = data.AwaitBatches(prepared...)
		rd.reply.Done()
	})
}

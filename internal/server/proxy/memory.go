package proxy

import (
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// This file charges the reply of a call to its lease, and waits for memory. Package pipeline
// documents the rules.

// spareDivisor is the fraction of the free memory that replies may take without a reservation.
const spareDivisor = 8

func (e environment) SpareBytes() int {
	buffers := e.c.proxy.Buffers
	if buffers.Waiting() > 0 {
		return 0
	}
	return int(buffers.Available() / spareDivisor / max(e.c.cluster.inProgress.Load(), 1))
}

func (e environment) IsOverdrawn() bool {
	isOverdrawn := &e.c.cluster.isOverdrawn
	if isOverdrawn.Load() && e.c.proxy.Buffers.Available() > 0 {
		isOverdrawn.Store(false)
	}
	return isOverdrawn.Load()
}

// lease returns the lease that pays for the call's reply.
func (f *call) lease() *budget.Lease {
	if f.whole != nil {
		return &f.partLease
	}
	return f.Members[0].Reply.Lease
}

// ReserveReply implements nodeclient.Reserver. It charges the lease for a reply that is arriving, or
// returns false if the reply has to be discarded.
func (f *call) ReserveReply(size int) bool {
	if size <= request.SmallReplyBytes || f.whole != nil { // the request's own charge covers these
		return true
	}
	lease := f.lease()
	missing := max(size-lease.Used(), 0)
	switch {
	case !f.MustDiscard(size) && lease.TryGrow(missing):
	case f.MayDiscard(size):
		f.needed = size
		return false
	default:
		lease.Force(missing)
		if size > budget.Prompt*len(f.Members) && size > f.ReplyLimit {
			f.conn.cluster.isOverdrawn.Store(true)
		}
	}
	return true
}

// chargeReply accounts for the reply to an attempt that has ended, or discards it.
func (f *call) chargeReply() {
	if f.needed > 0 || !f.ReserveReply(len(f.reply.Body)) {
		f.reply = wire.Response{}
	}
}

// releaseMemory frees the memory of an attempt that has failed, so that the call holds none while it
// waits.
func (f *call) releaseMemory() {
	lease := f.lease()
	switch r := &f.Result; {
	case r.NeededBytes > 0 && f.Need > 0: // keep the place in the queue
		lease.Shrink(lease.Used())
		lease.Trim()
	// The partition will have space within moments, unless this very call keeps it from freeing any.
	case r.Reason == wire.ReplyBudget && !f.MayHaveWritten():
	default:
		lease.Close()
	}
}

// awaitMemory performs the action AwaitMemory.
func (f *call) awaitMemory() {
	c := f.conn
	lease := f.lease()
	f.Result = forward.Result{}
	// Only the queue lets a lease forget that it has been refused memory.
	if lease.Err() == nil && lease.Reserve(f.Need) {
		c.post(f)
		return
	}
	c.holdSlots(0) // as in awaitTurn
	until := f.WaitUntil
	if !f.expiresAt.IsZero() && f.expiresAt.Before(until) {
		until = f.expiresAt
	}
	lease.Await(f.Need, until.Sub(c.now), func(err error) {
		// A client that has left would never receive what its write removes.
		if err == nil && !f.ReadOnly && c.client.State().HungUp.Load() {
			err = budget.ErrWaited
		}
		f.err = err
		c.post(f)
	})
}

// endWait reports the end of AwaitMemory.
func (f *call) endWait() {
	if f.err != nil {
		f.setResult()
		f.lease().Close()
	}
	f.conn.pipeline.Resume(f.conn.now, &f.Call)
}

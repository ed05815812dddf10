package pipeline

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file ensures that a blocked client receives a pushed element before the pushing connection
// can remove it again.
//
// In Redis, the pipeline RPUSH q last; DEL q delivers the element to a client that is blocked on q.
// In a cluster, the blocked client pops the element with a separate request, which the DEL could
// overtake. Preventing that takes both sides, because only the proxy knows that the same client
// sent both commands (Arrival.AtRisk), and only the leader knows which clients are blocked. The DEL
// is therefore marked with AwaitsHandover. If no client is blocked on q, the mark has no effect.
// Otherwise the leader rejects the DEL until that client has been served, and the DEL is retried.
//
// Some calls are not sent to the leader of q, such as FLUSHALL, or a cross-partition DEL when the
// coordinator does not lead q. For these, the driver first probes the leader with a marked read of
// q, and the call is sent once that read has succeeded.

// handoverPause is the delay between attempts of a marked call.
const handoverPause = time.Millisecond

// handover holds the state of a call that may have to wait for blocked clients.
type handover struct {
	isMarked bool
	keys     [][]byte // the keys that are at risk; a bundle finds them again when it is split

	firstRejected time.Time // zero if the call has not had to wait
	fetchingSince time.Time // when the leader first reported that a client is fetching its element
}

// protectKeys makes a new call wait until the clients that are blocked on keys have received their
// elements.
func (c *Call) protectKeys(keys [][]byte) {
	if len(keys) == 0 {
		return
	}
	c.handover.keys = keys
	c.handover.isMarked = true
	c.Members[0].mayRemovePushed = true
	if c.Delegated || c.contents.kind == keylessCall || c.Partition == AnyPartition {
		c.probeBeforeAttempt()
	}
}

// probeBeforeAttempt replaces a call's mark with a probe of its keys.
func (c *Call) probeBeforeAttempt() {
	c.ProbeKeys = c.handover.keys
	c.handover.isMarked = false
	c.attempts.needsPreparation = true
}

// setHandover marks the next attempt if necessary. The mark is omitted once the call has waited for
// request.MaxHandover. It is also omitted for a write that may already have been executed, because
// that write must not be rejected.
func (c *Call) setHandover(now time.Time) {
	h := &c.handover
	isOverdue := !h.firstRejected.IsZero() && now.Sub(h.firstRejected) > request.MaxHandover
	c.AwaitsHandover = h.isMarked && !c.attempts.isInDoubt && !isOverdue
	if !h.fetchingSince.IsZero() {
		c.Waited = now.Sub(h.fetchingSince)
	}
}

// isRejectedForHandover reports whether the latest attempt was rejected because of its mark.
func (c *Call) isRejectedForHandover() bool {
	return c.AwaitsHandover && (c.Result.Reason == wire.Handover || c.Result.Reason == wire.PushPending)
}

// pauseForHandover schedules the next attempt after the leader has rejected a marked call.
func (p *Pipeline) pauseForHandover(c *Call) {
	h := &c.handover
	if h.firstRejected.IsZero() {
		h.firstRejected = p.now
	}
	if h.fetchingSince.IsZero() && c.Result.Reason == wire.Handover {
		h.fetchingSince = p.now
	}
	p.pause(c, p.now.Add(handoverPause))
}

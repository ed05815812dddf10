package proxy

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file implements a fast path for reads that this node can serve itself while the connection
// has no pending requests.
//
// Such a read does not need a forwardedRequest. It stays in the input buffer until its read barrier
// (the check that the replica is up to date) has passed, and the engine then writes the reply
// directly to the output. A pipeline of reads is therefore almost as cheap as on a standalone node,
// and replies are produced only as fast as the client consumes them. If the engine cannot serve the
// read immediately, it is forwarded like any other request.
//
// A few reads that are interleaved with writes do not take the fast path. It is cheaper to bundle
// them with the writes, because reads in a log entry do not need a read barrier.

// readRun tracks a connection's current run of consecutive reads, in order to decide whether they
// should take the fast path.
type readRun struct {
	inInput bool // the current input contained a read
	mixed   bool // the last request that had to be forwarded followed a read
	length  int  // reads forwarded since then that this node could have served
}

// interrupt ends the run because of a request that cannot take the fast path.
func (run *readRun) interrupt() {
	run.mixed = run.inInput
	run.length = 0
}

// InterruptReads ends the current run of reads. The front end must call it for every command that
// it leaves pending. Otherwise, each read between two such commands would wait for a separate read
// barrier.
func (c *ConnBackend) InterruptReads() { c.reads.interrupt() }

// maxForwardedRun is the number of consecutive reads that may join a bundle of writes. Any further
// reads wait for the writes to complete, and then take the fast path.
const maxForwardedRun = request.MaxReadsInEntry

// maxLocalWaits limits how many times one pipeline pauses in order to return to the fast path.
const maxLocalWaits = 2

// tryLocalRead tries the fast path. It returns true if it has either executed the read or stored an
// error in out that makes the front end resubmit it later. It returns false if the request must be
// forwarded.
func (c *ConnBackend) tryLocalRead(r *request.Request, out *request.Reply) (handled bool) {
	node := c.nodeBackend
	if node == nil || !r.Ordered() {
		return false
	}
	run := &c.reads
	plainRead := r.Form == request.Single && r.FirstSpec().Kind == command.KindRead && r.FirstSpec().Wait == nil
	// The fast path cannot query the leader for WATCH, record keys for client-side caching, or
	// track indexes for SessionReads.
	needsForwarding := r.AtLeader || r.Tracker != nil || r.Level == wire.SessionReads
	if !plainRead || needsForwarding {
		run.interrupt()
		return false
	}

	run.inInput = true
	serial := &c.order.serial
	if c.pending == 0 && !run.mixed {
		run.length = 0
		if node.TryRead(r, out) {
			c.sessionIndexes = nil // the saved indexes do not cover this read
			return true
		}
	}

	to := routeOf(r, c.Slots())
	hasReplica := to.scope >= 0 && (node.Leads(to.partition) || node.Follows(to.partition))
	if !hasReplica {
		run.interrupt()
		return false
	}

	// This node could serve the read once the pending requests have completed, but waiting for them
	// is worthwhile only for a long run of reads.
	run.length++
	// After this many consecutive reads, the pipeline no longer counts as a mix of reads and
	// writes.
	if run.length >= maxForwardedRun {
		run.mixed = false
	}
	if run.length <= maxForwardedRun || c.pending == 0 || serial.localWaits >= maxLocalWaits {
		return false
	}
	serial.localWaits++
	out.Err = request.ErrProxyWaits // resubmitted after the earlier replies
	return true
}

// WantsPrefetch implements request.Backend. Only reads on the fast path are prefetched here,
// because the engine prefetches the keys of a bundle itself.
func (c *ConnBackend) WantsPrefetch() bool {
	return c.reads.inInput && c.pending == 0 && c.nodeBackend.WantsPrefetch()
}

// Prefetch implements request.Backend.
func (c *ConnBackend) Prefetch(commands []request.Command, _ []request.Op) {
	c.nodeBackend.Prefetch(commands, nil)
}

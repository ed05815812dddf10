package proxy

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file is a shortcut for reads that this node can answer while no earlier request is pending. Such a read
// needs no forwardedRequest. It stays in the input buffer until its read barrier has passed, and then the
// engine writes the reply to the output. So a pipeline of reads costs nearly as little as on a single node, and
// replies are made only as fast as the client takes them. If the engine cannot answer immediately, the read is
// forwarded like any other request.
//
// A few reads among writes are cheaper in the bundle of those writes, because they need no read barrier there.

// readRun decides whether the reads of a connection are executed immediately.
type readRun struct {
	inInput bool // the current input has had a read
	mixed   bool // the last request that had to be forwarded came after a read in the same input
	length  int  // reads that were forwarded since then, although this node can answer them
}

// interrupt ends the run at a request that this node cannot answer by itself.
func (run *readRun) interrupt() {
	run.mixed = run.inInput
	run.length = 0
}

// InterruptReads must be called for a command that the front end leaves pending. Otherwise each read between two
// such commands would wait for its own barrier.
func (c *ConnBackend) InterruptReads() { c.reads.interrupt() }

// maxForwardedRun is the number of consecutive reads that may join a bundle of writes. Further reads wait for
// the replies to the writes, and then take the shortcut.
const maxForwardedRun = request.MaxReadsInEntry

// maxLocalWaits limits how often a pipeline waits in that way.
const maxLocalWaits = 2

// tryLocalRead executes a read immediately, or makes it wait with an error in out. It returns false if the request
// must be forwarded.
func (c *ConnBackend) tryLocalRead(r *request.Request, out *request.Reply) (handled bool) {
	node := c.nodeBackend
	if node == nil || !r.Ordered() {
		return false
	}
	run := &c.reads
	plainRead := r.Form == request.Single && r.FirstSpec().Kind == command.KindRead && r.FirstSpec().Wait == nil
	// Only a forwardedRequest goes to the leader for WATCH, and records the keys for a client's cache and the
	// indexes for SessionReads.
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
			c.sessionIndexes = nil // they would miss the index of this read
			return true
		}
	}

	to := routeOf(r, c.Slots())
	hasReplica := to.scope >= 0 && (node.Leads(to.partition) || node.Follows(to.partition))
	if !hasReplica {
		run.interrupt()
		return false
	}

	// This node could answer the read after the pending requests. Waiting for them pays only for a long run.
	run.length++
	if run.length >= maxForwardedRun {
		run.mixed = false
	}
	if run.length <= maxForwardedRun || c.pending == 0 || serial.localWaits >= maxLocalWaits {
		return false
	}
	serial.localWaits++
	out.Err = request.ErrProxyWaits // the front end repeats it after the earlier replies
	return true
}

// WantsPrefetch implements request.Backend. The engine prefetches the keys of a bundle itself.
func (c *ConnBackend) WantsPrefetch() bool {
	return c.reads.inInput && c.pending == 0 && c.nodeBackend.WantsPrefetch()
}

// Prefetch implements request.Backend.
func (c *ConnBackend) Prefetch(commands []request.Command, _ []request.Op) {
	c.nodeBackend.Prefetch(commands, nil)
}

package proxy

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file is a shortcut for reads that this node can answer while no earlier request is pending. Such a read
// needs no forwardedRequest. It stays in the input buffer until its read barrier has passed, and then the
// engine writes the reply to the output. So a pipeline of reads costs nearly as little as on a single node, and
// replies are made only as fast as the client takes them. If the engine cannot answer at once, the read is
// forwarded like any other request.
//
// A few reads among writes are cheaper in the bundle of those writes, because they need no read barrier there.

// readRun decides whether the reads of a connection are executed at once.
type readRun struct {
	inInput bool // the current input has had a read
	mixed   bool // the last request that had to be forwarded came after a read in the same input
	length  int  // reads that were forwarded since then, although this node can answer them
}

// maxForwardedRun is the number of consecutive reads that may join a bundle of writes. Further reads wait for
// the replies to the writes, and then take the shortcut.
const maxForwardedRun = request.MaxReadsInEntry

// tryLocalRead executes a read at once, or lets it wait with an error in out. It returns false if the request
// must be forwarded. That includes reads at the level SessionReads and reads of a client with a cache, because
// only a forwardedRequest records their indexes and keys.
func (c *ConnBackend) tryLocalRead(r *request.Request, out *request.Reply) (handled bool) {
	if c.nodeBackend == nil || !r.Ordered() {
		return false
	}
	run := &c.reads
	isRead := r.Form == request.Single && r.Commands[0].Spec.Kind == command.KindRead &&
		r.Commands[0].Spec.Wait == nil && !r.AtLeader && r.Tracker == nil && r.Level != wire.SessionReads
	run.inInput = run.inInput || isRead
	if isRead && c.pending == 0 && !run.mixed {
		run.length = 0
		if c.nodeBackend.TryRead(r, out) {
			c.sessionIndexes = nil // they would miss the index of this read
			return true
		}
	}
	if isRead {
		to := routeOf(r, c.Slots())
		isRead = to.scope >= 0 && (c.nodeBackend.Leads(to.partition) || c.nodeBackend.Follows(to.partition))
	}
	if !isRead {
		run.mixed = run.inInput
		run.length = 0
		return false
	}
	run.length++
	run.mixed = run.mixed && run.length < maxForwardedRun
	if run.length <= maxForwardedRun || c.pending == 0 {
		return false
	}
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

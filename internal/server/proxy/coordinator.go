package proxy

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A request with keys in several partitions is still one partitionRequest. It belongs to the partition of its
// first key, which stores its session. But another node may execute it:
//
//	MSET a 1 b 2              the coordinator, with the flag wire.CommandAcross
//	MGET a b                  this node, or in a router the leader of a
//	EVAL script 1 a           the leader of a. If the script uses b, the reply is NEEDS_COORDINATOR,
//	                          and the next attempt has the flag
//
// All requests of a stream go to one node. So a pipeline must wait for a commit whenever the destination
// changes, for example in a series of transactions on random keys. If that happens often, the stream goes via
// the coordinator: the coordinator executes all its requests, also those within one partition, and commits them
// together. After a failure there, a request goes to its own leader.

// goesToCoordinator reports whether the request has the flag that sends it to the coordinator.
func (p *partitionRequest) goesToCoordinator() bool {
	return p.req.Op == wire.OpCommand && p.req.OpFlags&wire.CommandAcross != 0
}

// markCrossPartition prepares a request whose declared keys are in several partitions.
func (f *forwardedRequest) markCrossPartition(r *request.Request) {
	if r.OnlyReads() {
		f.streamable = false // in a stream, the reply would have to be stored in a log entry
	} else {
		f.parts[0].req.OpFlags |= wire.CommandAcross
	}
}

// isKnownCrossPartition reports whether a request has a script that has recently needed the coordinator.
func (c *Cluster) isKnownCrossPartition(r *request.Request, nowMs int64) bool {
	for i := range r.Commands {
		if cmd := &r.Commands[i]; cmd.Spec.IsScript() && c.crossPartitionScripts.Has(cmd.Args[1], nowMs) {
			return true
		}
	}
	return false
}

// recordCrossPartition records that a request has needed the coordinator. It ignores transactions, because
// there any of the commands may be the reason.
func (c *Cluster) recordCrossPartition(r *request.Request, nowMs int64) {
	if r.Form == request.Single && r.FirstSpec().IsScript() {
		c.crossPartitionScripts.Add(r.Commands[0].Args[1], nowMs)
	}
}

// atCoordinator is the destination of requests that need the coordinator. No partition has this number.
const atCoordinator = ring.Slots

// destination returns the partition whose leader can execute the request, or atCoordinator. A script that has
// recently needed the coordinator goes there immediately, which saves a refused attempt.
func (p *partitionRequest) destination() int {
	f := p.parent
	c := f.conn
	flagged := (p.goesToCoordinator() && !p.viaCoordinator) || (f.crossPartition && f.streamable)
	if flagged || (f.program != nil && c.cluster.isKnownCrossPartition(&f.program.Request, c.nowMs)) {
		return atCoordinator
	}
	return p.partition
}

// chooseNode directs the next attempt to the request's destination, or to the coordinator if viaCoordinator is set.
func (p *partitionRequest) chooseNode(viaCoordinator bool) {
	needed := p.destination() == atCoordinator
	if p.viaCoordinator {
		p.req.OpFlags &^= wire.CommandAcross
	}
	if needed || viaCoordinator {
		p.req.OpFlags |= wire.CommandAcross
	}
	p.viaCoordinator = viaCoordinator && !needed
}

const (
	// A stream goes via the coordinator if its destination changes minChanges times within lookAhead requests.
	minChanges = 4
	lookAhead  = 64
	// maxDepthViaCoordinator is the length after which a stream no longer goes via the coordinator. The next
	// stream decides again, because the workload may have changed.
	maxDepthViaCoordinator = 256
)

// changesDestinationOften reports whether the stream that begins with the request should go via the coordinator.
func (f *forwardedRequest) changesDestinationOften() bool {
	changes := 0
	for n := 0; f.scope == allPartitions && n < lookAhead && f.next.continuesStream(); n++ {
		if !f.hasStreamSuccessor() {
			changes++
		}
		f = f.next
	}
	return changes >= minChanges
}

// mayGoViaCoordinator reports whether the coordinator may execute a request that does not need it. The
// coordinator runs it as a job, so a request that already has an idempotency key must have been a job before:
// see chooseJobOrDirect.
func (p *partitionRequest) mayGoViaCoordinator() bool {
	if len(p.parent.marked) > 0 && !p.parent.conn.jobsTakeAnything() { // an older one ignores the mark
		return false
	}
	return !p.failedViaCoordinator && (p.key.session == nil || p.req.OpFlags&wire.CommandJob != 0)
}

// redirectToCoordinator handles the reply NEEDS_COORDINATOR: the next attempt goes there. A worker may call it.
func (p *partitionRequest) redirectToCoordinator() {
	f := p.parent
	p.req.OpFlags |= wire.CommandAcross
	if f.program != nil {
		f.conn.cluster.recordCrossPartition(&f.program.Request, f.conn.proxy.NowMs())
	}
}

package proxy

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A request with keys in several partitions is still one part, and belongs to the partition of its
// first key, which stores its session. Only the node that executes it is another one:
//
//	MSET a 1 b 2              the coordinator, with the flag wire.CommandAcross
//	MGET a b                  this node, or in a router the leader of a
//	EVAL script 1 a           the leader of a. If the script uses b, the reply is NEEDS_COORDINATOR,
//	                          and the next attempt has the flag
//
// A stream has one node, so it must wait for a commit whenever its destination changes. If that happens often,
// it makes a detour: the coordinator executes all its requests, also those within one partition, and commits
// them together. After a failure there, a request goes to its own leader.

// goesToCoordinator reports whether the part goes to the coordinator.
func (p *partitionRequest) goesToCoordinator() bool {
	return p.req.Op == wire.OpCommand && p.req.OpFlags&wire.CommandAcross != 0
}

// markCrossPartition prepares a request whose declared keys are in several partitions.
func (f *forwardedRequest) markCrossPartition(r *request.Request) {
	if r.OnlyReads() {
		f.streamable = false // a stream would store its reply
	} else {
		f.parts[0].req.OpFlags |= wire.CommandAcross
	}
}

// isKnownCrossPartition reports whether a request has a script that has recently needed the coordinator.
func (c *Cluster) isKnownCrossPartition(r *request.Request, nowMs int64) bool {
	for i := range r.Commands {
		if cmd := &r.Commands[i]; request.IsScript(cmd.Spec) && c.crossPartitionScripts.Has(cmd.Args[1], nowMs) {
			return true
		}
	}
	return false
}

// recordCrossPartition records that a request has needed the coordinator. In a transaction, any command may be
// the reason.
func (c *Cluster) recordCrossPartition(r *request.Request, nowMs int64) {
	if r.Form == request.Single && request.IsScript(r.Commands[0].Spec) {
		c.crossPartitionScripts.Add(r.Commands[0].Args[1], nowMs)
	}
}

// atCoordinator is the destination of the parts that need the coordinator. It is no partition.
const atCoordinator = ring.Slots

// destination returns the partition whose leader can execute the part, or atCoordinator. A script goes
// there at once if it will probably end there anyway.
func (p *partitionRequest) destination() int {
	f, c := p.parent, p.parent.conn
	if p.goesToCoordinator() && !p.viaCoordinator ||
		f.program != nil && c.cluster.isKnownCrossPartition(&f.program.Request, c.nowMs) {
		return atCoordinator
	}
	return p.partition
}

// chooseNode directs the next attempt to the part's destination, or with detour to the coordinator.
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
	// A stream makes a detour if its destination changes minChanges times within lookAhead requests.
	minChanges = 4
	lookAhead  = 64
	// maxDepthViaCoordinator is the depth of a stream at which its detour ends. The next stream decides anew.
	maxDepthViaCoordinator = 256
)

// changesDestinationOften reports whether the stream that begins with the request should make a detour.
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

// mayGoViaCoordinator reports whether the coordinator may execute a part that does not need it. That needs a job.
func (p *partitionRequest) mayGoViaCoordinator() bool {
	return !p.failedViaCoordinator && (p.key.session == nil || p.req.OpFlags&wire.CommandJob != 0)
}

// redirectToCoordinator records that a node has asked for the coordinator. It is safe for a worker.
func (p *partitionRequest) redirectToCoordinator() {
	f := p.parent
	p.req.OpFlags |= wire.CommandAcross
	if f.program != nil {
		f.conn.cluster.recordCrossPartition(&f.program.Request, f.conn.proxy.NowMs())
	}
}

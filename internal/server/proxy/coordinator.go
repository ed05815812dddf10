package proxy

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file decides when the proxy sends a request to the coordinator. The coordinator is the
// leader of partition 0, and executes all cross-partition writes.
//
// A request whose keys span partitions is still a single partitionRequest. It belongs to the
// partition of its first key, which stores the result for retries, but it may be executed by a
// different node. With a and b in different partitions:
//
//	MSET a 1 b 2      runs on the coordinator (wire.CommandAcross)
//	MGET a b          runs on this node or, for a router, on the leader of a
//	EVAL script 1 a   runs on the leader of a. If the script accesses b, the reply is
//	                  NEEDS_COORDINATOR, and the next attempt goes to the coordinator
//
// Pipelined writes are sent as a stream, which means that each is sent without waiting for the
// reply to the previous one, and the receiving node enforces their order. All requests in a stream
// must therefore go to the same node, and a pipeline has to wait for a commit whenever its
// destination changes. A series of transactions on random keys would wait at almost every step. If
// the destination changes often, the proxy sends the whole stream via the coordinator, including
// the requests that involve only one partition, and the coordinator commits them together. If such
// a request fails there, it is retried at its own leader.

// goesToCoordinator reports whether the request is currently addressed to the coordinator.
func (p *partitionRequest) goesToCoordinator() bool {
	return p.req.Op == wire.OpCommand && p.req.OpFlags&wire.CommandAcross != 0
}

// markCrossPartition sets up a request whose declared keys span several partitions. A write is
// addressed to the coordinator.
func (f *forwardedRequest) markCrossPartition(r *request.Request) {
	if r.OnlyReads() {
		f.streamable = false // streaming a read would require a log entry for its reply
	} else {
		f.parts[0].req.OpFlags |= wire.CommandAcross
	}
}

// isKnownCrossPartition reports whether r contains a script that recently required the coordinator.
func (c *Cluster) isKnownCrossPartition(r *request.Request, nowMs int64) bool {
	for i := range r.Commands {
		if cmd := &r.Commands[i]; cmd.Spec.IsScript() && c.crossPartitionScripts.Has(cmd.Args[1], nowMs) {
			return true
		}
	}
	return false
}

// recordCrossPartition records that the script in r required the coordinator. It ignores
// transactions, because it cannot tell which of their commands was responsible.
func (c *Cluster) recordCrossPartition(r *request.Request, nowMs int64) {
	if r.Form == request.Single && r.FirstSpec().IsScript() {
		c.crossPartitionScripts.Add(r.Commands[0].Args[1], nowMs)
	}
}

// atCoordinator is the destination of requests that require the coordinator. It is not a valid
// partition number.
const atCoordinator = ring.Slots

// destination returns the partition whose leader can execute the request, or atCoordinator. A
// script that recently required the coordinator is sent there directly, which avoids an attempt
// that would be rejected.
func (p *partitionRequest) destination() int {
	f := p.parent
	c := f.conn
	// Being addressed to the coordinator by choice (viaCoordinator) does not mean that the request
	// requires it.
	flagged := (p.goesToCoordinator() && !p.viaCoordinator) || (f.crossPartition && f.streamable)
	if flagged || (f.program != nil && c.cluster.isKnownCrossPartition(&f.program.Request, c.nowMs)) {
		return atCoordinator
	}
	return p.partition
}

// chooseNode addresses the next attempt to the request's destination, or to the coordinator if
// viaCoordinator is set.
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
	// A stream is sent via the coordinator if its destination changes at least minChanges times
	// within the next lookAhead requests.
	minChanges = 4
	lookAhead  = 64
	// maxDepthViaCoordinator is the maximum length of a stream that is sent via the coordinator by
	// choice. The decision is then made again for the next stream, because the workload may have
	// changed.
	maxDepthViaCoordinator = 256
)

// changesDestinationOften reports whether the stream that starts at f should be sent via the
// coordinator.
func (f *forwardedRequest) changesDestinationOften() bool {
	changes := 0
	for n := 0; f.scope == allPartitions && n < lookAhead && f.next.continuesStream(); n++ {
		// The next request could continue the stream, but has a different destination.
		if !f.hasStreamSuccessor() {
			changes++
		}
		f = f.next
	}
	return changes >= minChanges
}

// mayGoViaCoordinator reports whether the coordinator may execute a request that does not require
// it. The coordinator runs every request as a job, on copies of its keys, and a job's result is
// stored in a different format than an ordinary write's. A request that already has an idempotency
// key (p.key) therefore qualifies only if its earlier attempts were jobs too (see
// chooseJobOrDirect).
func (p *partitionRequest) mayGoViaCoordinator() bool {
	return !p.failedViaCoordinator && (p.key.session == nil || p.req.OpFlags&wire.CommandJob != 0)
}

// redirectToCoordinator handles a NEEDS_COORDINATOR reply by addressing the next attempt to the
// coordinator. It may be called from a worker.
func (p *partitionRequest) redirectToCoordinator() {
	f := p.parent
	p.req.OpFlags |= wire.CommandAcross
	if f.program != nil {
		f.conn.cluster.recordCrossPartition(&f.program.Request, f.conn.proxy.NowMs())
	}
}

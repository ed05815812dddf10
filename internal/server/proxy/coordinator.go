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

// across reports whether the part goes to the coordinator.
func (p *part) across() bool {
	return p.req.Op == wire.OpCommand && p.req.OpFlags&wire.CommandAcross != 0
}

// locate returns the partition of a request's first declared key, or AnyPartition. spans is set if
// there are keys in other partitions, too.
func locate(r *request.Request, slots *ring.Table) (partition int, spans bool) {
	partition = AnyPartition
	for key := range r.Keys() {
		p := slots.Of(key)
		if partition != AnyPartition && p != partition {
			return partition, true
		}
		partition = p
	}
	return partition, false
}

// span prepares a request whose declared keys are in several partitions.
func (f *forward) span(r *request.Request) {
	if r.OnlyReads() {
		f.streams = false // a stream would store its reply
	} else {
		f.parts[0].req.OpFlags |= wire.CommandAcross
	}
}

// isKnownToCross reports whether a request has a script that has recently needed the coordinator.
func (c *Cluster) isKnownToCross(r *request.Request, nowMs int64) bool {
	for i := range r.Commands {
		if cmd := &r.Commands[i]; request.IsScript(cmd.Spec) && c.crossing.Has(cmd.Args[1], nowMs) {
			return true
		}
	}
	return false
}

// noteCrossing records that a request has needed the coordinator. In a transaction, any command may be
// the reason.
func (c *Cluster) noteCrossing(r *request.Request, nowMs int64) {
	if r.Form == request.Single && request.IsScript(r.Commands[0].Spec) {
		c.crossing.Add(r.Commands[0].Args[1], nowMs)
	}
}

// skipLeader sends the next attempt of a script or transaction to the coordinator, if it will probably
// end there anyway.
func (p *part) skipLeader() {
	f := p.forward
	if f.program != nil && f.conn.cluster.isKnownToCross(&f.program.Request, f.conn.nowMs) {
		p.req.OpFlags |= wire.CommandAcross
	}
}

// turnToCoordinator records that a node has asked for the coordinator. It is safe for a worker.
func (p *part) turnToCoordinator() {
	f := p.forward
	p.req.OpFlags |= wire.CommandAcross
	if f.program != nil {
		f.conn.cluster.noteCrossing(&f.program.Request, f.conn.proxy.NowMs())
	}
}

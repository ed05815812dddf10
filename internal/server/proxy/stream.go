package proxy

import (
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A write, script or transaction does not wait for the reply to the previous one of its scope. It is sent
// immediately, and names the sequence number of that predecessor. The partition or the coordinator executes it
// only if the predecessor was executed, and otherwise refuses it with BUSY.
//
//	RPUSH q a   sequence 7            ─▶ lost with the old leader
//	RPUSH q b   sequence 8, after 7   ─▶ refused by the new leader
//	RPUSH q a   sequence 7            ─▶ executed, or answered from the session
//	RPUSH q b   sequence 9            ─▶ executed
//
// So only the first request of a stream is ever retried by a worker. The others are sent again behind a
// new attempt of their predecessor, or when they have become the first (go-back-N).

// streamLink is the position of a request in its queue (order.go), and in its stream.
type streamLink struct {
	streamable  bool              // it may be part of a stream
	prev, next  *forwardedRequest // nil: none, or prev has its result
	prevAttempt int               // the number of prev's attempt behind which this request was last sent
	depth       int               // how many requests of the stream were sent before it; 0 for the first
	// prevKey is the idempotency key of a predecessor that already has its result. It is released only when
	// this request is answered, because the partition needs the predecessor's stored result to accept this
	// request.
	prevKey writeKey
}

// firstMaxDepth is ConnBackend.maxDepth of a new connection. It grows with each reply.
const firstMaxDepth = maxForwards

// shortenStreams lowers maxDepth to a quarter when a stream has to be sent again. Otherwise a stream of n
// failing writes would cost n²/2 attempts, because each failure repeats all later writes.
func (c *ConnBackend) shortenStreams() { c.maxDepth = min(c.maxDepth, firstMaxDepth)/4 + 1 }

// mayStream reports whether the request can be part of a stream.
func (f *forwardedRequest) mayStream() bool {
	return f.streamable && !f.onWorker && f.partition != AnyPartition && f.bytes <= client.MaxOrderedBytes
}

// continuesStream reports whether the request may be sent before its predecessor has its reply, if one node
// gets both. f may be nil.
func (f *forwardedRequest) continuesStream() bool {
	return f != nil && f.prev != nil && f.mayStream() && f.prev.mayStream()
}

// hasStreamSuccessor reports whether the next request continues the stream of this one, and has the same destination.
func (f *forwardedRequest) hasStreamSuccessor() bool {
	return f.next.continuesStream() && f.next.parts[0].destination() == f.parts[0].destination()
}

// sendSuccessors sends the rest of the stream behind a new attempt.
func (f *forwardedRequest) sendSuccessors() {
	for next := f.next; next != nil && next.sendBehindPredecessor(); {
		next = next.next
	}
}

// sendBehindPredecessor sends the request behind the current attempt of its predecessor, if it needs another attempt
// and may have one. It reports whether it has sent the request.
func (f *forwardedRequest) sendBehindPredecessor() bool {
	c := f.conn
	prev := f.prev
	p := &f.parts[0]
	if !f.continuesStream() || f.skipped || prev.depth >= c.maxDepth || c.closed() {
		return false
	}
	if !prev.firstRefusal.IsZero() { // see handover.go
		return false
	}
	before := &prev.parts[0]
	needsAttempt := p.phase == unsent || (p.phase == answered && !p.hasFinalResult())
	// The request names the predecessor by its idempotency key, and follows each of its attempts at most once.
	mayFollow := before.phase == sent && before.key.session != nil && before.count != f.prevAttempt
	if !needsAttempt || !mayFollow {
		return false
	}
	// All requests of a stream must go to the same node, because only that node can keep their
	// order.
	destination := p.destination()
	streamAtCoordinator := before.goesToCoordinator()
	followsStream := streamAtCoordinator && prev.depth < maxDepthViaCoordinator && p.mayGoViaCoordinator()
	toCoordinator := destination == atCoordinator || followsStream
	sameNode := toCoordinator == streamAtCoordinator && (toCoordinator || destination == before.partition)
	if !sameNode {
		return false
	}

	p.chooseNode(toCoordinator)
	p.chooseJobOrDirect()
	if !p.setIdempotencyKey(before.key) {
		return false
	}
	p.req.Flags |= wire.FlagAfter
	p.req.After = before.key.sequence
	p.req.AfterPartition = uint16(before.partition)
	f.prevAttempt = before.count
	f.depth = prev.depth + 1
	p.attempt()
	return true
}

// chooseJobOrDirect marks a request of a stream to run as a job, if others of the stream do. A direct write
// would reach the log before the jobs that precede it, and be refused. A job also stores the reply of a read,
// which the next request needs as proof that its predecessor was executed.
//
// The stored results of the two forms differ, so all attempts with one key must have the same form.
func (p *partitionRequest) chooseJobOrDirect() {
	f := p.parent
	amongJobs := f.scope == allPartitions && (p.goesToCoordinator() || f.conn.order.hasJobs)
	if amongJobs && p.key.session == nil {
		p.req.OpFlags = p.req.OpFlags&^wire.CommandReads | wire.CommandJob
		p.req.Flags &^= wire.FlagConsistency
		f.expectNoScript()
	}
}

// passKeyToNext passes the key of a request that has its result to the next one, if that is in flight: see
// streamLink.prevKey.
func (f *forwardedRequest) passKeyToNext() {
	if next := f.next; next != nil && next.parts[0].phase == sent {
		next.prevKey = f.parts[0].key
		f.parts[0].key = writeKey{}
	}
}

// leaveStream lets the connection's streams grow after a request of a stream has got its reply.
func (f *forwardedRequest) leaveStream() {
	if !f.streamable {
		return
	}
	c := f.conn
	c.maxDepth++
	if f.program != nil {
		c.window.Widen() // once more than usual: each round trip of scripts costs a commit
		c.streamsScripts = f.hasStreamSuccessor() || f.prevAttempt != 0
	}
}

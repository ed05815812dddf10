package proxy

import (
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A write, script or transaction does not wait for the reply to the previous one of its scope. It is sent
// at once, and names the sequence number of that predecessor. The partition or the coordinator executes it
// only if the predecessor was executed, and otherwise refuses it with BUSY.
//
//	RPUSH q a   sequence 7            ─▶ lost with the old leader
//	RPUSH q b   sequence 8, after 7   ─▶ refused by the new leader
//	RPUSH q a   sequence 7            ─▶ executed, or answered from the session
//	RPUSH q b   sequence 9            ─▶ executed
//
// So only the first request of a stream is ever retried by a worker. The others are sent again behind a
// new attempt of their predecessor, or when they have become the first (go-back-N).

// link is the place of a request in its queue (order.go), and in its stream.
type link struct {
	streams    bool     // it may be part of a stream
	prev, next *forward // nil: none, or prev has its result
	behind     int      // the attempt of prev that the last attempt has followed
	depth      int      // attempts in the stream before the last one, since one without a predecessor
	// held is the key of a predecessor that has its result. The partition must not forget that result
	// before it has seen this request.
	held writeKey
}

// firstMaxDepth is Conn.maxDepth of a new connection. It grows with each reply.
const firstMaxDepth = maxForwards

// shortenStreams is called when a stream is sent again. Otherwise n failing writes would be sent n²/2 times.
func (c *Conn) shortenStreams() { c.maxDepth = min(c.maxDepth, firstMaxDepth)/4 + 1 }

// mayStream reports whether the request can be part of a stream.
func (f *forward) mayStream() bool {
	return f.streams && !f.onWorker && f.partition != AnyPartition && f.bytes <= client.MaxOrderedBytes
}

// continuesStream reports whether the request may be sent before its predecessor has its reply, if one node
// gets both. f may be nil.
func (f *forward) continuesStream() bool {
	return f != nil && f.prev != nil && f.mayStream() && f.prev.mayStream()
}

// isFollowed reports whether the next request continues the stream of this one without a detour.
func (f *forward) isFollowed() bool {
	return f.next.continuesStream() && f.next.parts[0].destination() == f.parts[0].destination()
}

// sendFollowers sends the rest of the stream behind a new attempt.
func (f *forward) sendFollowers() {
	for next := f.next; next != nil && next.follow(); {
		next = next.next
	}
}

// follow sends the request behind the present attempt of its predecessor, if it needs another attempt
// and may have one. It reports whether it has.
func (f *forward) follow() bool {
	c := f.conn
	prev, p := f.prev, &f.parts[0]
	if !f.continuesStream() || f.skipped || prev.depth >= c.maxDepth || c.closed() {
		return false
	}
	before := &prev.parts[0]
	needsAttempt := p.phase == unsent || p.phase == answered && !p.decided()
	if !needsAttempt || before.phase != sent || before.count == f.behind || before.key.session == nil {
		return false
	}
	destination := p.destination()
	across := destination == atCoordinator || before.across() && prev.depth < maxDetour && p.mayDetour()
	if across != before.across() || !across && destination != before.partition { // a stream has one node
		return false
	}
	p.chooseNode(across)
	p.chooseForm()
	if !p.number(before.key) {
		return false
	}
	p.req.Flags |= wire.FlagAfter
	p.req.After, p.req.AfterPartition = before.key.sequence, uint16(before.partition)
	if mutant.On(mutant.UnnamedPredecessor) {
		p.req.After = 0 // bug: relies on the order of the connection
	}
	f.behind, f.depth = before.count, prev.depth+1
	p.attempt()
	return true
}

// chooseForm lets a part of a stream run as a job, if others of the stream do. A direct write would overtake
// the jobs before it, and be refused. A job also stores the reply of a read, which the next request needs.
//
// The stored results of the two forms differ, so all attempts with one key must have the same form.
func (p *part) chooseForm() {
	f := p.forward
	if f.scope == allPartitions && p.key.session == nil && (p.across() || f.conn.order.hasJobs) {
		p.req.OpFlags = p.req.OpFlags&^wire.CommandReads | wire.CommandJob
		p.req.Flags &^= wire.FlagConsistency
	}
}

// holdKey passes the key of a request that has its result to the next one, if that is on its way.
func (f *forward) holdKey() {
	if next := f.next; next != nil && next.parts[0].phase == sent {
		next.held, f.parts[0].key = f.parts[0].key, writeKey{}
	}
}

// leaveStream records that a request has its reply.
func (f *forward) leaveStream() {
	if !f.streams {
		return
	}
	c := f.conn
	c.maxDepth++
	if f.program != nil {
		c.window.Widen() // a second time, because each round trip costs a commit
		c.streamsScripts = f.isFollowed() || f.behind != 0
	}
}

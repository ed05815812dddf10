package pipeline

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// This file implements streams, which let many of a connection's pipelined writes be in flight
// without reordering them. They are unrelated to the Redis data type.
//
// A write, script or transaction is sent without waiting for the reply to the previous one in its
// queue. Instead, it carries the sequence number of that predecessor's idempotency key. The receiver,
// which is the partition's leader or the coordinator, executes it only if the predecessor has been
// executed, and otherwise rejects it with BUSY. A lost call can therefore cause rejections, but
// never reordering. For example, during a failover:
//
//	RPUSH q a   sequence 7            ─▶ lost with the old leader
//	RPUSH q b   sequence 8, after 7   ─▶ rejected by the new leader
//	RPUSH q a   sequence 7            ─▶ executed, or its stored reply is returned
//	RPUSH q b   sequence 9            ─▶ executed
//
// The first write keeps its number, because it may have been executed. The second gets a new one,
// because the rejection proves that it was not.
//
// Recovery follows the go-back-N scheme. Only the head of a queue is ever retried. The others are
// resent either behind a new attempt of their predecessor, or when they reach the head. The head
// never waits for the calls behind it, so a stream always drains from the front.

// streamState is a call's part in a stream.
type streamState struct {
	isEligible  bool // the call stores its reply, so that it can be a predecessor
	depth       int  // position in the stream, starting at 0
	prevAttempt int  // which attempt of its predecessor the call last followed, or 0
	// prevKey is the idempotency key of a predecessor that has already finished. It is not released
	// until this call's attempt returns, because the partition accepts this call only if it still
	// has the predecessor's stored reply.
	prevKey writeKey
}

// streamLimits holds what a connection has learned from its earlier streams.
type streamLimits struct {
	maxDepth int // maximum length of a stream in flight
	// hadPrograms is set if the last script or transaction was part of a stream.
	hadPrograms bool
	// missingScriptAt is when a node last lacked a script (see expectMissingScript).
	missingScriptAt time.Time
}

const (
	// initialMaxDepth is the initial value of maxDepth, which then grows with each reply.
	initialMaxDepth = maxPending
	// MaxStreamedBytes is the size of the largest call that can be part of a stream. The driver must
	// send calls up to this size in order. Larger calls may be overtaken on a shared connection.
	MaxStreamedBytes = 1 << 20
)

// shorten reduces maxDepth to a quarter when a stream has to be resent. Each failure causes all
// later writes to be resent, so without this limit a stream of n failing writes would take n²/2
// attempts.
func (s *streamLimits) shorten() { s.maxDepth = min(s.maxDepth, initialMaxDepth)/4 + 1 }

// mayStream reports whether the call can be part of a stream.
func (c *Call) mayStream() bool {
	runsAlone := c.contents.kind == keylessCall || c.attempts.isSlowToCompile || c.ProbeKeys != nil
	return c.stream.isEligible && !runsAlone && c.Partition != AnyPartition && c.Size() <= MaxStreamedBytes
}

// continuesStream reports whether c may be sent before its predecessor has finished, provided that
// both go to the same node. c may be nil.
func (c *Call) continuesStream() bool {
	if c == nil || c.link.prev == nil {
		return false
	}
	prev := c.link.prev
	return c.mayStream() && prev.mayStream() && c.mayBeAmongJobs() == prev.mayBeAmongJobs()
}

// hasStreamSuccessor reports whether the next call in the queue continues c's stream and has the
// same destination.
func (p *Pipeline) hasStreamSuccessor(c *Call) bool {
	next := c.link.next
	return next.continuesStream() && p.destination(next) == p.destination(c)
}

// sendSuccessors sends as many of the following calls as can be streamed behind c's current attempt.
func (p *Pipeline) sendSuccessors(c *Call) {
	for next := c.link.next; next != nil && p.sendBehindPredecessor(next); {
		next = next.link.next
	}
}

// sendBehindPredecessor sends c as the successor of its predecessor's current attempt, if c needs an
// attempt and the rules for streams allow it. It reports whether it sent the call. A call that is
// not sent here stays in the queue, and is started at the latest when it reaches the head.
func (p *Pipeline) sendBehindPredecessor(c *Call) bool {
	prev := c.link.prev
	if !c.continuesStream() || c.skipped || prev.stream.depth >= p.streams.maxDepth || p.client.Closed.Load() {
		return false
	}
	// Only the head of a queue reserves memory.
	needsAttempt := (c.phase == unsent && c.memory.need == 0) || (c.phase == replied && p.remedyFor(c) != accept)
	if !needsAttempt || !prev.mayBeFollowed() || prev.attempts.count == c.stream.prevAttempt {
		return false
	}
	// All calls in a stream must go to the same node, because order can be enforced only there.
	destination := p.destination(c)
	joinsDetour := prev.ToCoordinator && prev.stream.depth < maxDepthViaCoordinator && c.mayDetour()
	toCoordinator := destination == atCoordinator || joinsDetour
	sameNode := toCoordinator == prev.ToCoordinator && (toCoordinator || destination == prev.Partition)
	if !sameNode {
		return false
	}

	p.chooseNode(c, toCoordinator)
	p.chooseJobOrDirect(c)
	if !p.assignKey(c, prev.attempts.key) {
		return false
	}
	c.After = forward.Predecessor{Sequence: prev.attempts.key.sequence, Partition: prev.Partition}
	c.stream.prevAttempt = prev.attempts.count
	c.stream.depth = prev.stream.depth + 1
	p.attempt(c)
	return true
}

// mayBeFollowed reports whether a successor may be sent behind c's current attempt. The attempt must
// be in flight, with an idempotency key by which it can be named. It must also be likely to succeed,
// because a successor that is lost along with it would have an unknown outcome too.
func (c *Call) mayBeFollowed() bool {
	isLikelyToFail := c.Retry.Number > 0 || !c.handover.firstRejected.IsZero()
	return c.phase == sent && c.attempts.key.session != nil && !isLikelyToFail
}

// mayBeAmongJobs reports whether the call's stream may consist of jobs.
func (c *Call) mayBeAmongJobs() bool { return c.scope == allPartitions || c.contents.serial }

// chooseJobOrDirect makes a streamed call run as a job if other calls in its stream do. A job is
// executed on copies of its keys before it is committed, whereas a direct write is appended to the
// log immediately. A direct write would therefore reach the log ahead of the jobs that precede it,
// and would be rejected. Running as a job also stores the reply of a read, which the node needs in
// order to verify that the next call's predecessor was executed.
//
// Jobs and direct writes store their replies in different formats, so all attempts that share an
// idempotency key must use the same form.
func (p *Pipeline) chooseJobOrDirect(c *Call) {
	isAmongJobs := c.mayBeAmongJobs() && (c.ToCoordinator || c.link.queue.hasJobs)
	if isAmongJobs && c.attempts.key.session == nil {
		c.becomeJob()
		p.expectMissingScript(c)
	}
}

func (c *Call) becomeJob() {
	c.AsJob = true
	c.requireLogEntry()
}

// leaveStream is called when c finishes. It releases c's idempotency key, or passes it to a
// successor that still depends on it, and lets the connection's streams grow.
func (p *Pipeline) leaveStream(c *Call) {
	if next := c.link.next; next != nil && next.phase == sent {
		next.stream.prevKey = c.attempts.key
		c.attempts.key = writeKey{}
	}
	p.shared.sessions.release(&c.attempts.key)
	if !c.stream.isEligible {
		return
	}
	p.streams.maxDepth++
	if c.isProgram() {
		p.load.window.Widen() // widen faster for scripts, where each round trip costs a commit
		p.streams.hadPrograms = p.hasStreamSuccessor(c) || c.stream.prevAttempt != 0
	}
}

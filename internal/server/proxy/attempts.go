package proxy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file implements the state machine that takes a partitionRequest, a client's request on its
// way to the leader of a partition, through its attempts. An attempt is one transmission of the
// request to a node.
//
// The connection's goroutine starts the first attempt and does not wait for the reply. That attempt
// almost always succeeds. If it fails, a worker goroutine passes the request to the Go client (the
// project's client library), which retries it until request-timeout expires. A write carries an
// idempotency key, under which the partition stores its reply, so that a retry does not execute it
// twice.
//
//	unsent ──▶ sent ──▶ replied ───▶ finished
//	            ▲         │  │          ▲
//	            └─────────┘  └▶ retrying┘
//
// Three kinds of retry do not need a worker, and follow the arrow back to sent: resending a stream,
// redirecting a request to the coordinator, and resending a script with its source after NOSCRIPT.
//
// The code uses these terms:
//
//   - A queue holds the requests of one connection that must take effect in order.
//   - A stream is a run of requests in a queue that are in flight together. Each names its
//     predecessor, and the node rejects it unless the predecessor has been executed.
//   - A bundle is a run of commands that is sent as one request. Its members are the commands after
//     the first.
//   - A serial connection uses a single queue for all partitions.
//   - A request gets its turn when the replies to all earlier requests are in the output buffer. A
//     request with a large reply waits for its turn, which bounds the memory used by replies.
//   - The coordinator is the node that executes cross-partition writes.
//   - A handover is the delivery of a pushed element to a blocked client, which a later DEL must
//     wait for.
//   - A bulk job is a script or transaction that processes a large amount of data.

// phase is the state of a partitionRequest.
type phase uint8

const (
	unsent   phase = iota
	sent           // an attempt is in progress, on this node or another
	replied        // the attempt has ended, but its result is not accepted yet
	pausing        // a timer will start the next attempt; see handover.go
	retrying       // a worker owns the request
	finished
)

// attempts records the history of a partitionRequest's attempts, which determines whether and how
// it is retried.
type attempts struct {
	phase            phase
	count            int
	retriable        bool // another attempt could have a different result
	needsCoordinator bool // the last reply was NEEDS_COORDINATOR
	keyReserved      bool // the last reply was request.ErrKeyReserved
	streamed         bool // the last attempt named a predecessor
	// viaCoordinator is set if the last attempt was sent to the coordinator by choice, even though
	// a single partition could have executed it (see changesDestinationOften). failedViaCoordinator
	// is set once such an attempt has failed.
	viaCoordinator, failedViaCoordinator bool
	// mayHaveExecuted is set if the outcome of some attempt is unknown, for example because the
	// connection was lost. The write must then keep its idempotency key. mayHaveExecutedBefore is
	// the value that mayHaveExecuted had before the last attempt.
	mayHaveExecuted, mayHaveExecutedBefore bool
	// unavailableErr holds the last error before a worker took over, if that error said that the
	// partition had no leader. If the worker times out, the client receives this error, which is
	// more informative than a timeout.
	unavailableErr *wire.Error
	// droppedBytes is the size of the last reply that chargeReply discarded because memory was
	// short.
	droppedBytes int
	// key is the write's idempotency key. It is zero if the key is chosen by the Go client or by a
	// native client.
	key writeKey
}

// begin starts an attempt for the request at the head of a queue, and sends the rest of its stream
// behind it. If the request must wait for its turn, begin is called again later. A request that may
// block is passed to a worker instead.
func (p *partitionRequest) begin() {
	f := p.parent
	if p.needsTurn() {
		f.awaitTurn()
		return
	}
	isNewRead := f.serial && f.writes == 0 && p.count == 0
	if isNewRead && !f.next.continuesStream() {
		f.streamable = false // no successor depends on a stored reply
	}
	p.setReplyLimit()
	viaCoordinator := p.mayGoViaCoordinator() && f.changesDestinationOften()
	p.chooseNode(viaCoordinator)
	// If the previous script was part of a stream, expect that more scripts will follow this one
	// too.
	expectsScripts := f.program != nil && f.mayStream() && f.conn.streamsScripts
	isSerialBundle := f.serial && f.streamable && len(f.members) > 0
	if viaCoordinator || f.hasStreamSuccessor() || expectsScripts || isSerialBundle {
		p.chooseJobOrDirect()
	}
	if p.count > 0 {
		f.conn.shortenStreams()
	}
	switch {
	case f.onWorker, p.partition == AnyPartition, f.conn.closed():
		p.retry()
	// No idempotency key is available right now, so leave the write to the Go client, which picks
	// its own.
	case p.req.Writes() && !p.setIdempotencyKey(writeKey{}):
		p.retry()
	default:
		f.depth = 0
		p.attempt()
		f.sendSuccessors()
	}
}

// attempt sends p.req once, without blocking. The result is returned through ConnBackend.post.
func (p *partitionRequest) attempt() {
	f := p.parent
	c := f.conn
	p.phase = sent
	p.count++
	p.streamed = f.prev != nil
	p.needsCoordinator = false
	p.mayHaveExecutedBefore = p.mayHaveExecuted
	p.setHandoverFlag()
	if p.mayHaveExecuted {
		p.req.Flags &^= wire.FlagProbe // matches what the Go client does on a retry
	}
	p.dropReply()
	if len(f.parts) == 1 {
		p.reply.Body = f.clientReply.W.Buf[:0]
	}
	if len(f.members) > 0 { // preallocate, because a bundle's reply grows in small steps
		expected := (1 + len(f.members)) * c.window.Largest
		p.reply.Body = slices.Grow(p.reply.Body, min(expected, workerBytes))
	}
	if f.ownDeadline {
		p.req.Flags |= wire.FlagDeadline
		p.req.DeadlineMs = c.cluster.timeoutMs()
	}
	if p.isForThisNode() {
		p.executeLocally()
		return
	}
	c.cluster.connected().Send(c.ctx, p.partition, c.clientLane, &p.req, &p.reply, p)
}

// Receive implements Receiver.
func (p *partitionRequest) Receive(err error, retriable bool) {
	p.err = err
	p.retriable = retriable
	p.chargeReply()
	p.parent.conn.post(p)
}

// handleReturn advances the state machine after an attempt has ended, a worker has finished or a
// pause has expired. It runs on the connection's goroutine.
//
// Only the request at the head of a queue may accept its result. A request further back in a stream
// either keeps its result until it reaches the head, or is resent behind a newer attempt of its
// predecessor.
func (p *partitionRequest) handleReturn() {
	f := p.parent
	if p.phase == retrying {
		p.accept()
		return
	}
	if p.phase == pausing {
		p.begin()
		return
	}
	if p.local.running && !p.resumeLocally() {
		return
	}
	p.phase = replied
	f.conn.cluster.sessions.release(&f.prevKey)
	if !p.executed() {
		p.recordFailure()
		p.renewDeadline()
	}
	if f.prev == nil {
		p.acceptOrRetry()
	} else if f.sendBehindPredecessor() {
		f.sendSuccessors()
	}
}

// executed reports whether the last attempt executed the command and returned its reply. For a
// write, this implies that the partition has stored the reply.
func (p *partitionRequest) executed() bool {
	return p.err == nil && p.reply.Status == wire.OK && p.reply.Flags&wire.ReplyRetryAfter == 0
}

// recordFailure updates the request's state after a failed attempt. Depending on the status, it
// retires an expired session, redirects the request to the coordinator, or records that the write
// may have been executed.
func (p *partitionRequest) recordFailure() {
	c := p.parent.conn
	status := statusOf(&p.reply, p.err)
	switch {
	case status == wire.SessionExpired:
		c.cluster.sessions.retire(p.key.session)
	case status == wire.NeedsCoordinator && !p.goesToCoordinator():
		p.needsCoordinator = true
		p.redirectToCoordinator()
	case status.Retry() == wire.RetryUnknown && p.req.Writes():
		p.mayHaveExecuted = true
	}
	if p.viaCoordinator && status != wire.Busy {
		p.failedViaCoordinator = true
	}
	// Release the unused key, because holding it would delay the acknowledgment of later writes.
	if !p.mayHaveExecuted {
		c.cluster.sessions.release(&p.key)
	}
}

// hasFinalResult reports whether the result of the last attempt should be returned to the client
// instead of being retried. For example, WRONGTYPE is final but NOT_LEADER is not. The rejection of
// a bundle is final for the bundle itself, although its commands may then be resent individually.
func (p *partitionRequest) hasFinalResult() bool {
	if p.executed() {
		return true
	}
	switch status := statusOf(&p.reply, p.err); {
	case p.mayHaveExecutedBefore, p.retriable, p.needsCoordinator, p.uncheckedAtCoordinator():
		return false
	// A blocking command is retried for as long as its client is waiting.
	case p.parent.waiter != nil && p.failedTransiently():
		return false
	// A bulk job has delayed the request, which entitles it to more time.
	case status == wire.Timeout && p.extraWait() > 0:
		return false
	case p.streamed: // any other rejection may be due to the predecessor
		return status == wire.TooLarge && len(p.parent.members) == 0
	case status == wire.Busy, status == wire.SessionExpired, isRedirect(status):
		return false
	}
	return true
}

// acceptOrRetry decides whether to accept the result of the last attempt or to try again. It is
// called once the request has a result and is at the head of its queue.
func (p *partitionRequest) acceptOrRetry() {
	switch {
	case p.hasFinalResult():
		p.accept()
	case p.parent.skipped:
		p.giveUp(errSkipped)
		p.finish()
	case p.uncheckedAtCoordinator():
		// If the request does not need the coordinator, its own leader can check for blocked
		// clients. Otherwise a worker has to do so first.
		p.parent.onWorker = !p.viaCoordinator
		p.begin()
	case p.needsCoordinator, p.streamed && time.Now().Before(p.parent.deadline):
		p.begin()
	case p.rejectedWith(request.ErrHandover), p.rejectedWith(request.ErrPushPending):
		p.pauseForHandover()
	case p.tooLateToRetry():
		p.accept()
	default:
		p.retry()
	}
}

// isUnavailable reports whether the request was rejected because its partition has no leader, and
// it is certain that no attempt has executed it.
func (p *partitionRequest) isUnavailable() bool {
	return p.phase == replied && !p.mayHaveExecuted && p.err == nil && p.reply.Status == wire.Unavailable
}

// tooLateToRetry reports whether a write was rejected as unavailable and there is not enough time
// left for another attempt. If the deadline interrupted that attempt, a definite failure would turn
// into an unknown outcome.
func (p *partitionRequest) tooLateToRetry() bool {
	if !p.isUnavailable() || !p.req.Writes() || p.extraWait() > 0 {
		return false
	}
	timeout := p.parent.conn.cluster.RequestTimeout()
	left := time.Until(p.parent.deadline)
	return left < retry.TimeForReply(timeout, timeout-left)
}

// accept finishes the request with its current result. The exception is a NOSCRIPT error for a
// script whose source this process has cached, in which case accept resends the request as an EVAL.
func (p *partitionRequest) accept() {
	f := p.parent
	p.cutReports()
	if !p.addMissingSource() {
		p.finish()
		return
	}
	// The EVAL needs a new idempotency key, because the partition has stored NOSCRIPT under the old
	// one.
	p.mayHaveExecuted = false
	f.conn.cluster.sessions.release(&p.key)
	if f.skipped {
		p.giveUp(errSkipped)
		p.finish()
		return
	}
	p.begin()
}

// cutReports splits off the extra data that the proxy asked the node to append to the reply. This
// consists of the commands that a script called (for MONITOR) and the keys that the request used
// (for CLIENT TRACKING).
func (p *partitionRequest) cutReports() {
	f := p.parent
	monitored := f.program != nil && f.program.ScriptCalls != nil
	if (f.tracker == nil && !monitored) || p.failure() != nil {
		return
	}
	reply, rest, ok := resp.CutValue(p.reply.Body)
	if !ok {
		return
	}
	// The script's calls, if present, follow the reply as a bulk string ('$'). The rest lists the
	// used keys.
	if calls, after, _ := resp.CutReply(rest); monitored && calls.Kind == '$' {
		*f.program.ScriptCalls = string(calls.Bulk)
		rest = after
	}
	p.reply.Body = reply
	p.usedKeys = rest
}

// giveUp fails the request with err, which must be an error that tells the client that nothing was
// executed. If an earlier attempt may have executed the write, that claim could be false, so the
// result is UNKNOWN_OUTCOME instead.
func (p *partitionRequest) giveUp(err *wire.Error) {
	p.dropReply()
	p.err = err
	if p.mayHaveExecuted {
		p.err = errNoReply
	}
}

// Errors for partition requests. The values are shared and must not be modified.
var (
	errTimeout = wire.NewError(wire.Timeout, wire.Timeout.Description())
	errNoReply = wire.NewError(wire.UnknownOutcome, wire.UnknownText("the cluster did not respond"))
)

// retry passes the request to a worker, which continues in Run.
func (p *partitionRequest) retry() {
	f := p.parent
	p.keyReserved = p.rejectedWith(request.ErrKeyReserved)
	p.unavailableErr = nil
	if p.isUnavailable() {
		p.unavailableErr, _ = errors.AsType[*wire.Error](p.failure())
	}
	p.phase = retrying
	if f.isRESP { // a native client's header is left unchanged
		p.req.Flags &^= wire.FlagSession | wire.FlagAfter | wire.FlagHandover
		p.chooseNode(false)
	}
	if p.mayHaveExecuted {
		p.setIdempotencyKey(writeKey{})
	} else {
		f.conn.cluster.sessions.release(&p.key) // the Go client picks a new key
	}
	p.dropReply()
	f.conn.cluster.Start(p)
}

// Run implements Task. It runs on a worker, and retries the request until it has a result or its
// deadline has passed.
func (p *partitionRequest) Run() {
	f := p.parent
	if f.program != nil {
		for _, cmd := range f.program.Commands {
			f.conn.rememberSource(cmd)
		}
	}
	if f.onWorker {
		f.conn.awaitHandover(f.probeKeys)
	}
	for again := true; again; {
		p.awaitBuffers(f.conn.ctx)
		// Reserve the memory in advance, or the reply could be fetched and discarded over and over.
		if p.droppedBytes > 0 {
			f.conn.client.ChargeOutput(&p.charged, p.droppedBytes)
		}
		p.sendBehindBulkJobs()
		p.chargeReply()
		again = p.err == request.ErrBuffersShort && time.Now().Before(f.deadline)
		if again {
			p.dropReply()
		}
	}
	f.conn.post(p)
}

// send forwards p.req through the Go client, which retries it until deadline. It blocks until the
// request has finished, and then sets p.reply or p.err.
func (p *partitionRequest) send(deadline time.Time) {
	f := p.parent
	ctx := f.conn.ctx
	cluster := f.conn.cluster
	if f.waiter != nil {
		var cancel context.CancelFunc
		ctx, cancel = f.conn.proxy.Users.While(f.waiter.ctx, f.waiter.isAuthorized)
		defer cancel()
	}
	if !time.Now().Before(deadline) {
		p.giveUp(cmp.Or(p.unavailableErr, errTimeout))
		return
	}
	o := nodeclient.ForwardOptions{MayHaveExecuted: p.mayHaveExecuted, MayRetry: p.mayRetryLargeWrite}
	if f.ownDeadline || f.isRESP {
		extra := p.extraWait()
		// Allow the deadline to be extended. A bulk job may start while a write is in flight, and a
		// write that times out at that point cannot be retried here.
		if extra > 0 || (f.isRESP && f.waiter == nil && p.req.Writes()) {
			o.Extended = ctx
			o.Extra = extra
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	wasAtCoordinator := p.goesToCoordinator()
	p.err = cluster.forward(ctx, p.partition, &p.req, &p.reply, o)
	if f.waiter != nil && errors.Is(p.err, nodeclient.ErrCanceled) && !errors.Is(p.err, nodeclient.ErrUnknownOutcome) {
		p.err = errTimeout // see StopRetrying
	}
	if p.err != nil && p.unavailableErr != nil && statusOf(&p.reply, p.err) == wire.Timeout {
		// Nothing was executed, and the earlier error explains why.
		p.err = p.unavailableErr
	}
	if p.goesToCoordinator() && !wasAtCoordinator {
		p.redirectToCoordinator()
	}
}

// chargeReply charges a large reply against buffer-limit until it is passed to the connection. If
// there is not enough memory, the reply to a read is discarded and the read is retried later. The
// reply to a write is always kept.
func (p *partitionRequest) chargeReply() {
	f := p.parent
	size := len(p.reply.Body)
	isLargeRead := size > request.PromptReplyBytes && p.mayLimitReply() && len(f.members) == 0
	isCharged := p.charged >= size // already charged by the local engine or by Run
	switch {
	case isLargeRead && !isCharged && f.conn.client.ReplyMustWait(size):
		p.dropReply()
		p.err = request.ErrBuffersShort
		p.droppedBytes = size
	case size > request.SmallReplyBytes || p.charged > 0:
		f.conn.client.ChargeOutput(&p.charged, size)
	}
}

// mayRetryLargeWrite is called when a partition has rejected a write because of the size of its
// reply. It waits for buffer memory, and then reports whether there is enough time left for a
// retry. If the timeout interrupted that retry, it could pop an element that no client ever
// receives.
func (p *partitionRequest) mayRetryLargeWrite(ctx context.Context) bool {
	f := p.parent
	p.awaitBuffers(ctx)
	deadline := f.deadline
	if f.waiter != nil {
		if stop := f.waiter.stopsAt.Load(); stop != nil {
			deadline = *stop
		}
	}
	return p.mayHaveExecuted || time.Until(deadline) > f.conn.cluster.RequestTimeout()/4
}

// awaitBuffers delays a worker's next attempt until this process has enough memory for the reply. A
// write that may already have been executed is never delayed, because the partition stores its
// reply for only a few seconds.
func (p *partitionRequest) awaitBuffers(ctx context.Context) {
	f := p.parent
	mayHaveLargeReply := p.droppedBytes > 0 || (p.req.Writes() && !f.onlyShortWrites)
	if mayHaveLargeReply && !p.mayHaveExecuted {
		ctx, cancel := context.WithDeadline(ctx, f.deadline)
		defer cancel()
		// If the deadline passes during this wait, the following attempt reports the timeout.
		f.conn.client.AwaitBuffers(ctx, p.droppedBytes)
	}
}

// dropReply discards the result of the last attempt and releases its memory charge.
func (p *partitionRequest) dropReply() {
	if p.charged > 0 {
		p.parent.conn.client.ChargeOutput(&p.charged, 0)
	}
	p.reply = wire.Response{}
	p.usedKeys = nil
	p.err = nil
	p.retriable = false
}

// finish marks the partition request as finished. Once all parts of the parent request have
// finished, receive completes the parent.
func (p *partitionRequest) finish() {
	f := p.parent
	cluster := f.conn.cluster
	p.phase = finished
	cluster.stats.forwarded.Add(1)
	cluster.stats.countStatus(statusOf(&p.reply, p.err))
	f.passKeyToNext()
	cluster.sessions.release(&p.key)
	f.unfinished--
	if f.unfinished == 0 {
		f.conn.ended = append(f.conn.ended, f)
	}
}

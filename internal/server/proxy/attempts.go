package proxy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/rawclient"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// The connection's goroutine makes the first attempt of a partition request itself, and does not wait for the
// reply. Nearly always that attempt succeeds. After a failure, a worker passes the request to the Go client,
// which retries it until request-timeout. Three kinds of repetition need no worker (the arrow back to sent):
// sending a stream again, going to the coordinator, and adding the source of a script.
//
//	unsent ──▶ sent ──▶ answered ──▶ finished
//	            ▲         │  │          ▲
//	            └─────────┘  └▶ retrying┘
//	       in a stream, at the coordinator, or with a script's source

// phase is the state of a partitionRequest.
type phase uint8

const (
	unsent   phase = iota
	sent           // one attempt is in progress, at this node or at another
	answered       // that attempt has ended, and its result is not accepted yet
	pausing        // a timer starts the next attempt: see handover.go
	retrying       // a worker owns the request
	finished
)

// attempts records what the earlier attempts of a partitionRequest have shown.
type attempts struct {
	phase            phase
	count            int
	retriable        bool // another attempt may get another answer than the last one
	needsCoordinator bool // the last reply was NEEDS_COORDINATOR
	keyReserved      bool // the last reply was request.ErrKeyReserved
	streamed         bool // the last attempt has named a predecessor
	// viaCoordinator is set if the last attempt has gone to the coordinator although one partition could
	// execute it: see changesDestinationOften. failedViaCoordinator is set once such an attempt has failed.
	viaCoordinator, failedViaCoordinator bool
	// mayHaveExecuted is set if the outcome of an attempt is unknown, for example after a lost connection. The
	// write must then keep its idempotency key. mayHaveExecutedBefore is its value before the last attempt.
	mayHaveExecuted, mayHaveExecutedBefore bool
	// unavailableErr is the last refusal before the worker took over, if the partition had no leader. If the
	// worker then runs out of time, the client gets this error, which explains more than a timeout.
	unavailableErr *wire.Error
	// droppedBytes is the size of the last reply that chargeReply had no memory for.
	droppedBytes int
	// key is the idempotency key. It is zero if the Go client or a native client chooses the key.
	key writeKey
}

// begin makes an attempt of a request that is the first of its queue, and sends the rest of its stream behind
// it. A request that may block goes to a worker instead.
func (p *partitionRequest) begin() {
	f := p.parent
	if p.needsTurn() {
		f.awaitTurn()
		return
	}
	isNewRead := f.serial && f.writes == 0 && p.count == 0
	if isNewRead && !f.next.continuesStream() {
		f.streamable = false // no request needs its stored reply
	}
	p.setReplyLimit()
	viaCoordinator := p.mayGoViaCoordinator() && f.changesDestinationOften()
	p.chooseNode(viaCoordinator)
	expectsScripts := f.program != nil && f.mayStream() && f.conn.streamsScripts // as after the previous script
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
	case p.req.Writes() && !p.setIdempotencyKey(writeKey{}):
		p.retry()
	default:
		f.depth = 0
		p.attempt()
		f.sendSuccessors()
	}
}

// attempt sends req once. The result comes back through ConnBackend.post.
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
		p.req.Flags &^= wire.FlagProbe // the Go client does the same in its retries
	}
	p.dropReply()
	if len(f.parts) == 1 {
		p.reply.Body = f.clientReply.W.Buf[:0]
	}
	if len(f.members) > 0 { // the reply of a bundle would otherwise grow in many small steps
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

// handleReturn runs on the connection's goroutine when an attempt or a worker has ended.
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
	p.phase = answered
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

// executed reports whether the last attempt has the reply of the command. For a write, the partition has
// stored that reply.
func (p *partitionRequest) executed() bool {
	return p.err == nil && p.reply.Status == wire.OK && p.reply.Flags&wire.ReplyRetryAfter == 0
}

// recordFailure draws the conclusions from a failed attempt: the session has expired, the request needs the
// coordinator, or the write may have been executed.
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
	if !p.mayHaveExecuted { // an unused key would delay the acknowledgement of later writes
		c.cluster.sessions.release(&p.key)
	}
}

// hasFinalResult reports whether the result of the last attempt is the one that the client should get. For
// example, WRONGTYPE is final, but NOT_LEADER is not. The refusal of a bundle is final for the bundle.
func (p *partitionRequest) hasFinalResult() bool {
	if p.executed() {
		return true
	}
	switch status := statusOf(&p.reply, p.err); {
	case p.mayHaveExecutedBefore, p.retriable, p.needsCoordinator, p.uncheckedAtCoordinator():
		return false
	case p.parent.waiter != nil && p.failedTransiently():
		return false
	case status == wire.Timeout && p.extraWait() > 0:
		return false
	case p.streamed: // any other refusal may have its cause in the predecessor
		return status == wire.TooLarge && len(p.parent.members) == 0
	case status == wire.Busy, status == wire.SessionExpired, isRedirect(status):
		return false
	}
	return true
}

// acceptOrRetry decides how an answered request continues, once it is the first of its queue.
func (p *partitionRequest) acceptOrRetry() {
	switch {
	case p.hasFinalResult():
		p.accept()
	case p.parent.skipped:
		p.giveUp(errSkipped)
		p.finish()
	case p.uncheckedAtCoordinator():
		p.parent.onWorker = !p.viaCoordinator // otherwise its own leader checks it
		p.begin()
	case p.needsCoordinator, p.streamed && time.Now().Before(p.parent.deadline):
		p.begin()
	case p.refusedWith(request.ErrHandover), p.refusedWith(request.ErrPushPending):
		p.pauseForHandover()
	case p.lacksTimeToRetry():
		p.accept()
	default:
		p.retry()
	}
}

// isUnavailable reports whether a node has refused the request because the partition has no leader, and no
// attempt may have executed it.
func (p *partitionRequest) isUnavailable() bool {
	return p.phase == answered && !p.mayHaveExecuted && p.err == nil && p.reply.Status == wire.Unavailable
}

// lacksTimeToRetry reports whether a write was refused as unavailable, and too little time is left for another
// attempt. An attempt that the deadline cuts off would turn a clear refusal into an unknown outcome.
func (p *partitionRequest) lacksTimeToRetry() bool {
	if !p.isUnavailable() || !p.req.Writes() || p.extraWait() > 0 {
		return false
	}
	timeout := p.parent.conn.cluster.RequestTimeout()
	left := time.Until(p.parent.deadline)
	return left < retry.TimeForAnswer(timeout, timeout-left)
}

// accept finishes the request with its current result. The exception is NOSCRIPT for a script whose source this
// process knows: then accept sends the request again as an EVAL.
func (p *partitionRequest) accept() {
	f := p.parent
	p.cutReports()
	if !p.addMissingSource() {
		p.finish()
		return
	}
	// This is a new request, because the partition has stored NOSCRIPT under the old key.
	p.mayHaveExecuted = false
	f.conn.cluster.sessions.release(&p.key)
	if f.skipped {
		p.giveUp(errSkipped)
		p.finish()
		return
	}
	p.begin()
}

// cutReports removes the reports that the node has appended to a reply at the proxy's request: the commands
// that a script has called (for MONITOR), and the keys that were used (for CLIENT TRACKING).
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
	if calls, after, _ := resp.CutReply(rest); monitored && calls.Kind == '$' {
		*f.program.ScriptCalls = string(calls.Bulk)
		rest = after
	}
	p.reply.Body = reply
	p.usedKeys = rest
}

// giveUp sets the result to err, which tells the client that nothing was executed. If an earlier attempt may
// have executed the write, that would be untrue, so the result is UNKNOWN_OUTCOME instead.
func (p *partitionRequest) giveUp(err *wire.Error) {
	p.dropReply()
	p.err = err
	if p.mayHaveExecuted {
		p.err = errUnanswered
	}
}

// Errors of partition requests. Never change them.
var (
	errLate       = wire.NewError(wire.Timeout, wire.Timeout.Description())
	errUnanswered = wire.NewError(wire.UnknownOutcome, wire.UnknownText("the cluster has not answered"))
)

// retry passes the request to a worker, which continues in Run.
func (p *partitionRequest) retry() {
	f := p.parent
	p.keyReserved = p.refusedWith(request.ErrKeyReserved)
	p.unavailableErr = nil
	if p.isUnavailable() {
		p.unavailableErr, _ = errors.AsType[*wire.Error](p.failure())
	}
	p.phase = retrying
	if f.isRESP { // the header of a native client stays as it is
		p.req.Flags &^= wire.FlagSession | wire.FlagAfter | wire.FlagHandover
		p.chooseNode(false)
	}
	if p.mayHaveExecuted {
		p.setIdempotencyKey(writeKey{})
	} else {
		f.conn.cluster.sessions.release(&p.key) // the Go client chooses a new key
	}
	p.dropReply()
	f.conn.cluster.Start(p)
}

// Run implements Task. It repeats the request until there is a result or the deadline has passed.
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
		if p.droppedBytes > 0 { // otherwise the reply could be fetched and dropped again and again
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

// send sends req, waits, and sets reply or err.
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
		p.giveUp(cmp.Or(p.unavailableErr, errLate))
		return
	}
	if f.ownDeadline || f.isRESP {
		extra := p.extraWait()
		// A write whose attempt times out cannot be repeated here, and a bulk job may begin during that attempt.
		if extra > 0 || (f.isRESP && f.waiter == nil && p.req.Writes()) {
			ctx = rawclient.WithExtension(ctx, rawclient.Extension{Context: ctx, Extra: extra})
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	ctx = rawclient.WithBackpressure(ctx, p.mayRetryLargeWrite)
	wasAtCoordinator := p.goesToCoordinator()
	p.err = cluster.forward(ctx, p.partition, &p.req, &p.reply, p.mayHaveExecuted)
	if f.waiter != nil && errors.Is(p.err, client.ErrCanceled) && !errors.Is(p.err, client.ErrUnknownOutcome) {
		p.err = errLate // see StopRetrying
	}
	if p.err != nil && p.unavailableErr != nil && statusOf(&p.reply, p.err) == wire.Timeout {
		p.err = p.unavailableErr // still nothing was executed, and this error says why
	}
	if p.goesToCoordinator() && !wasAtCoordinator {
		p.redirectToCoordinator()
	}
}

// chargeReply counts a large reply against buffer-limit until the connection takes it. The reply to
// a write is always kept. If there is no memory for the reply to a read, the read is retried later.
func (p *partitionRequest) chargeReply() {
	f := p.parent
	size := len(p.reply.Body)
	isLargeRead := size > request.PromptReplyBytes && p.mayLimitReply() && len(f.members) == 0
	isPaid := p.charged >= size // by this node's engine, or by Run
	switch {
	case isLargeRead && !isPaid && f.conn.client.ReplyMustWait(size):
		p.dropReply()
		p.err = request.ErrBuffersShort
		p.droppedBytes = size
	case size > request.SmallReplyBytes || p.charged > 0:
		f.conn.client.ChargeOutput(&p.charged, size)
	}
}

// mayRetryLargeWrite waits for buffers, and reports whether enough time is left to retry a write that
// the partition has rejected for the size of its reply. If the timeout cut that attempt short, it
// could pop a job that no client receives.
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

// awaitBuffers delays the next attempt of a worker while this process has no memory for its reply.
// A write that may have been executed must not wait, because its reply is stored only for a few
// seconds.
func (p *partitionRequest) awaitBuffers(ctx context.Context) {
	f := p.parent
	mayHaveLargeReply := p.droppedBytes > 0 || (p.req.Writes() && !f.onlyShortWrites)
	if mayHaveLargeReply && !p.mayHaveExecuted {
		ctx, cancel := context.WithDeadline(ctx, f.deadline)
		defer cancel()
		f.conn.client.AwaitBuffers(ctx, p.droppedBytes) // after the deadline, the attempt reports the timeout
	}
}

// dropReply forgets the result of the last attempt.
func (p *partitionRequest) dropReply() {
	if p.charged > 0 {
		p.parent.conn.client.ChargeOutput(&p.charged, 0)
	}
	p.reply = wire.Response{}
	p.usedKeys = nil
	p.err = nil
	p.retriable = false
}

// finish records that the partition request has its result. After the last one, receive completes the parent.
func (p *partitionRequest) finish() {
	f := p.parent
	cluster := f.conn.cluster
	p.phase = finished
	cluster.stats.forwarded.Add(1)
	cluster.stats.countStatus(statusOf(&p.reply, p.err))
	f.passKeyToNext()
	cluster.sessions.release(&p.key)
	f.missing--
	if f.missing == 0 {
		f.conn.ended = append(f.conn.ended, f)
	}
}

package proxy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// The connection's goroutine makes the first attempt of a part itself, and does not wait for it. Nearly
// always that is the only one. After a failure, a worker lets the Go client repeat the request until
// request-timeout.
//
//	unsent ──▶ sent ──▶ answered ──▶ finished
//	            ▲         │  │          ▲
//	            └─────────┘  └▶ retrying┘
//	       in a stream, at the coordinator, or with a script's source

// phase is the state of a part.
type phase uint8

const (
	unsent   phase = iota
	sent           // one attempt is in progress, at this node or at another
	answered       // that attempt has ended, and its result is not accepted yet
	retrying       // a worker has the part
	finished
)

// attempts is the history of a part.
type attempts struct {
	phase     phase
	count     int
	retriable bool // another attempt may get another answer than the last one
	turned    bool // the reply to the last attempt has asked for the coordinator
	streamed  bool // the last attempt has named a predecessor
	// detours is set if the last attempt has gone to the coordinator without need: see changesOften.
	detours, detourFailed bool
	divides               bool // the worker begins with the pieces: see refusedAsBundle
	// doubt is set if an attempt may have executed the write, and doubtBefore if that was so before the
	// last attempt.
	doubt, doubtBefore bool
	refusal            *wire.Error // of the attempt before the worker's, if its partition was unavailable
	key                writeKey    // none if the Go client or a native client numbers the write
}

// begin makes an attempt of a part that waits for no other request.
func (p *part) begin() {
	f := p.forward
	detours := p.mayDetour() && f.changesOften()
	p.chooseNode(detours)
	if detours || f.isFollowed() || f.program != nil && f.mayStream() && f.conn.streamsScripts {
		p.chooseForm()
	}
	if p.count > 0 {
		f.conn.shortenStreams()
	}
	switch {
	case f.onWorker, p.partition == AnyPartition, f.conn.closed():
		p.retry()
	case p.req.Writes() && !p.number(writeKey{}):
		p.retry()
	default:
		f.depth = 0
		p.attempt()
		f.sendFollowers()
	}
}

// attempt sends req once. The part comes back through Conn.post.
func (p *part) attempt() {
	f := p.forward
	c := f.conn
	p.phase = sent
	p.count++
	p.streamed = f.prev != nil
	p.turned = false
	p.doubtBefore = p.doubt
	p.dropReply()
	if len(f.parts) == 1 {
		p.reply.Body = f.later.W.Buf[:0]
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
		p.executeHere()
		return
	}
	(*c.cluster.client.Load()).Send(c.ctx, p.partition, c.lane, &p.req, &p.reply, p)
}

// Receive implements Receiver.
func (p *part) Receive(err error, retriable bool) {
	p.err, p.retriable = err, retriable
	p.chargeReply()
	p.forward.conn.post(p)
}

// arrive handles a part that has come back, on the connection's goroutine.
func (p *part) arrive() {
	f := p.forward
	if p.phase == retrying {
		p.accept()
		return
	}
	if p.local.running && !p.resumeHere() {
		return
	}
	p.phase = answered
	f.conn.cluster.sessions.settle(&f.held)
	if !p.executed() {
		p.noteFailure()
	}
	if f.prev == nil {
		p.decide()
	} else if f.follow() {
		f.sendFollowers()
	}
}

// executed reports whether the last attempt has the reply of the command. For a write, the partition has
// stored that reply.
func (p *part) executed() bool {
	return p.err == nil && p.reply.Status == wire.OK && p.reply.Flags&wire.ReplyRetryAfter == 0
}

// noteFailure records what a failed attempt says about the write, its session and the cluster.
func (p *part) noteFailure() {
	c, status := p.forward.conn, statusOf(&p.reply, p.err)
	switch {
	case status == wire.SessionExpired:
		c.cluster.sessions.retire(p.key.session)
	case status == wire.NeedsCoordinator && !p.across():
		p.turned = true
		p.turnToCoordinator()
	case status.Retry() == wire.RetryUnknown && p.req.Writes():
		p.doubt = !mutant.On(mutant.ResentAsNew)
	}
	if p.detours && status != wire.Busy {
		p.detourFailed = true
	}
	if !p.doubt { // its number would delay the acknowledgement of later writes
		c.cluster.sessions.settle(&p.key)
	}
}

// decided reports whether the last attempt has the result of the part.
func (p *part) decided() bool {
	if p.executed() {
		return !p.refusedAsBundle()
	}
	switch status := statusOf(&p.reply, p.err); {
	case p.doubtBefore, p.retriable, p.turned:
		return false
	case p.streamed: // any other refusal may have its cause in the predecessor
		return status == wire.TooLarge && len(p.forward.members) == 0
	case status == wire.Busy, status == wire.SessionExpired, isRedirect(status):
		return false
	}
	return !p.refusedAsBundle()
}

// decide goes on with an answered part that waits for no other request.
func (p *part) decide() {
	switch {
	case p.decided():
		p.accept()
	case p.forward.skipped:
		p.giveUp(errSkipped)
		p.finish()
	case p.streamed, p.turned:
		p.begin()
	case p.isRefusedForGood():
		p.accept()
	default:
		p.retry()
	}
}

// isUnavailable reports whether a node has refused the part for want of a leader, and no attempt may have
// executed it.
func (p *part) isUnavailable() bool {
	return p.phase == answered && !p.doubt && p.err == nil && p.reply.Status == wire.Unavailable
}

// isRefusedForGood reports whether an unavailable write has no time for the answer to another attempt.
func (p *part) isRefusedForGood() bool {
	if !p.isUnavailable() || !p.req.Writes() {
		return false
	}
	timeout, left := p.forward.conn.cluster.RequestTimeout(), time.Until(p.forward.deadline)
	return left < retry.TimeForAnswer(timeout, timeout-left)
}

// accept ends a part with its present result, unless the node needs the source of a script.
func (p *part) accept() {
	f := p.forward
	p.cutReports()
	if !p.addMissingSource() {
		p.finish()
		return
	}
	// This is a new request, because the partition has stored NOSCRIPT under the old key.
	p.doubt = false
	f.conn.cluster.sessions.settle(&p.key)
	if f.skipped {
		p.giveUp(errSkipped)
		p.finish()
		return
	}
	p.begin()
}

// cutReports removes what the proxy has asked for from the end of a reply: the commands of scripts for
// MONITOR, and the used keys.
func (p *part) cutReports() {
	f := p.forward
	monitored := f.program != nil && f.program.ScriptCalls != nil
	if f.tracker == nil && !monitored || p.failure() != nil {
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
	p.reply.Body, p.usedKeys = reply, rest
}

// giveUp ends the attempts of a part with err, which says that nothing was executed.
func (p *part) giveUp(err *wire.Error) {
	p.dropReply()
	p.err = err
	if p.doubt {
		p.err = errUnanswered
	}
}

// Errors of parts. Never change them.
var (
	errLate       = wire.NewError(wire.Timeout, wire.Timeout.Description())
	errUnanswered = wire.NewError(wire.UnknownOutcome, wire.UnknownText("the cluster has not answered"))
)

// retry passes the part to a worker.
func (p *part) retry() {
	f := p.forward
	p.divides = p.phase == answered && !p.streamed && !p.turned && p.refusedAsBundle()
	p.refusal = nil
	if p.isUnavailable() {
		p.refusal, _ = errors.AsType[*wire.Error](p.failure())
	}
	p.phase = retrying
	if f.ordered { // the header of a native client stays as it is
		p.req.Flags &^= wire.FlagSession | wire.FlagAfter
		p.chooseNode(false)
	}
	if p.doubt {
		p.number(writeKey{})
	} else {
		f.conn.cluster.sessions.settle(&p.key) // the Go client numbers it
	}
	if !p.divides {
		p.dropReply()
	}
	f.conn.cluster.Start(p)
}

// Run implements Job. It sends the part until it has a result, or its time is up.
func (p *part) Run() {
	f := p.forward
	if f.program != nil {
		for _, cmd := range f.program.Commands {
			f.conn.rememberSource(cmd)
		}
	}
	if !p.divides {
		p.send()
	}
	if p.refusedAsBundle() {
		p.sendApart()
	}
	p.chargeReply()
	f.conn.post(p)
}

// send sends req, waits, and sets reply or err.
func (p *part) send() {
	f := p.forward
	ctx, cluster := f.conn.ctx, f.conn.cluster
	if !time.Now().Before(f.deadline) {
		p.giveUp(cmp.Or(p.refusal, errLate))
		return
	}
	if f.ownDeadline || f.ordered {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, f.deadline)
		defer cancel()
	}
	wasAcross := p.across()
	p.err = cluster.forward(ctx, p.partition, &p.req, &p.reply, p.doubt)
	if p.err != nil && p.refusal != nil && statusOf(&p.reply, p.err) == wire.Timeout {
		p.err = p.refusal // it is still true, and has the reason
	}
	if p.across() && !wasAcross {
		p.turnToCoordinator()
	}
}

// chargeReply counts a large reply against buffer-limit until the connection takes it.
func (p *part) chargeReply() {
	client := p.forward.conn.client
	if len(p.reply.Body) > request.SmallReplyBytes && !client.ChargeOutput(&p.charged, len(p.reply.Body)) {
		p.dropReply()
		p.err = request.ErrReplyDropped
	}
}

// dropReply forgets the result of the last attempt.
func (p *part) dropReply() {
	if p.charged > 0 {
		p.forward.conn.client.ChargeOutput(&p.charged, 0)
	}
	p.reply, p.usedKeys = wire.Response{}, nil
	p.err, p.retriable = nil, false
}

// finish ends a part that has its result. The last one completes the request.
func (p *part) finish() {
	f := p.forward
	cluster := f.conn.cluster
	p.phase = finished
	cluster.stats.forwarded.Add(1)
	cluster.stats.noteStatus(statusOf(&p.reply, p.err))
	f.holdKey()
	cluster.sessions.settle(&p.key)
	f.missing--
	if f.missing == 0 {
		f.conn.ended = append(f.conn.ended, f)
	}
}

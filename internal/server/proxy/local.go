package proxy

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file makes an attempt on this node's own engine. The call is neither encoded nor decoded, but
// the engine receives the same request as it would from another node.
//
// An attempt takes three steps. executeLocally submits the request. When the reply is ready, post
// passes the call to the connection's goroutine. There, resumeLocally finishes the reply and gives it
// the form in which it would arrive from another node.

// localEngine executes one connection's attempts on the local engine. It acts as the request.Client
// of its backend, which lets it intercept the engine's replies so that the real client does not see
// them until the pipeline has accepted them.
type localEngine struct {
	request.Client
	backend request.LocalBackend
	state   request.ClientState
	current *call // the call that is being submitted, for Defer
	request request.Request
}

// localAttempt holds the local engine's reply to a call.
type localAttempt struct {
	out  request.Reply
	body resp.Writer
}

// Defer implements request.Client.
func (e *localEngine) Defer() *request.Reply { return &e.current.local.out }

// Lease implements request.Client.
func (e *localEngine) Lease() *budget.Lease { return e.current.lease() }

// State implements request.Client. The returned state is never marked as closed. As on a remote
// node, a script is therefore aborted only by its deadline, and not when the client disconnects.
func (e *localEngine) State() *request.ClientState { return &e.state }

// CountCalls implements request.Client. It counts only commands that are called from scripts,
// because the others are counted when their replies are delivered.
func (e *localEngine) CountCalls(spec *command.Spec, calls, errors uint64, failure []byte, inScript bool) {
	if inScript {
		e.Client.CountCalls(spec, calls, errors, failure, true)
	}
}

// Deliver is called by request.Reply.Done when the engine's deferred reply is ready.
func (f *call) Deliver() { f.conn.post(f) }

// executeLocally submits the call to this node's engine.
func (f *call) executeLocally() {
	c := f.conn
	if c.local == nil {
		c.local = &localEngine{Client: c.client}
		c.local.state.FromNode = true
		c.local.backend = c.engine.Connect(c.local)
	}
	a := &f.local
	a.body = resp.NewWriter(f.Proto, f.lease())
	a.body.Buf = f.replyBuffer()
	a.out = request.Reply{W: &a.body, Lease: f.lease(), Owner: f}

	e := c.local
	r := &e.request
	f.SetHeader(&f.req)
	f.Fill(r, &f.req)
	r.Now = c.nowMs
	r.ReplyLease = 0 // the engine charges the call's lease itself
	r.QueuedHere = c.blocked != nil && c.blocked.local != nil
	if f.SuitsFollower() && !c.nodeBackend.Leads(f.Partition) {
		r.Level = wire.Linearizable
		r.LevelArg = wire.AtFollower
	}
	e.current = f
	a.out.Err = e.backend.Admit(r)
	if a.out.Err != nil || !e.backend.Execute(r, &a.out) {
		a.out.Step = nil
		// Account for a large reply now. Many other connections may execute their requests before this
		// one receives its post.
		if size := len(a.body.Buf); size > request.SmallReplyBytes && !f.ReserveReply(size) {
			a.body.Buf = nil
		}
		c.post(f)
	}
	// Do not pin the call's memory.
	r.Commands = nil
	r.Checks = nil
}

// resumeLocally converts the engine's reply into the response that a remote node would have sent.
// It returns false if the engine has more steps to run, in which case it will call Deliver again.
func (f *call) resumeLocally() (complete bool) {
	out := &f.local.out
	switch {
	case out.Step == nil:
	case out.InOrder && f.conn.closed(): // the read has not accessed its keys yet
		out.Err = context.Canceled
	case !out.Step.Resume(out, f.conn.nowMs):
		return false
	}
	if short, isShort := out.Err.(budget.Short); isShort {
		f.needed = short.Need
	} else if out.Err != nil {
		out.W.Buf = out.W.Buf[:0]
		out.SetRejection(out.Err, true, f.Key.Sequence != 0)
	}
	if f.whole == nil {
		f.Members[0].Reply.Hits += out.Hits
		f.Members[0].Reply.Misses += out.Misses
	}
	f.runs = out.Runs
	f.reply = out.Head
	f.reply.Body = out.W.Buf
	f.local = localAttempt{}
	f.chargeReply()
	return true
}

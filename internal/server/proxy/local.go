package proxy

import (
	"context"
	"errors"
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// If this node leads the partition, an attempt goes to its engine as a function call. The engine gets the
// same request as over the network, with its idempotency key and its predecessor. So the next attempt may
// go to any node.
//
// The first attempt of a plain read also goes to the engine if this node is a follower. The engine refuses it
// if the follower lags, and the next attempt goes to the leader (docs/decisions/0091).

// localEngine executes the attempts of one connection. It is the request.Client of its backend, and
// keeps the engine's replies from the client until the proxy has accepted them.
type localEngine struct {
	request.Client
	backend request.LocalBackend
	state   request.ClientState
	present *partitionRequest // the request that execute is passing to the engine, for Defer

	request request.Request
	command [1]request.Command
}

// localAttempt is the engine's reply to a partitionRequest.
type localAttempt struct {
	running bool
	out     request.Reply
	body    resp.Writer
}

// Defer implements request.Client.
func (e *localEngine) Defer() *request.Reply { return &e.present.local.out }

// State implements request.Client. The state is never closed. So a script ends only at its deadline, as it
// would on another node, and not when the client leaves.
func (e *localEngine) State() *request.ClientState { return &e.state }

// CountCalls implements request.Client. completeTransaction counts the commands outside of scripts.
func (e *localEngine) CountCalls(spec *command.Spec, calls, errors uint64, failure []byte, inScript bool) {
	if inScript {
		e.Client.CountCalls(spec, calls, errors, failure, true)
	}
}

// Deliver is called by request.Reply.Done when the engine's deferred reply is ready.
func (p *partitionRequest) Deliver() { p.parent.conn.post(p) }

// isForThisNode reports whether the process has a node that can execute the request.
func (p *partitionRequest) isForThisNode() bool {
	switch own := p.parent.conn.nodeBackend; {
	case own == nil:
		return false
	case p.goesToCoordinator():
		return own.Leads(0)
	case p.parent.crossPartition && len(p.parent.parts) == 1:
		return own.InCluster()
	default:
		return own.Leads(p.partition) || (p.suitsFollower() && own.Follows(p.partition))
	}
}

// suitsFollower reports whether a follower on this node may answer the request: it only reads keys that it
// names, in one partition. For the weak consistency levels, the Go client chooses a replica instead. WATCH
// fails the test of the flags, which is intended, because only the leader can give a version to an absent key.
func (p *partitionRequest) suitsFollower() bool {
	f := p.parent
	return p.req.OpFlags&^wire.CommandUsedKeys == wire.CommandReads && f.onePartition && f.level <= wire.Lease
}

// executeLocally is Client.Send for a request that isForThisNode: a function call instead of a round trip.
func (p *partitionRequest) executeLocally() {
	c := p.parent.conn
	if c.local == nil {
		c.local = &localEngine{Client: c.client}
		c.local.state.FromNode = true
		c.local.backend = c.engine.Connect(c.local)
	}
	a := &p.local
	a.running = true
	a.body = resp.Writer{Buf: p.reply.Body, Proto: p.parent.proto}
	a.out = request.Reply{W: &a.body, Owner: p}
	if !c.local.execute(p) {
		a.out.Step = nil
		c.post(p)
	}
}

// maxPooledArgs is enough for most bundles. The arrays are pooled, because one for each connection would cost 12 KiB.
const maxPooledArgs = 512

var argsPool = sync.Pool{New: func() any { return new([maxPooledArgs][]byte) }}

// execute decodes a partitionRequest, and passes it to the engine.
func (e *localEngine) execute(p *partitionRequest) (pending bool) {
	c := p.parent.conn
	r := &e.request
	out := &p.local.out
	args := argsPool.Get().(*[maxPooledArgs][]byte)
	defer argsPool.Put(args)
	cmd, err := c.commandOf(p.req.Body, args[:0])
	e.command[0] = cmd
	*r = request.Request{Commands: e.command[:]}
	r.SetFrame(&p.req)
	r.Now = c.nowMs
	r.QueuedHere = c.blocked != nil && c.blocked.local != nil
	if p.suitsFollower() && !c.nodeBackend.Leads(p.partition) {
		r.Level = wire.Linearizable
		r.LevelArg = wire.AtFollower
	}
	if err == nil && cmd.Spec.Has(command.Envelope) {
		err = r.Unwrap(c.proxy.Commands, c.proxy.Users)
	}
	if err == nil {
		err = e.backend.Admit(r)
	}
	out.Err = err
	if err == nil {
		e.present = p
		pending = e.backend.Execute(r, out)
	}

	clear(cmd.Args) // they would keep the request in memory
	e.command[0].Args = nil
	r.Commands = nil
	r.Checks = nil
	return pending
}

// resumeLocally turns the engine's reply into the one that another node would have sent. It returns false
// if the engine has more steps to do, and will call Deliver again.
func (p *partitionRequest) resumeLocally() (complete bool) {
	f := p.parent
	out := &p.local.out
	switch {
	case out.Step == nil:
	case out.InOrder && f.conn.closed(): // the read has not looked at its keys yet
		out.Err = context.Canceled
	case !out.Step.Resume(out, f.conn.nowMs):
		return false
	}
	p.local.running = false
	p.charged = out.Charged
	f.clientReply.Hits += out.Hits
	f.clientReply.Misses += out.Misses
	p.reply = out.Head
	p.reply.Body = out.W.Buf
	if out.Err != nil {
		p.setLocalRefusal(out.Err)
	}
	state := retry.State{Outcome: retry.Replied, Status: p.reply.Status}
	p.retriable = state.Retriable(retry.Request{Writes: p.req.Writes(), Numbered: true}, true)
	if !p.retriable && p.reply.Status != wire.NeedsCoordinator { // otherwise another node may execute it
		f.clientReply.Runs = out.Runs
	}
	p.chargeReply()
	return true
}

// setLocalRefusal converts an error of the engine to the reply that another node would have sent for it.
func (p *partitionRequest) setLocalRefusal(err error) {
	p.dropReply()
	if own, ok := errors.AsType[*resp.Error](err); ok {
		var w resp.Writer
		w.Error(own)
		p.reply.Body = w.Buf
		if p.req.Writes() {
			p.reply.Flags = wire.ReplyRetryAfter // see request.Reply.MarkUnrecorded
		}
		return
	}
	status, text := request.StatusOf(err)
	p.reply.Status = status
	p.reply.Body = []byte(text)
}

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

// This file executes forwarded requests on this node's own engine, the component that runs commands
// against the local replicas.
//
// The proxy normally sends a request over the network to the leader of its partition, and each
// transmission is called an attempt. If this node is that leader, an attempt is a function call
// instead. The engine receives exactly the request that a remote node would, including the
// idempotency key that identifies a retried write and the reference to the pipelined write that
// must precede it. If leadership moves, a later attempt can therefore safely go to any other node.
//
// An attempt takes three steps. executeLocally submits the request. When the reply is ready, post
// passes it to the connection's goroutine. There, resumeLocally converts it into a network
// response, so that the rest of the proxy handles local and remote attempts in the same way.
//
// The first attempt of a plain read also goes to the local engine if this node is a follower. If
// the follower is lagging, the engine rejects the read, and the next attempt goes to the leader
// (docs/decisions/0091).

// localEngine executes one connection's attempts on the local engine. It acts as the request.Client
// of its backend, which lets it intercept the engine's replies so that the real client does not see
// them until the proxy has accepted them.
type localEngine struct {
	request.Client
	backend request.LocalBackend
	state   request.ClientState
	current *partitionRequest // the request that execute is submitting, for Defer

	request request.Request
	command [1]request.Command
}

// localAttempt holds the local engine's reply to a partitionRequest.
type localAttempt struct {
	running bool
	out     request.Reply
	body    resp.Writer
}

// Defer implements request.Client.
func (e *localEngine) Defer() *request.Reply { return &e.current.local.out }

// State implements request.Client. The returned state is never marked as closed. As on a remote
// node, a script is therefore aborted only by its deadline, and not when the client disconnects.
func (e *localEngine) State() *request.ClientState { return &e.state }

// CountCalls implements request.Client. It counts only commands that are called from scripts,
// because completeTransaction counts the others.
func (e *localEngine) CountCalls(spec *command.Spec, calls, errors uint64, failure []byte, inScript bool) {
	if inScript {
		e.Client.CountCalls(spec, calls, errors, failure, true)
	}
}

// Deliver is called by request.Reply.Done when the engine's deferred reply is ready.
func (p *partitionRequest) Deliver() { p.parent.conn.post(p) }

// isForThisNode reports whether the local node, if this process has one, can execute the request.
func (p *partitionRequest) isForThisNode() bool {
	switch node := p.parent.conn.nodeBackend; {
	case node == nil:
		return false
	case p.goesToCoordinator():
		// Cross-partition writes are executed by the coordinator, which is the leader of partition 0.
		return node.Leads(0)
	case p.parent.crossPartition && len(p.parent.parts) == 1:
		// This is a cross-partition read, which any member of the cluster can execute.
		return node.InCluster()
	default:
		return node.Leads(p.partition) || (p.suitsFollower() && node.Follows(p.partition))
	}
}

// suitsFollower reports whether a local follower may serve the request, which must only read
// declared keys within one partition. It returns false for the weak consistency levels, where the
// Go client picks the replica. The flag comparison intentionally excludes WATCH, because only the
// leader can assign a version to a key that does not exist.
func (p *partitionRequest) suitsFollower() bool {
	f := p.parent
	return p.req.OpFlags&^wire.CommandUsedKeys == wire.CommandReads && f.onePartition && f.level <= wire.Lease
}

// executeLocally is the equivalent of Client.Send for a request that this node can execute. It
// calls the engine directly.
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

// maxPooledArgs is the size of a pooled argument array, which is enough for most bundles. The
// arrays are pooled because keeping one per connection would use 12 KiB each.
const maxPooledArgs = 512

var argsPool = sync.Pool{New: func() any { return new([maxPooledArgs][]byte) }}

// execute decodes a partitionRequest and submits it to the engine. It reports whether the reply was
// deferred.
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
	// An envelope is an internal command, such as VEGA EXEC, that wraps the client's original
	// commands.
	if err == nil && cmd.Spec.Has(command.Envelope) {
		err = r.Unwrap(c.proxy.Commands, c.proxy.Users)
	}
	if err == nil {
		err = e.backend.Admit(r)
	}
	out.Err = err
	if err == nil {
		e.current = p
		pending = e.backend.Execute(r, out)
	}

	clear(cmd.Args) // do not pin the request body in memory
	e.command[0].Args = nil
	r.Commands = nil
	r.Checks = nil
	return pending
}

// resumeLocally converts the engine's reply into the response that a remote node would have sent.
// It returns false if the engine has more steps to run, in which case it will call Deliver again.
func (p *partitionRequest) resumeLocally() (complete bool) {
	f := p.parent
	out := &p.local.out
	switch {
	case out.Step == nil:
	case out.InOrder && f.conn.closed(): // the read has not accessed its keys yet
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
		p.setLocalError(out.Err)
	}
	// Apply the Go client's retry rules, so that a local attempt is treated like a remote one.
	state := retry.State{Outcome: retry.Replied, Status: p.reply.Status}
	p.retriable = state.Retriable(retry.Request{Writes: p.req.Writes(), Numbered: true}, true)
	// Record the run statistics only if no other node will execute the request again.
	if !p.retriable && p.reply.Status != wire.NeedsCoordinator {
		f.clientReply.Runs = out.Runs
	}
	p.chargeReply()
	return true
}

// setLocalError converts an engine error into the response that a remote node would have sent for
// it.
func (p *partitionRequest) setLocalError(err error) {
	p.dropReply()
	if respErr, ok := errors.AsType[*resp.Error](err); ok {
		var w resp.Writer
		w.Error(respErr)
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

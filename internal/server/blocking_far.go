package server

import (
	"bytes"
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Commands such as BLPOP at the proxy port and in a router. The session lets the leader execute the command, which does not wait there. If there is
// nothing, it asks the leader to answer when there is something, and tries again. The second request changes nothing. So nothing is lost
// if the client disconnects meanwhile, and the request can be repeated after a failure of the leader.

// farRequest is a request to the leader for a blocked client. One is in progress at a time.
type farRequest struct {
	b         *blocked
	awaits    bool // it waits until the command would find something
	partition int
	ctx       context.Context
	req       wire.Request
	reply     wire.Response
}

// awaitTime is how long one request waits at a leader. Then the session sends it again, in case the leader has gone without a trace.
const awaitTime = 30 * time.Second

// onePartition reports whether all keys of a command are in one partition of the cluster.
func (s *forwarding) onePartition(spec *command.Spec, args [][]byte) bool {
	keys, slots := spec.KeysOf(args), s.slots()
	for i := 1; i < keys.Len(); i++ {
		if slots.Of(keys.At(i)) != slots.Of(keys.At(0)) {
			return false
		}
	}
	return s.cluster.View() != nil
}

// tryFar lets the leader execute the request.
func (b *blocked) tryFar() {
	b.sendFar(false, b.s.forwards.cluster.RequestTimeout())
}

func (b *blocked) sendFar(awaits bool, limit time.Duration) {
	s := b.s
	if b.cancel != nil {
		b.cancel() // it has ended
	} else {
		s.srv.keyQueues.Leave(&b.Ticket, true) // it may have waited here while this node was alone, and would keep the element from its own request
	}
	keys := b.spec.KeysOf(b.args)
	f := &farRequest{b: b, awaits: awaits, partition: s.slots().Of(keys.At(0))}
	f.req.Op = wire.OpCommand
	if awaits {
		f.req.OpFlags = wire.CommandReads | wire.CommandAwait
	} else if b.spec.Kind == command.KindRead {
		f.req.OpFlags = wire.CommandReads
	}
	f.req.Body = appendCommandBody(nil, s.w.Proto, b.args)
	f.ctx, b.cancel = context.WithTimeout(s.forwards.ctx, limit)
	b.executing, b.reply, b.err = !awaits, nil, nil
	s.forwards.cluster.Start(f)
}

// Run implements remote.Job.
func (f *farRequest) Run() {
	b := f.b
	err := f.settle()
	if err == nil {
		err = b.s.proxy.cluster.Forward(f.ctx, f.partition, &f.req, &f.reply)
	}
	if f.awaits {
		if err != nil || f.reply.Status != wire.OK {
			time.Sleep(awaitAgain) // the partition may have no leader at present
		}
		b.tell(eventWoken)
		return
	}
	part := forwardPart{req: f.req, reply: f.reply, err: err}
	b.reply = part.replyRESP(int(f.req.Body[0]))
	b.tell(eventExecuted)
}

// settle replaces the IDs $ of an XREAD by the last IDs of the streams before the first attempt, so that later ones find all entries that were added
// since.
func (f *farRequest) settle() error {
	if f.awaits || f.b.spec.Name != "xread" {
		return nil
	}
	args, proto := f.b.args, int(f.req.Body[0])
	keys := f.b.spec.KeysOf(args)
	for i := range keys.Len() {
		id := &args[len(args)-keys.Len()+i]
		if string(*id) != "$" {
			continue
		}
		request := [][]byte{[]byte("XREVRANGE"), keys.At(i), []byte("+"), []byte("-"), []byte("COUNT"), []byte("1")}
		req := wire.Request{Op: wire.OpCommand, OpFlags: wire.CommandReads, Body: appendCommandBody(nil, 2, request)}
		var reply wire.Response
		if err := f.b.s.proxy.cluster.Forward(f.ctx, f.partition, &req, &reply); err != nil {
			return err
		}
		*id = []byte("0-0")
		if lines := bytes.Split(reply.Body, []byte("\r\n")); len(lines) > 3 { // *1 *2 $15 1700000000000-0
			*id = bytes.Clone(lines[3])
		}
	}
	f.req.Body = appendCommandBody(nil, proto, args)
	return nil
}

// awaitAgain is the pause after a request that could not wait at the leader.
const awaitAgain = 50 * time.Millisecond

// awaitFar waits until the leader has something for the request.
func (b *blocked) awaitFar() {
	if b.timer == nil {
		b.begin(b.limit, b.since)
	}
	left := awaitTime
	if b.limit > 0 {
		left = min(left, b.limit-time.Since(b.since)+time.Second)
	}
	b.sendFar(true, left)
}

// awaited is a COMMAND with the flag CommandAwait: the client wants to know when a command such as BLPOP would find something.
type awaited struct {
	waiting
	w *wait
}

// holdTime is how long an element is kept for a client that was told of it. Until then, no other waiting client is woken for it.
const holdTime = 20 * time.Millisecond

// await answers a COMMAND with the flag CommandAwait: 1 if there is something, 0 if the request's deadline is near.
func (s *nativeSession) await(req *wire.Request, c *redisCommand) error {
	if c.spec.Wait == nil || req.Flags&wire.FlagDeadline == 0 {
		return errNoAwait
	}
	if err := s.srv.node.Leader(c.p); s.clustered && err != nil {
		return err
	}
	a := &awaited{w: s.waitFor(req)}
	a.prepare(&s.resp, c.spec, c.args, a.happened)
	const margin = 10 * time.Millisecond // for the way back
	a.begin(max(time.Duration(req.DeadlineMs)*time.Millisecond-margin, time.Millisecond), time.Now())
	a.try()
	return nil
}

var errNoAwait = &wire.Error{Status: wire.InvalidArgument, Text: "only commands such as BLPOP can wait, and the request needs a deadline"}

func (a *awaited) happened() {
	events := a.events.Swap(0)
	if a.over {
		return
	}
	s := a.s
	s.look()
	err := error(nil)
	if s.clustered {
		keys := a.spec.KeysOf(a.args)
		err = s.srv.node.Leader(s.srv.partition(keys.At(0)))
	}
	if s.login.required && err == nil {
		s.currentUser()
		err = s.native.permitCommand(a.spec, a.args)
	}
	switch {
	case err != nil:
		a.end(0, err)
	case events&^eventWoken != 0:
		a.end(0, nil)
	default:
		a.try()
	}
}

func (a *awaited) try() {
	if found, refusal := a.look(); found != nil || refusal != nil {
		a.end(1, nil)
	}
}

func (a *awaited) end(n int64, err error) {
	if n == 1 { // the client will send the command; if it does not, the next one gets its chance
		t, queues := &a.Ticket, &a.s.srv.keyQueues
		if queues.Keep(t) {
			time.AfterFunc(holdTime, func() { queues.Leave(t, true) })
		}
		a.close()
	} else {
		a.leave(true)
	}
	w := resp.Writer{Proto: 2}
	w.Int(n)
	a.w.answer(w.Buf, err)
	a.s.Complete(a.w)
}

package server

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// blocked is a command such as BLPOP that waits until one of its keys has something for it. The steps
// are the same with both backends: see request.Waiter. Only the session's goroutine uses the fields,
// except events.
type blocked struct {
	s       *respSession
	spec    *command.Spec
	args    [][]byte
	w       *wait // takes the reply
	backend request.Backend
	waiter  request.Waiter

	deadline time.Time   // zero: none
	timer    *time.Timer // nil: it has not waited yet, or has no deadline
	waits    bool        // it counts as a blocked client
	over     bool

	attempting bool   // the reply of an attempt is pending
	postponed  uint32 // events that have to wait for it

	events atomic.Uint32 // events that the session has not handled yet
	event  wait          // passes them to the session's goroutine
}

// Events of a blocked command.
const (
	eventWoken     = 1 << iota // one of its keys may have something for it
	eventLate                  // it has waited as long as it may
	eventUnblocked             // CLIENT UNBLOCK with ERROR
	eventHungUp                // the client sends nothing more, so it has probably disconnected
	eventStopped               // the server stops
)

var (
	errUnblocked    = &resp.Error{Code: "UNBLOCKED", Text: "client unblocked via CLIENT UNBLOCK"}
	errNoLongerHere = &resp.Error{
		Code: "UNBLOCKED",
		Text: "force unblock from blocking operation, instance state changed (master -> replica?)",
	}
	errStopsBlocking = &resp.Error{
		Code: "UNBLOCKED",
		Text: "force unblock from blocking operation, the server is shutting down",
	}
)

// block executes an admitted command that can wait. It returns false if this request must not wait.
func (s *respSession) block(spec *command.Spec, args [][]byte) bool {
	limit, waits, err := spec.Wait.Limit(args)
	if err != nil || !waits {
		return false // an error is also the command's reply
	}
	b := &blocked{s: s, spec: spec, args: request.CloneArgs(args), w: s.newWait()}
	if limit > 0 {
		b.deadline = time.Now().Add(limit)
	}
	b.event = wait{s: s.Session, push: b.handleEvents}
	b.w.keep(s.memory.request) // once more, for its place in the queue of each key
	if s.tracked != nil {
		s.tracked.Blocks()
	}
	s.enqueue(b.w, spec)
	s.stopUntil(b.w, nil)
	s.meta.blocked.Store(b)
	b.join()
	b.try()
	s.drain()
	return true
}

// join asks the session's backend for a place among the waiters. The command was just admitted.
func (b *blocked) join() {
	b.backend = b.s.backend
	b.waiter = b.backend.Await(&b.s.request, func() { b.signal(eventWoken) })
}

// signal passes an event to the session's goroutine. It is safe for concurrent use.
func (b *blocked) signal(event uint32) {
	if b.events.Or(event) == 0 {
		b.event.Deliver()
	}
}

// signalBlocked passes an event to the session's blocked command. It returns false if there is none. It
// is safe for concurrent use.
func (s *Session) signalBlocked(event uint32) bool {
	b := s.meta.blocked.Load()
	if b != nil {
		b.signal(event)
	}
	return b != nil
}

// interrupt ends all requests that wait for keys. It is safe for concurrent use.
func (s *Session) interrupt(event uint32) {
	s.signalBlocked(event)
	if s.engine != nil {
		s.engine.Interrupt()
	}
}

// hangUp ends the waiting of a client that has closed its side of the connection. Otherwise an element
// could be removed for nobody. A script may go on for a while, because the client may still read its reply.
func (s *Session) hangUp() {
	s.state.HungUp.Store(true)
	s.interrupt(eventHungUp)
}

func (b *blocked) handleEvents() {
	events := b.events.Swap(0) | b.postponed
	b.postponed = 0
	s := b.s
	b.w.began = time.Now() // the time of waiting is not the command's
	switch {
	case b.over:
	case b.attempting:
		b.postponed = events
	case events&eventUnblocked != 0:
		b.fail(errUnblocked)
	case events&eventHungUp != 0: // as in Redis, there is no reply, and later input is not executed
		s.closing = true
		b.end(false)
	case events&eventStopped != 0:
		b.fail(errStopsBlocking)
	case events&eventLate != 0:
		b.w.buf.NullArray()
		b.end(false)
	case !b.admit(b.args): // the user's rights or the partition's leader may have changed
	default:
		if b.backend != s.backend { // the node has joined a cluster
			b.waiter.Leave(false)
			b.join()
		}
		b.try()
	}
}

// admit makes the Request of an attempt. If that is refused, it ends the command and returns false.
func (b *blocked) admit(args [][]byte) bool {
	s := b.s
	s.hint = request.Hint{}
	err := s.refuse(b.spec)
	if err == nil {
		err = s.admitCommand(b.spec, args)
	}
	if err == nil {
		return true
	}
	if refusal := request.RESPError(err); refusal == request.ErrClusterDown || refusal == request.ErrTryAgain {
		err = errNoLongerHere
	}
	b.fail(err)
	return false
}

// try makes attempts while the waiter finds something. Then the command waits.
func (b *blocked) try() {
	for !b.over && !b.attempting {
		args, refusal := b.waiter.Next(b.s.now)
		switch {
		case refusal != nil:
			b.w.buf.Buf = append(b.w.buf.Buf, refusal...)
			b.end(false)
		case args == nil:
			b.beginWaiting()
			return
		case !b.admit(args) || !b.attempt():
			return
		}
	}
}

// attempt executes the admitted request. It returns true if it has found nothing, and may be repeated
// at once.
func (b *blocked) attempt() (again bool) {
	s := b.s
	if tracked := b.w.resp.tracked; tracked != nil {
		s.request.Tracker = tracked
		s.samePipeline = false
	}
	s.scratch = resp.Writer{Proto: s.w.Proto}
	pending := s.Session.execute(&s.request, &s.scratch)
	if pending == nil {
		return b.takeReply(&s.reply)
	}
	b.attempting = true
	pending.detached = true
	pending.then = func() {
		b.attempting = false
		s.noteReply(&pending.reply)
		if b.takeReply(&pending.reply) || b.postponed != 0 {
			b.signal(eventWoken)
		}
	}
	return false
}

// takeReply ends the command with the reply of an attempt. It returns true if that has found nothing.
func (b *blocked) takeReply(reply *request.Reply) (again bool) {
	switch {
	case b.over:
	case reply.Err == request.ErrBusy:
		b.beginWaiting()
		time.AfterFunc(retryDelay, func() { b.signal(eventWoken) })
	case reply.Err != nil:
		b.fail(reply.Err)
	case request.IsNull(reply.W.Buf):
		return true
	default:
		b.w.buf.Buf = append(b.w.buf.Buf, reply.W.Buf...)
		b.end(request.CountError(reply.W.Buf) == 0)
	}
	return false
}

// beginWaiting starts the timeout, when the command has found nothing for the first time.
func (b *blocked) beginWaiting() {
	s := b.s
	if b.waits || !b.waiter.Waits() {
		return
	}
	b.waits = true
	s.state.Waiting.Add(1)
	s.srv.blockedClients.Add(1)
	if !b.deadline.IsZero() {
		b.timer = time.AfterFunc(time.Until(b.deadline), func() { b.signal(eventLate) })
	}
	switch {
	case s.state.HungUp.Load():
		b.signal(eventHungUp)
	case s.srv.Draining():
		b.signal(eventStopped)
	}
}

func (b *blocked) fail(err error) {
	b.w.reply.Err = err
	b.end(false)
}

// end completes the reply. served says that the client has got an element.
func (b *blocked) end(served bool) {
	s := b.s
	b.over = true
	b.waiter.Leave(served)
	s.meta.blocked.Store(nil)
	if b.timer != nil {
		b.timer.Stop()
	}
	if b.waits {
		s.state.Waiting.Add(-1)
		s.srv.blockedClients.Add(-1)
	}
	s.complete(b.w)
}

package redis

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// blocked is a command such as BLPOP that waits until one of its keys has something for it (see
// request.Waiter). Only the session's goroutine uses the fields, except events, and spec and args, which never change.
type blocked struct {
	s       *frontEnd
	spec    *command.Spec
	args    [][]byte
	pending *session.PendingReply // takes the reply
	waiter  request.Waiter

	deadline time.Time   // zero: none
	timer    *time.Timer // nil: it has not waited yet, or has no deadline
	waits    bool        // it counts as a blocked client
	over     bool

	attempting bool   // the reply of an attempt is pending
	postponed  uint32 // events that have to wait for it
	// attempted is the command of the latest attempt. If the backend was busy, that attempt has not looked at
	// the keys. So it is repeated, and the timeout must not claim meanwhile that they are empty.
	attempted [][]byte
	repeat    bool
	// untried has the remaining parts of an attempt with very many keys.
	untried [][][]byte
	// Waiting does not prove that the keys were empty: a waiter may see a pop that is not durable, or leave an
	// element to an earlier waiter that never takes it. So the timeout makes a last attempt, unless an earlier attempt
	// has found nothing or the waiter has a proof.
	foundNothing  bool
	isLastAttempt bool

	events atomic.Uint32        // events that the session has not handled yet
	event  session.PendingReply // passes them to the session's goroutine
}

// Events of a blocked command.
const (
	eventWoken     = 1 << iota // one of its keys may have something for it
	eventLate                  // it has waited as long as it may
	eventUnblocked             // CLIENT UNBLOCK with ERROR
	eventHungUp                // the client sends nothing more, so it has probably disconnected
	eventStopped               // the server stops
	eventCutOff                // the server is cut off from its cluster
)

var (
	errUnblocked    = resp.NewError("UNBLOCKED", "client unblocked via CLIENT UNBLOCK")
	errNoLongerHere = resp.NewError("UNBLOCKED",
		"force unblock from blocking operation, instance state changed (master -> replica?)")
	errStopsBlocking = resp.NewError("UNBLOCKED",
		"force unblock from blocking operation, the server is shutting down")
)

// block executes an admitted command that can wait. It returns false if this request must not wait.
func (s *frontEnd) block(spec *command.Spec, args [][]byte) bool {
	limit, waits, err := spec.Wait.Limit(args)
	if err != nil || !waits {
		return false // an error is also the command's reply
	}
	b := &blocked{s: s, spec: spec, args: request.CloneArgs(args), pending: s.conn.NewPendingReply()}
	if limit > 0 {
		b.deadline = time.Now().Add(request.AlignTimeout(limit))
	}
	b.event = s.conn.NewSignal(b.handleEvents)
	b.pending.Charge(s.conn.Memory.Request) // once more, for its place in the queue of each key
	if s.tracked != nil {
		s.tracked.Blocks()
	}
	s.enqueue(b.pending, spec)
	s.stopUntil(b.pending, nil)
	s.blocked.Store(b)
	b.waiter = s.conn.Backend.Await(&s.conn.Request, func() { b.signal(eventWoken) })
	b.try()
	s.conn.Drain()
	return true
}

// signal passes an event to the session's goroutine. It is safe for concurrent use.
func (b *blocked) signal(event uint32) {
	if b.events.Or(event) == 0 {
		b.event.Deliver()
	}
}

// signalBlocked passes an event to the session's blocked command or WAIT. It returns false if there is none.
func (s *frontEnd) signalBlocked(event uint32) bool {
	if w := s.copyWait.Load(); w != nil {
		w.events.Or(event)
		w.cancel()
		return true
	}
	b := s.blocked.Load()
	if b != nil {
		b.signal(event)
	}
	return b != nil
}

// keysOfBlockedClients counts the keys for which the RESP clients of this process wait.
func (s *Service) keysOfBlockedClients() (all, streams int) {
	keys := map[string]bool{}
	streamKeys := map[string]bool{}
	for _, conn := range s.Sessions.Open() {
		front := frontEndOf(conn)
		if front == nil {
			continue
		}
		b := front.blocked.Load()
		if b == nil {
			continue
		}
		for _, key := range b.spec.Wait.SourcesOf(b.spec, b.args) {
			keys[string(key)] = true
			if b.spec.Wait.Kind == store.KindStream {
				streamKeys[string(key)] = true
			}
		}
	}
	return len(keys), len(streamKeys)
}

func (b *blocked) handleEvents() {
	events := b.events.Swap(0) | b.postponed
	b.postponed = 0
	b.pending.Began = time.Now() // the time of waiting is not the command's
	if b.repeat && !b.over && events&eventLate != 0 {
		events &^= eventLate
		time.AfterFunc(session.RetryDelay, func() { b.signal(eventLate) })
	}
	if events&eventLate != 0 && !b.attempting && !b.over {
		switch b.waiter.Emptiness(b.s.conn.Now) {
		case request.EmptinessProven:
			b.foundNothing = true
		case request.EmptinessPending:
			isDue := !b.deadline.IsZero() && !time.Now().Before(b.deadline) // CLIENT UNBLOCK does not wait
			if isDue && events&^eventWoken == eventLate {
				b.postponed = eventLate
				return
			}
		}
	}
	if events&eventLate != 0 && !b.foundNothing && !b.attempting {
		events &^= eventLate
		b.isLastAttempt = true
		b.attempted = b.args
		b.repeat = true
	}
	switch {
	case b.over:
	case b.attempting:
		b.postponed = events
		if events&^eventWoken != 0 {
			b.waiter.StopRetrying()
		}
	case events&eventUnblocked != 0:
		b.fail(errUnblocked)
	case events&eventStopped != 0: // a driver that stops reading also reports a hang-up
		b.fail(errStopsBlocking)
	case events&eventHungUp != 0: // as in Redis, there is no reply, and later input is not executed
		b.s.conn.Closing = true
		b.end(false)
	case events&eventCutOff != 0:
		b.fail(errCutOff) // see closeIfCutOff
	case events&eventLate != 0:
		b.timeOut()
	case !b.repeat && !b.admit(b.args): // the user's rights or the partition's leader may have changed
	default:
		b.try()
	}
}

// admit makes the Request of an attempt. If that is refused, it ends the command and returns false.
func (b *blocked) admit(args [][]byte) bool {
	s := b.s
	s.conn.Hint = request.Hint{}
	err := s.refuse(b.spec)
	if err == nil {
		err = s.admitCommand(b.spec, args)
	}
	if err == nil {
		return true
	}
	if status, _ := request.StatusOf(err); status == wire.Unavailable || request.RESPError(err) == request.ErrTryAgain {
		err = errNoLongerHere
	}
	b.fail(err)
	return false
}

// try makes attempts while the waiter finds something. Then the command waits.
func (b *blocked) try() {
	for !b.over && !b.attempting {
		if b.s.conn.State.HungUp.Load() { // nobody would receive the element
			b.signal(eventHungUp)
			return
		}
		args, refusal := b.next()
		switch {
		case refusal != nil:
			b.pending.Buf.Raw(refusal)
			b.end(false)
		case args == nil:
			b.beginWaiting()
			return
		case !b.admit(args) || !b.attempt():
			return
		}
	}
}

// next is request.Waiter.Next, unless the latest attempt must be repeated.
func (b *blocked) next() (args [][]byte, refusal []byte) {
	if !b.repeat {
		b.attempted, refusal = b.waiter.Next(b.s.conn.Now)
	}
	b.repeat = false
	if len(b.attempted) > keysPerAttempt && b.spec.Wait.UsesOneKey() {
		b.divideAttempt()
	}
	return b.attempted, refusal
}

// keysPerAttempt limits the keys in one request. An attempt can be a write, which delays its partition while it
// looks at the keys. A lower limit would cost more round trips.
const keysPerAttempt = 2048

// divideAttempt moves the keys beyond keysPerAttempt to further requests.
func (b *blocked) divideAttempt() {
	keys := b.spec.KeysOf(b.attempted)
	for first := keysPerAttempt; first < keys.Len(); first += keysPerAttempt {
		b.untried = append(b.untried, b.spec.Wait.Group(keys, first, keysPerAttempt))
	}
	if keys.Len() > keysPerAttempt {
		b.attempted = b.spec.Wait.Group(keys, 0, keysPerAttempt)
	}
}

// attempt executes the admitted request. It returns true if it has found nothing and may be repeated now.
func (b *blocked) attempt() (again bool) {
	s := b.s
	if tracked := noteOf(b.pending).tracked; tracked != nil {
		tracked.Open()
		s.conn.Request.Tracker = tracked
		s.conn.RequestReusable = false
	}
	s.scratch = resp.Writer{Proto: s.out.Proto}
	s.conn.State.Input++ // the read barrier of an earlier attempt proves nothing about the present
	pending := s.conn.Execute(&s.conn.Request, &s.scratch)
	b.waiter.Attempted()
	if pending == nil {
		return b.takeReply(&s.conn.Reply)
	}
	b.attempting = true
	pending.Detached = true
	pending.Then = func() {
		b.attempting = false
		s.conn.NoteReply(&pending.Reply)
		if b.takeReply(&pending.Reply) || b.postponed != 0 {
			b.signal(eventWoken)
		}
	}
	return false
}

// takeReply ends the command with the reply of an attempt. It returns true if that has found nothing.
func (b *blocked) takeReply(reply *request.Reply) (again bool) {
	body := reply.W.Buf
	isNull := request.IsNull(body)
	if tracked := noteOf(b.pending).tracked; tracked != nil && (reply.Err != nil || isNull) {
		tracked.Blocks()
	}
	switch {
	case b.over:
	case request.IsBusy(reply.Err):
		b.repeat = true
		b.beginWaiting()
		b.s.conn.AfterBusy(func() { b.signal(eventWoken) })
	case reply.Err != nil:
		b.fail(reply.Err)
	case isNull && len(b.untried) > 0:
		b.attempted = b.untried[0]
		b.untried = b.untried[1:]
		b.repeat = true
		return true
	case b.isLastAttempt && (isNull || countsAsEmpty(request.ErrorCode(body))):
		b.timeOut()
	case isNull:
		b.foundNothing = true
		return true
	default:
		b.pending.Buf.Raw(body)
		b.end(request.CountError(body) == 0)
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
	s.shared.BlockedClients.Add(1)
	if !b.deadline.IsZero() {
		b.timer = time.AfterFunc(time.Until(b.deadline), func() { b.signal(eventLate) })
	}
	s.signalMissedEvents()
}

// signalMissedEvents reports a hang-up or a shutdown that came before the command started to wait.
func (s *frontEnd) signalMissedEvents() {
	switch {
	case s.conn.State.HungUp.Load():
		s.signalBlocked(eventHungUp)
	case s.shared.Draining():
		s.signalBlocked(eventStopped)
	}
}

// countsAsEmpty reports whether the command answers nil if its last attempt fails with this error code. As in
// Redis, a lack of memory or rights does not spoil a timeout, nor does a key that was replaced meanwhile. Any
// other error reaches the client, above all an unknown outcome.
func countsAsEmpty(code string) bool {
	return code == "OOM" || code == "NOPERM" || code == "WRONGTYPE" || code == "NOGROUP"
}

// fail ends the command with an error.
func (b *blocked) fail(err error) {
	if b.isLastAttempt && countsAsEmpty(request.RESPError(err).Code) {
		b.timeOut()
		return
	}
	b.pending.Reply.Err = err
	b.end(false)
}

// timeOut ends the command with a null reply.
func (b *blocked) timeOut() {
	b.pending.Buf.NullArray()
	b.end(false)
}

// end completes the reply. served says that the client has got an element.
func (b *blocked) end(served bool) {
	s := b.s
	b.over = true
	if !served {
		b.discountIfWaiting()
	}
	b.waiter.Leave(served)
	s.blocked.Store(nil)
	if b.timer != nil {
		b.timer.Stop()
	}
	if b.waits {
		s.shared.BlockedClients.Add(-1)
	}
	s.conn.MarkDone(b.pending)
}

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

// blocked holds the state of a blocking command, such as BLPOP, that is waiting for data on one of
// its keys.
//
// The backend never blocks. Instead, the front end executes the command in non-blocking attempts,
// and a request.Waiter tells it when the next attempt is worthwhile. Wake-ups, the timeout and
// other interruptions reach the session's goroutine as events (see handleEvents).
//
// Only the session's goroutine may use the fields. The exceptions are events, which is atomic, and
// spec and args, which never change.
type blocked struct {
	s       *frontEnd
	spec    *command.Spec
	args    [][]byte
	pending *session.PendingReply // receives the final reply
	waiter  request.Waiter

	deadline time.Time   // zero if there is no timeout
	timer    *time.Timer // nil until the command waits with a deadline
	waiting  bool        // whether it is counted as a blocked client
	done     bool

	attempting bool   // whether an attempt is in flight
	deferred   uint32 // events deferred until that attempt completes
	// attempted holds the arguments of the latest attempt, and retry is set if they must be
	// executed again. For example, an attempt that finds the backend busy has not examined the
	// keys. Until it has been retried, the timeout must not report the keys as empty.
	attempted [][]byte
	retry     bool
	// untried holds the remaining parts of an attempt that was split because it had too many keys.
	untried [][][]byte
	// Having waited does not prove that the keys were empty. A waiter may have observed a pop that
	// is not durable, or left an element for an earlier waiter that never took it. At the timeout,
	// the command therefore makes one last attempt (isLastAttempt), unless the waiter can prove
	// that the keys were empty, or an earlier attempt on all of them has done so (foundNothing).
	foundNothing  bool
	isLastAttempt bool

	events atomic.Uint32        // events that the session has not handled yet
	event  session.PendingReply // runs handleEvents on the session's goroutine
}

// Events that can be signaled to a blocked command.
const (
	eventWoken     = 1 << iota // one of its keys may have data
	eventTimeout               // its timeout has expired
	eventUnblocked             // CLIENT UNBLOCK with ERROR
	eventHungUp                // the client closed its side and has probably disconnected
	eventStopped               // the server is shutting down
	eventIsolated              // the server is isolated from its cluster
)

var (
	errUnblocked    = resp.NewError("UNBLOCKED", "client unblocked via CLIENT UNBLOCK")
	errStateChanged = resp.NewError("UNBLOCKED",
		"force unblock from blocking operation, instance state changed (master -> replica?)")
	errUnblockedByStop = resp.NewError("UNBLOCKED",
		"force unblock from blocking operation, the server is shutting down")
)

// block starts a blocking command that has passed admission (the checks of its permissions and
// limits). It returns false if this invocation must not block, in which case the caller executes it
// like any other command.
func (s *frontEnd) block(spec *command.Spec, args [][]byte) bool {
	limit, waits, err := spec.Wait.Limit(args)
	if err != nil || !waits {
		return false // normal execution will report any error
	}
	b := &blocked{s: s, spec: spec, args: request.CloneArgs(args), pending: s.conn.NewPendingReply()}
	if limit > 0 {
		b.deadline = time.Now().Add(request.AlignTimeout(limit))
	}
	b.event = s.conn.NewSignal(b.handleEvents)
	// Charge the request a second time, for its entry in each key's wait queue.
	b.pending.Charge(s.conn.Memory.Request())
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

// signal delivers an event to the session's goroutine. It is safe for concurrent use.
func (b *blocked) signal(event uint32) {
	// Or returns the previous bits. If any were set, a call to handleEvents is already scheduled.
	if b.events.Or(event) == 0 {
		b.event.Deliver()
	}
}

// signalBlocked delivers an event to the session's blocked command or pending WAIT. It returns
// false if the session has neither.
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

// keysOfBlockedClients returns the number of distinct keys that this process's RESP clients are
// blocked on, and how many of them are streams.
func (s *Service) keysOfBlockedClients() (all, streams int) {
	keys := map[string]bool{}
	streamKeys := map[string]bool{}
	for _, conn := range s.connections.Open() {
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

// handleEvents processes all signaled events on the session's goroutine. It first decides whether a
// timeout can take effect now, must be deferred, or needs a last attempt. It then acts on the most
// important remaining event.
func (b *blocked) handleEvents() {
	events := b.events.Swap(0) | b.deferred
	b.deferred = 0
	b.pending.Began = time.Now() // time spent blocked is not command latency
	// An attempt still has to be retried, so the keys may not be empty. Postpone the timeout.
	if b.retry && !b.done && events&eventTimeout != 0 {
		events &^= eventTimeout
		if b.s.conn.Memory.IsWaiting() {
			b.deferred = eventTimeout // until the queue wakes the command
		} else {
			time.AfterFunc(session.RetryDelay, func() { b.signal(eventTimeout) })
		}
	}
	// Any other event, such as a hang-up, ends the command anyway.
	if events&^eventWoken == eventTimeout && !b.foundNothing && !b.attempting && !b.done {
		switch emptiness, errReply := b.waiter.Emptiness(b.s.conn.Now); {
		case errReply != nil:
			b.pending.Buf.Raw(errReply)
			b.finish(false)
		case emptiness == request.EmptinessPending:
			b.deferred = eventTimeout
			return
		case emptiness == request.EmptinessUnknown:
			events &^= eventTimeout
			b.isLastAttempt = true
			b.attempted = b.args
			b.retry = true
		}
	}
	switch {
	case b.done:
	case b.attempting:
		b.deferred = events
		// Every event other than a wake-up ends the command, so the attempt in flight must not be
		// retried indefinitely.
		if events&^eventWoken != 0 {
			b.waiter.StopRetrying()
		}
	case events&eventUnblocked != 0:
		b.fail(errUnblocked)
	case events&eventStopped != 0: // checked first, because a shutdown also causes a hang-up
		b.fail(errUnblockedByStop)
	case events&eventHungUp != 0: // as in Redis, don't reply, and ignore later input
		b.s.conn.CloseAfterReplies()
		b.finish(false)
	case events&eventIsolated != 0:
		b.fail(errIsolated) // see closeIfIsolated
	case events&eventTimeout != 0:
		b.timeOut()
	case !b.retry && !b.admit(b.args): // the permissions or the partition's leader may have changed
	default:
		b.try()
	}
}

// admit builds and admits the Request for one attempt. If the request is rejected, admit fails the
// command and returns false.
func (b *blocked) admit(args [][]byte) bool {
	s := b.s
	s.hint = request.Hint{}
	err := s.checkState(b.spec)
	if err == nil {
		err = s.admitCommand(b.spec, args)
	}
	if err == nil {
		return true
	}
	if status, _ := request.StatusOf(err); status == wire.Unavailable || request.RESPError(err) == request.ErrTryAgain {
		err = errStateChanged
	}
	b.fail(err)
	return false
}

// try makes attempts for as long as the waiter reports data. It returns when the command has
// finished, has an attempt in flight, or must wait.
func (b *blocked) try() {
	for !b.done && !b.attempting {
		if b.s.conn.State.HungUp.Load() { // don't pop an element that nobody would receive
			b.signal(eventHungUp)
			return
		}
		args, errReply := b.next()
		switch {
		case errReply != nil:
			b.pending.Buf.Raw(errReply)
			b.finish(false)
		case args == nil:
			b.beginWaiting()
			return
		case !b.admit(args) || !b.attempt():
			return
		}
	}
}

// next returns the arguments of the next attempt. They come from request.Waiter.Next, unless the
// previous attempt must be retried.
func (b *blocked) next() (args [][]byte, errReply []byte) {
	if !b.retry {
		b.attempted, errReply = b.waiter.Next(b.s.conn.Now)
	}
	b.retry = false
	if len(b.attempted) > request.KeysPerAttempt && b.spec.Wait.UsesOneKey() {
		b.divideAttempt()
	}
	return b.attempted, errReply
}

// divideAttempt trims the attempt to request.KeysPerAttempt keys, and stores the remaining keys in
// b.untried as further requests.
func (b *blocked) divideAttempt() {
	keys := b.spec.KeysOf(b.spec.Wait.Simplify(b.attempted))
	for first := request.KeysPerAttempt; first < keys.Len(); first += request.KeysPerAttempt {
		b.untried = append(b.untried, b.spec.Wait.Group(keys, first, request.KeysPerAttempt))
	}
	if keys.Len() > request.KeysPerAttempt {
		b.attempted = b.spec.Wait.Group(keys, 0, request.KeysPerAttempt)
	}
}

// attempt executes the admitted request. It returns true if the request found nothing and the next
// attempt may start immediately.
func (b *blocked) attempt() (again bool) {
	s := b.s
	if tracked := noteOf(b.pending).tracked; tracked != nil {
		tracked.Open()
		s.conn.Request.Tracker = tracked
		s.conn.InvalidateRequest()
	}
	// Require a new read barrier, since the barrier of an earlier attempt does not cover writes
	// made after it.
	s.conn.RequireNewReadBarrier()
	pending := s.conn.Execute(&s.conn.Request, s.newScratch())
	b.waiter.Attempted()
	if pending == nil {
		return b.handleReply(&s.conn.Reply)
	}
	b.attempting = true
	pending.Detached = true
	pending.Then = func() {
		b.attempting = false
		s.conn.NoteReply(&pending.Reply)
		if b.handleReply(&pending.Reply) || b.deferred != 0 {
			b.signal(eventWoken)
		}
	}
	return false
}

// handleReply handles the reply to an attempt, and finishes the command if the reply is final. It
// returns true if the attempt found nothing and another one may follow.
func (b *blocked) handleReply(reply *request.Reply) (again bool) {
	body := reply.W.Buf
	isNull := request.IsNull(body)
	if tracked := noteOf(b.pending).tracked; tracked != nil && (reply.Err != nil || isNull) {
		tracked.Blocks()
	}
	switch {
	case b.done:
	case request.MustRetry(reply.Err):
		b.retry = true
		b.beginWaiting()
		b.s.conn.Memory.WhenRetryable(func() { b.signal(eventWoken) })
	case reply.Err != nil:
		b.fail(reply.Err)
	case isNull && len(b.untried) > 0:
		b.attempted = b.untried[0]
		b.untried = b.untried[1:]
		b.retry = true
		return true
	case b.isLastAttempt && (isNull || countsAsEmpty(request.ErrorCode(body))):
		b.timeOut()
	case isNull:
		b.foundNothing = b.foundNothing || len(b.attempted) == len(b.args)
		return true
	default:
		if reply.W == &b.s.scratch {
			b.pending.Buf.Adopt(reply.W)
			b.pending.Reply.Unshared = true
		} else {
			b.pending.Buf.Raw(body)
		}
		b.finish(request.CountError(body) == 0)
	}
	return false
}

// beginWaiting counts the client as blocked and starts the timer. It does so only once, the first
// time that the keys turn out to be empty.
func (b *blocked) beginWaiting() {
	s := b.s
	if b.waiting || !b.waiter.Waits() {
		return
	}
	b.waiting = true
	s.shared.Stats.BlockedClients.Add(1)
	if !b.deadline.IsZero() {
		b.timer = time.AfterFunc(time.Until(b.deadline), func() { b.signal(eventTimeout) })
	}
	s.signalMissedEvents()
}

// signalMissedEvents signals a hang-up or shutdown that happened before the command began to wait.
func (s *frontEnd) signalMissedEvents() {
	switch {
	case s.conn.State.HungUp.Load():
		s.signalBlocked(eventHungUp)
	case s.shared.Connections.Draining():
		s.signalBlocked(eventStopped)
	}
}

// countsAsEmpty reports whether the command should reply with nil when its last attempt fails with
// the given error code. As in Redis, a timeout still yields nil if memory has run out, permissions
// were revoked or the key was replaced during the wait. All other errors are passed to the client,
// most importantly an unknown outcome.
func countsAsEmpty(code string) bool {
	return code == "OOM" || code == "NOPERM" || code == "WRONGTYPE" || code == "NOGROUP"
}

// fail finishes the command with an error.
func (b *blocked) fail(err error) {
	if b.isLastAttempt && countsAsEmpty(request.RESPError(err).Code) {
		b.timeOut()
		return
	}
	b.pending.Reply.Err = err
	b.finish(false)
}

// timeOut finishes the command with a null reply.
func (b *blocked) timeOut() {
	b.pending.Buf.NullArray()
	b.finish(false)
}

// finish stops waiting and completes the pending reply. served indicates whether the client
// received an element.
func (b *blocked) finish(served bool) {
	s := b.s
	b.done = true
	s.conn.Memory.TakeRetry().Abandon()
	b.waiter.Leave(served)
	s.blocked.Store(nil)
	if b.timer != nil {
		b.timer.Stop()
	}
	if b.waiting {
		s.shared.Stats.BlockedClients.Add(-1)
	}
	s.conn.MarkDone(b.pending)
}

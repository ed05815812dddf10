package session

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// PendingReply is a request whose reply cannot be written yet: the backend has deferred it, or it
// is work on another goroutine. When the reply is done, the driver returns the pending reply to the
// session, and emit moves the reply to the output.
//
// A pending reply belongs to its session, which reuses it. While the request is pending, another goroutine uses
// reply and buf. In this time, the session must not read them.
type PendingReply struct {
	s    *Session
	Next *PendingReply // in the session's queue or free list

	Reply request.Reply
	Buf   resp.Writer // reply.W, unless a read writes directly to the output

	Done        bool // the reply is sent as soon as all earlier ones are
	Muted       bool // the client does not want the reply
	cost        int  // memory of the request, see Charge
	queuedBytes int  // size of a reply that waits for earlier ones
	reserved    int  // the part of estimate that is charged
	estimate    int  // the expected size of the reply: see admitWrite
	Began       time.Time
	parent      *otlp.Parent // trace that the command belongs to
	SlowArgs    []string     // of the request, for SLOWLOG; nil: not remembered
	Subject     Subject
	Counts      *metrics.Calls // of its command; nil: it is not a command

	// Then runs on the session's goroutine when the reply is done. It may be nil.
	Then func()
	// Detached is set if the pending reply is not in the queue, and writes nothing to the output: only Then runs.
	Detached bool
	// signal is set if the pending reply is no request, but something that the session's goroutine must call.
	signal func()
	// onTurn continues a request that waits for room in the output: see request.Client.AwaitTurn.
	onTurn func()

	SlowOnPurpose bool // a login, which SLOWLOG leaves out

	// Note is what the front end needs to finish the reply. It stays when the pending reply is used
	// again, so that it is allocated only once.
	Note any
}

// Deliver passes the pending reply to the session's goroutine. It is safe for concurrent use.
func (w *PendingReply) Deliver() { w.s.Link.Deliver(w) }

// reset prepares a pending reply for the next request.
func (w *PendingReply) reset() {
	buf := resp.Writer{Buf: w.Buf.Buf[:0], Proto: w.s.Out.Proto}
	*w = PendingReply{s: w.s, Buf: buf, Note: w.Note, estimate: noEstimate}
	w.Reply.W = &w.Buf
	w.Reply.Owner = w
}

// ReplyQueue holds the requests of a connection that have no reply yet. For RESP, they are in the order
// of the requests. A native request enters it only if its reply has to wait for space in the output.
type ReplyQueue struct {
	Head, Tail  *PendingReply
	Open        int  // number of requests without a reply
	QueuedBytes int  // bytes of large replies that wait for earlier ones
	stalled     bool // the first request in the queue waits for room in the output

	spare     *PendingReply // for Client.Defer
	Free      *PendingReply // finished pending replies for reuse
	freeCount int
}

// unusedReply returns a pending reply that is not in use.
func (s *Session) unusedReply() *PendingReply {
	w := s.Queue.Free
	if w == nil {
		return &PendingReply{s: s}
	}
	s.Queue.Free = w.Next
	s.Queue.freeCount--
	return w
}

// NewPendingReply returns a pending reply for the current request. For RESP, push it to the queue next.
func (s *Session) NewPendingReply() *PendingReply {
	w := s.unusedReply()
	w.reset()
	s.beginPending(w)
	return w
}

// beginPending counts the pending reply of the current request.
func (s *Session) beginPending(w *PendingReply) {
	w.Muted = s.Muted
	w.Began = s.Meter.Batch.Arrival()
	w.parent = s.Meter.Parent
	w.Charge(s.Memory.Request + pendingReplyBytes)
	s.Queue.Open++
	s.Shared.InFlight.Add(1)
}

// InBackground runs work on a goroutine of its own, so that it does not block other connections. If work
// returns an error, that is the reply.
func (s *Session) InBackground(work func(ctx context.Context, w *resp.Writer) error) *PendingReply {
	w := s.NewPendingReply()
	ctx, cancel := s.Shared.Users.InEpoch(s.Shared.Ctx)
	s.Shared.Background.Go(func() {
		defer cancel()
		defer context.AfterFunc(s.authorized, cancel)()
		if err := work(ctx, &w.Buf); err != nil {
			w.Buf.Buf = nil
			w.Reply.Err = err
		}
		w.Reply.Charge(backendClient{s})
		w.Deliver()
	})
	return w
}

// Push adds a pending reply to the end of the queue, so its reply comes after those of earlier requests.
func (q *ReplyQueue) Push(w *PendingReply) {
	if q.Tail == nil {
		q.Head = w
	} else {
		q.Tail.Next = w
	}
	q.Tail = w
}

// pop removes the first pending reply from the queue.
func (q *ReplyQueue) pop() {
	first := q.Head
	q.Head = first.Next
	first.Next = nil
	if q.Head == nil {
		q.Tail = nil
	}
}

// Maximum numbers of pending replies that a session keeps for reuse, until it is idle (Session.Trim).
const (
	maxFreeReplies = 1024 // a thousand goroutines can share one connection of the Go client
	fewFreeReplies = 4    // while Shared.LowOnBuffers
)

// endPending removes a pending reply from the counters of open requests, and keeps it for reuse.
func (s *Session) endPending(w *PendingReply) {
	q := &s.Queue
	q.Open--
	q.QueuedBytes -= w.queuedBytes
	s.Switched = s.Switched && q.Open > 0
	s.Shared.InFlight.Add(-1)
	s.ChargeOutput(&w.Reply.Charged, 0)
	s.reserve(w, 0)
	w.Charge(-w.cost)
	if cap(w.Buf.Buf) > request.SmallReplyBytes {
		if w.Reply.Pooled {
			buffers.Put(w.Buf.Buf)
		}
		w.Buf.Buf = nil // nobody pays for it any more, and its request may still refer to w
	}
	hasEnough := q.freeCount >= maxFreeReplies || (q.freeCount >= fewFreeReplies && s.Shared.LowOnBuffers())
	if hasEnough {
		return
	}
	// These may refer to the arguments of a job or a transaction.
	w.Reply.Step = nil
	w.Then = nil
	w.Next = q.Free
	q.Free = w
	q.freeCount++
}

// Complete processes pending replies that were passed to Link.Deliver, and moves finished replies
// to the output. After the last of several calls, call Resume.
func (s *Session) Complete(waits ...any) {
	s.Refresh()
	s.Status.LastActive.Store(s.Now)
	s.Status.working.Store(true)
	defer s.endWork()
	for _, delivered := range waits {
		s.receive(delivered.(*PendingReply))
	}
	s.Drain()
	s.flushBackends()               // a reply may have started further requests
	if len(s.Out.Buf) > freeBytes { // other connections may run before the driver takes the output
		s.Memory.Recount()
	}
}

// receive processes a delivered pending reply.
func (s *Session) receive(w *PendingReply) {
	if w.signal != nil {
		s.Drain() // replies that have arrived before come first
		w.signal()
		return
	}
	reply := &w.Reply
	runsNow := !reply.InOrder || w.Detached // otherwise Drain runs the step, at the front of the queue
	if reply.Step != nil && runsNow && !reply.Step.Resume(reply, s.Now) {
		return
	}
	s.MarkDone(w)
}

// MarkDone marks a pending reply as done. The caller must call Drain.
func (s *Session) MarkDone(w *PendingReply) {
	w.Done = true
	s.checkEstimate(w.estimate, len(w.Buf.Buf))
	if w.Then != nil && !s.Closed() {
		w.Then()
	}
	switch {
	case w.Detached:
		s.endPending(w)
	case w == s.Queue.Head: // Drain emits it
	case w.Reply.InOrder && s.unordered:
		s.Queue.Push(w)
	case s.isLargeFrame(w):
		s.ChargeOutput(&w.Reply.Charged, cap(w.Buf.Buf))
		s.Queue.Push(w)
	case s.unordered:
		s.emit(w, len(s.Out.Buf))
	case len(w.Buf.Buf) > request.SmallReplyBytes:
		s.Drain()
		s.chargeQueuedReply(w)
	}
}

// isLargeFrame reports whether a finished native reply must wait for space in the output. Many of
// them can finish at the same time, and appending one to another would copy all earlier ones.
func (s *Session) isLargeFrame(w *PendingReply) bool {
	return s.unordered && len(w.Buf.Buf) > PauseOutput
}

// chargeQueuedReply counts a large reply if it has to wait for a slow earlier request.
func (s *Session) chargeQueuedReply(w *PendingReply) {
	if w.cost == 0 { // Drain has sent it
		return
	}
	w.queuedBytes = len(w.Buf.Buf)
	s.Queue.QueuedBytes += w.queuedBytes
	s.ChargeOutput(&w.Reply.Charged, w.queuedBytes)
	s.limitOutput(s.Queue.QueuedBytes)
}

// Drain moves the finished replies at the front of the queue to the output. It also executes reads when they
// reach the front. If the output is too full for the reply of a read, it stops until the driver has sent some
// output.
func (s *Session) Drain() {
	q := &s.Queue
	q.stalled = false
	for q.Head != nil && q.Head.Done {
		w := q.Head
		start := len(s.Out.Buf)
		needsSpace := w.Reply.InOrder || s.isLargeFrame(w)
		if needsSpace && !s.Closed() && s.PauseIfOutputFull() {
			q.stalled = true
			break
		}
		if w.Reply.InOrder && !s.Closed() {
			w.Reply.W = &s.Out
			s.Out.Proto = w.Buf.Proto
			if !w.Reply.Step.Resume(&w.Reply, s.Now) {
				w.Done = false
				if s.unordered { // many clients may share its connection
					q.pop()
				}
				continue
			}
		}
		q.pop()
		s.emit(w, start)
	}
	if s.Closed() {
		q.takeTurn()
	} else if q.Head != nil && q.Head.onTurn != nil {
		// Only the driver knows how much the client has left unread. It calls Resume when there is room.
		q.stalled = true
		s.Paused = true
	}
	if s.Meter.Batch.Began.IsZero() {
		s.Meter.Batch.EndReads(s.Meter.Counts)
	}
}

// takeTurn continues the first request of the queue, if it waits for its turn.
func (q *ReplyQueue) takeTurn() {
	if w := q.Head; w != nil && w.onTurn != nil {
		run := w.onTurn
		w.onTurn = nil
		run()
	}
}

// A reply above maxCopiedReply bytes becomes the output buffer if that is empty. A copy would delay the
// other connections of the event loop.
const maxCopiedReply = 4 << 20

// emit moves a finished reply to the output, and frees the pending reply. A read has written its reply already,
// from start on.
func (s *Session) emit(w *PendingReply, start int) {
	failed := false
	if s.Closed() {
		s.FrontEnd.DropReply(w)
	} else {
		s.NoteReply(&w.Reply)
		if len(s.Out.Buf) == 0 && len(w.Buf.Buf) > maxCopiedReply {
			s.Out.Buf, w.Buf.Buf = w.Buf.Buf, nil
		}
		s.Out.Raw(w.Buf.Buf)
		failed = s.FrontEnd.FinishReply(w, start)
	}
	if w.Counts != nil {
		s.Meter.countPending(w, failed)
	}
	s.endPending(w)
}

// countPending adds a deferred request to the statistics, the slow log and the traces.
func (m *Meter) countPending(w *PendingReply, failed bool) {
	s := m.session
	var took time.Duration
	if !w.Reply.Waited {
		took = time.Since(w.Began)
	}
	if took >= s.Shared.SlowLimit() && !w.SlowOnPurpose && (w.SlowArgs != nil || !m.TimesEach()) {
		c := m.describe(&w.Subject, w.Counts.Name(), 1)
		c.Args = w.SlowArgs
		addScript(&c, w.Reply.Script)
		s.Shared.NoteSlow(s, c, took, w.Reply.Runs)
	}
	w.Counts.Observe(took, failed)
	if s.Shared.tracer.Wants(w.parent, 1, took) {
		m.trace(metrics.Traced{Name: w.Counts.Name(), Calls: 1, Took: took, Failed: failed, Parent: w.parent})
	}
}

// CanResume reports whether the session can continue: there is unread input and nothing to wait for, or
// there are reads that can be executed now.
func (s *Session) CanResume() bool {
	switch {
	case s.Queue.stalled:
	case !s.Paused, s.Closing, s.Barrier, s.Backend.Full(), s.FrontEnd.MustWait():
		return false
	}
	return !s.outputFull()
}

// Resume continues with the unread input if the session does not have to wait.
func (s *Session) Resume() {
	if !s.CanResume() {
		return
	}
	if s.Queue.stalled {
		s.Refresh()
		s.Queue.takeTurn()
		s.Drain()
		s.flushBackends()
		s.endWork()
		if s.Queue.stalled || !s.CanResume() {
			return
		}
	}
	s.consumeBuffered()
}

// ResumeAfter stops the session for some time.
func (s *Session) ResumeAfter(d time.Duration) { time.AfterFunc(d, s.Suspend()) }

// Suspend stops the session until resume is called, which is safe on any goroutine.
func (s *Session) Suspend() (resume func()) {
	s.Paused = true
	timer := s.NewPendingReply() // it has no reply
	if s.unordered {
		timer.Detached = true
		s.Barrier = true // the driver sends the replies so far, instead of resuming immediately
		timer.Then = func() { s.Barrier = false }
	} else {
		s.Queue.Push(timer)
	}
	return timer.Deliver
}

// NewSignal returns a pending reply that is no request. Each Deliver lets the session's goroutine call run.
func (s *Session) NewSignal(run func()) PendingReply { return PendingReply{s: s, signal: run} }

package session

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file handles replies that become ready at different times. RESP requires replies in request
// order. If a client pipelines A, B and C, and B finishes first, then B's reply waits in the
// ReplyQueue until A is done, and Drain moves both to the output. The native protocol, VegaDB's
// binary protocol, tags each reply with a request ID and sends it as soon as it is ready
// (Session.unordered). The backend executes the requests, the front end parses and encodes them,
// and the driver owns the socket and calls into the session from one goroutine at a time.

// PendingReply represents a request whose reply cannot be written yet, either because the backend
// deferred it or because it is running on another goroutine. When the reply is ready, the driver
// returns the PendingReply to the session, and emit moves the reply to the output.
//
// A PendingReply is owned and reused by its session. While the request is pending, another
// goroutine may be using Reply and Buf, so the session must not read them.
type PendingReply struct {
	s    *Session
	Next *PendingReply // next in the session's queue or free list

	Reply request.Reply
	Buf   resp.Writer  // target of Reply.W, unless a read writes directly to the output
	lease budget.Lease // target of Reply.Lease

	Done        bool // ready to be sent after all earlier replies
	Muted       bool // the client does not want the reply
	cost        int  // memory charged for the request; see Charge
	queuedBytes int  // size of the reply while it waits behind earlier ones
	parked      int  // its memory during that time
	Began       time.Time
	parent      *metrics.Parent // trace that the command belongs to
	SlowArgs    []string        // the request's arguments for SLOWLOG, or nil if not recorded
	Subject     Subject
	Counts      *metrics.Calls // the command's counters, or nil if this is not a command

	// Then, if not nil, is called on the session's goroutine when the reply is done.
	Then func()
	// Detached is set if the pending reply is not in the queue and produces no output. Its only
	// effect is to run Then.
	Detached bool
	// signal, if not nil, is a function to call on the session's goroutine. Such a PendingReply
	// does not represent a request. See NewSignal.
	signal func()
	// onTurn resumes a request that is waiting for space in the output. See
	// request.Client.AwaitTurn.
	onTurn func()

	SlowOnPurpose bool // set for logins, which SLOWLOG omits

	// Note holds whatever state the front end needs to finish the reply. It is preserved when the
	// PendingReply is reused, so that it is allocated only once.
	Note any
}

// Deliver passes the pending reply to the session's goroutine. It is safe for concurrent use.
func (w *PendingReply) Deliver() { w.s.Link.Deliver(w) }

// reset prepares a pending reply for the next request.
func (w *PendingReply) reset() {
	buf := w.Buf.Buf[:0]
	*w = PendingReply{s: w.s, Note: w.Note, lease: w.s.Account.Lease()}
	w.Buf = resp.NewWriter(w.s.Out.Proto, &w.lease)
	w.Buf.Buf = buf
	w.Reply.W = &w.Buf
	w.Reply.Lease = &w.lease
	w.Reply.Owner = w
}

// ReplyQueue holds a connection's pending replies. For RESP, it holds them in request order. A
// native request enters the queue only if its reply must wait for space in the output.
type ReplyQueue struct {
	Head, Tail  *PendingReply
	Open        int  // number of requests awaiting a reply
	QueuedBytes int  // size of the large replies waiting behind earlier ones
	parked      int  // the memory of those replies
	isParked    bool // the account knows about them; see reportParked
	stalled     bool // Head is waiting for space in the output

	spare         *PendingReply // returned by Client.Defer
	spareHasGrant bool          // Defer has passed the current request's grant to spare
	Free          *PendingReply // finished pending replies, kept for reuse
	freeCount     int
}

// unusedReply returns a PendingReply from the free list, or allocates one if the list is empty.
func (s *Session) unusedReply() *PendingReply {
	w := s.Queue.Free
	if w == nil {
		return &PendingReply{s: s}
	}
	s.Queue.Free = w.Next
	s.Queue.freeCount--
	return w
}

// NewPendingReply returns a pending reply for the current request. For RESP, the caller must then
// push it onto the queue.
func (s *Session) NewPendingReply() *PendingReply {
	w := s.unusedReply()
	w.reset()
	s.beginPending(w)
	return w
}

// beginPending associates w with the current request, charges its memory and counts it in
// Queue.Open.
func (s *Session) beginPending(w *PendingReply) {
	w.Muted = s.muted
	w.Began = s.Meter.Batch.Arrival()
	w.parent = s.Meter.Parent
	w.Charge(s.Memory.request + pendingReplyBytes)
	s.Queue.Open++
	s.Meter.Traffic.InFlight.Add(1)
}

// InBackground runs work on a new goroutine, so that it does not block other connections, and
// returns the pending reply. If work returns an error, the error replaces anything that work has
// written.
func (s *Session) InBackground(work func(ctx context.Context, w *resp.Writer) error) *PendingReply {
	w := s.NewPendingReply()
	if s.Memory.lease.Active() {
		s.Memory.lease.PassGrant(&w.lease)
	}
	ctx, cancel := s.Shared.Users.InEpoch(s.Shared.Ctx)
	s.Shared.Background.Go(func() {
		defer cancel()
		// Cancel the work if the connection's login is revoked. The deferred call unregisters the
		// callback.
		defer context.AfterFunc(s.authorized, cancel)()
		if err := work(ctx, &w.Buf); err != nil {
			w.Buf.Buf = nil
			w.Reply.Err = err
		}
		w.Buf.Charge()
		w.lease.Trim()
		w.Deliver()
	})
	return w
}

// Repeatable adapts work that has no effect for InBackground. If its reply is refused memory, the
// work is repeated after a wait.
func Repeatable(work func(context.Context, *resp.Writer) error) func(context.Context, *resp.Writer) error {
	return func(ctx context.Context, w *resp.Writer) error {
		return request.WithMemory(ctx, w, w.Lease(), func() error { return work(ctx, w) })
	}
}

// Push appends a pending reply to the queue, so that it is sent after the replies to earlier
// requests.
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

// These constants limit the number of pending replies that a session keeps for reuse. Session.Trim
// frees them when the session is idle.
const (
	maxFreeReplies       = 1024 // a thousand goroutines may share one Go client connection
	lowMemoryFreeReplies = 4    // applies while the budget is low
)

// endPending reverses beginPending, releases the reply's memory charges, and adds w to the free
// list unless the list is full.
func (s *Session) endPending(w *PendingReply) {
	q := &s.Queue
	q.Open--
	q.QueuedBytes -= w.queuedBytes
	q.parked -= w.parked
	s.switched = s.switched && q.Open > 0
	s.Meter.Traffic.InFlight.Add(-1)
	w.Charge(-w.cost)
	if w.lease.Active() {
		w.lease.Close()
	}
	if cap(w.Buf.Buf) > request.SmallReplyBytes {
		if w.Reply.Pooled {
			buffers.Put(w.Buf.Buf)
		}
		// The buffer is no longer charged to anyone, so release it even though the request may
		// still refer to w.
		w.Buf.Buf = nil
	}
	freeListFull := q.freeCount >= maxFreeReplies || (q.freeCount >= lowMemoryFreeReplies && s.Shared.Buffers.Low(0))
	if freeListFull {
		return
	}
	// Clear these fields so that the free list does not keep a request's arguments alive.
	w.Reply.Step = nil
	w.Then = nil
	w.Next = q.Free
	q.Free = w
	q.freeCount++
}

// Complete processes pending replies that were passed to Link.Deliver, and moves the finished ones
// to the output. The caller must call Resume after a series of calls to Complete.
func (s *Session) Complete(replies ...any) {
	s.Refresh()
	s.Status.LastActive.Store(s.Now)
	s.beginWork()
	defer s.endWork()
	for _, delivered := range replies {
		s.receive(delivered.(*PendingReply))
	}
	s.Drain()
	s.flushBackends()               // a reply may have started further requests
	if len(s.Out.Buf) > freeBytes { // other connections may run before the driver takes the output
		s.Memory.Recount()
	}
}

// receive processes one delivered pending reply.
func (s *Session) receive(w *PendingReply) {
	if w.signal != nil {
		s.Drain() // replies that arrived earlier go first
		w.signal()
		return
	}
	reply := &w.Reply
	// Reply.Step is the remaining work of the request. For an in-order reply it does not run here,
	// because Drain runs it when the reply reaches the front of the queue.
	runsNow := !reply.InOrder || w.Detached
	if reply.Step != nil && runsNow && !reply.Step.Resume(reply, s.Now) {
		return
	}
	s.MarkDone(w)
}

// MarkDone marks a pending reply as done, and emits or queues it as its protocol and size require.
// The caller must call Drain afterward.
func (s *Session) MarkDone(w *PendingReply) {
	w.Done = true
	if len(w.Buf.Buf) > request.SmallReplyBytes && w != s.Queue.Head && w.lease.Used() == 0 {
		w.Buf.Charge()
	}
	if w.lease.Spare() > 0 && !w.Reply.InOrder {
		w.lease.Trim()
	}
	if w.Then != nil && !s.Closed() {
		w.Then()
	}
	switch {
	case w.Detached:
		s.endPending(w)
	case w == s.Queue.Head: // Drain will emit it
	case w.Reply.InOrder && s.unordered:
		s.Queue.Push(w)
	case s.isLargeFrame(w):
		s.Queue.Push(w)
		if w != s.Queue.Head {
			s.Park(w)
		}
	// Other native replies need not wait for earlier ones.
	case s.unordered:
		s.emit(w, len(s.Out.Buf))
	// A large RESP reply is behind earlier ones. Emit what is ready, and charge for this reply if
	// it still has to wait.
	case len(w.Buf.Buf) > request.SmallReplyBytes:
		s.Drain()
		s.chargeQueuedReply(w)
	}
}

// isLargeFrame reports whether w is a finished native reply that is large enough to have to wait
// for space in the output. Many such replies can finish at the same time. Appending them all would
// copy the output again and again, and could take a connection that many clients share beyond
// output-limit.
func (s *Session) isLargeFrame(w *PendingReply) bool {
	return s.unordered && len(w.Buf.Buf) > budget.Prompt
}

// chargeQueuedReply charges for a large reply that is stuck behind a slow earlier request, and
// enforces output-limit on such replies.
func (s *Session) chargeQueuedReply(w *PendingReply) {
	if w.cost == 0 { // Drain has already emitted it
		return
	}
	w.queuedBytes = len(w.Buf.Buf)
	s.Queue.QueuedBytes += w.queuedBytes
	s.Park(w)
	s.limitOutput(s.Queue.QueuedBytes)
}

// Park records that the finished reply w keeps its memory until the earlier requests have finished.
func (s *Session) Park(w *PendingReply) {
	w.parked = w.lease.Held()
	s.Queue.parked += w.parked
	s.reportParked()
}

// reportParked tells the budget how much memory is stuck behind the first pending request, which may
// itself be waiting for memory.
func (s *Session) reportParked() {
	q := &s.Queue
	switch {
	case q.parked > budget.Prompt && q.Head != nil:
		q.isParked = true
		s.Account.Park(q.parked, &q.Head.lease)
	case q.isParked:
		q.isParked = false
		s.Account.Park(0, nil)
	}
}

// Drain moves the finished replies at the front of the queue to the output. It also executes
// in-order reads (request.Reply.InOrder), which run only when they reach the front and write
// directly to the output. If the output is too full for a read's reply, Drain stops, and continues
// after the driver has sent some output.
func (s *Session) Drain() { s.drain(s.unordered && s.Memory.unsent.Used() >= PauseOutput) }

// drain implements Drain. If hasBacklog is set, the driver still holds so much output that large
// replies must wait until it calls Resume.
func (s *Session) drain(hasBacklog bool) {
	q := &s.Queue
	q.stalled = false
	for q.Head != nil && q.Head.Done {
		w := q.Head
		start := len(s.Out.Buf)
		needsSpace := w.Reply.InOrder || s.isLargeFrame(w)
		if needsSpace && !s.Closed() && (hasBacklog || s.outputFull()) {
			q.stalled = true
			s.paused = true
			break
		}
		if w.Reply.InOrder && !s.Closed() {
			w.Reply.W = &s.Out
			s.Out.Proto = w.Buf.Proto
			if !w.Reply.Step.Resume(&w.Reply, s.Now) {
				w.Done = false
				if s.unordered { // many clients may share this connection, so do not block them
					q.pop()
				}
				continue
			}
		}
		q.pop()
		s.emit(w, start)
	}
	if q.isParked {
		s.reportParked()
	}
	if s.Closed() {
		q.takeTurn()
	} else if q.Head != nil && q.Head.onTurn != nil {
		// Only the driver knows how much output the client has left unread. It calls Resume when
		// there is space.
		q.stalled = true
		s.paused = true
	}
	if s.Meter.Batch.Began.IsZero() {
		s.Meter.Batch.EndReads(s.Meter.Counts)
	}
}

// takeTurn resumes the request at the front of the queue if it is waiting for its turn.
func (q *ReplyQueue) takeTurn() {
	if w := q.Head; w != nil && w.onTurn != nil {
		run := w.onTurn
		w.onTurn = nil
		run()
	}
}

// becomesOutput reports whether emit should replace the empty output buffer out with the reply's own
// buffer, instead of copying the reply.
func (w *PendingReply) becomesOutput(out []byte) bool {
	const large, huge = 256 << 10, 4 << 20
	size := len(w.Buf.Buf)
	// Copying a huge reply would delay the other connections on the event loop. Copying a large one
	// into a new buffer would double its memory until the next garbage collection.
	return size > huge || (size > large && size > cap(out) && w.Reply.Unshared)
}

// emit moves a finished reply to the output and frees the PendingReply. start is the offset in the
// output at which the reply begins. An in-order read has already written its reply there.
func (s *Session) emit(w *PendingReply, start int) {
	failed := false
	if s.Closed() {
		s.FrontEnd.DropReply(w)
	} else {
		s.NoteReply(&w.Reply)
		if len(s.Out.Buf) == 0 && w.becomesOutput(s.Out.Buf) {
			s.Out.Buf, w.Buf.Buf = w.Buf.Buf, nil
			s.Out.Charge()
		}
		s.Out.Raw(w.Buf.Buf)
		failed = s.FrontEnd.FinishReply(w, start)
	}
	if w.Counts != nil {
		s.Meter.countPending(w, failed)
	}
	s.endPending(w)
}

// countPending records a deferred request in the statistics, the slow log and the traces.
func (m *Meter) countPending(w *PendingReply, failed bool) {
	s := m.session
	var took time.Duration
	if !w.Reply.Waited {
		took = time.Since(w.Began)
	}
	if took >= s.Shared.Stats.SlowLimit() && !w.SlowOnPurpose && (w.SlowArgs != nil || !m.TimesEach()) {
		c := m.describe(&w.Subject, w.Counts.Name(), 1)
		c.Args = w.SlowArgs
		addScript(&c, w.Reply.Script)
		s.Shared.Stats.NoteSlow(s, c, took, w.Reply.Runs)
	}
	w.Counts.Observe(took, failed)
	var errors uint64
	if failed {
		errors = 1
	}
	m.Usage().Count(w.Counts, 1, errors, took)
	if s.Shared.Stats.tracer.ShouldTrace(w.parent, 1, took) {
		m.trace(metrics.Traced{Name: w.Counts.Name(), Calls: 1, Took: took, Failed: failed, Parent: w.parent})
	}
}

// CanResume reports whether a paused session can make progress, either because it no longer has
// anything to wait for before processing its buffered input, or because queued reads can now be
// executed.
func (s *Session) CanResume() bool {
	switch {
	case s.Queue.stalled:
	case !s.paused, s.closing, s.barrier, s.Backend.Full(), s.FrontEnd.MustWait():
		return false
	}
	return !s.outputFull()
}

// Resume continues processing a paused session's queued reads and buffered input. It does nothing
// if the session must keep waiting.
func (s *Session) Resume() {
	if !s.CanResume() {
		return
	}
	if s.Queue.stalled {
		s.Refresh()
		s.Queue.takeTurn()
		s.drain(false)
		s.flushBackends()
		s.endWork()
		if s.Queue.stalled || !s.CanResume() {
			return
		}
	}
	s.consumeBuffered()
}

// ResumeAfter suspends the session for the duration d.
func (s *Session) ResumeAfter(d time.Duration) { time.AfterFunc(d, s.Suspend()) }

// Suspend pauses the session until the returned function is called. That function may be called
// from any goroutine.
func (s *Session) Suspend() (resume func()) {
	s.paused = true
	timer := s.NewPendingReply() // a placeholder that produces no reply
	if s.unordered {
		timer.Detached = true
		// Make the driver send the replies so far rather than resume the session immediately.
		s.barrier = true
		timer.Then = func() { s.barrier = false }
	} else {
		s.Queue.Push(timer)
	}
	return timer.Deliver
}

// NewSignal returns a PendingReply that does not represent a request. Each call to its Deliver
// method causes run to be called on the session's goroutine.
func (s *Session) NewSignal(run func()) PendingReply { return PendingReply{s: s, signal: run} }

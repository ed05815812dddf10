package server

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// wait is a request whose reply cannot be written yet: the backend has deferred it, or it is work on
// another goroutine. When the reply is done, the driver returns the wait to the session, and emit moves
// the reply to the output.
//
// A wait belongs to its session, which reuses it. While the request is pending, another goroutine uses
// reply and buf. In this time, the session must not read them.
type wait struct {
	s    *Session
	next *wait // in the session's queue or free list

	reply request.Reply
	buf   resp.Writer // reply.W, unless a read writes directly to the output

	done   bool // the reply is sent when it is its turn
	muted  bool // the client does not want the reply
	cost   int  // memory of the request, see keep
	held   int  // size of a reply that waits for earlier ones
	began  time.Time
	parent *otlp.Parent   // trace that the command belongs to
	words  []string       // of the request, for SLOWLOG; nil: not remembered
	counts *metrics.Calls // of its command; nil: it is not a command

	// then runs on the session's goroutine when the reply is done. It may be nil.
	then func()
	// detached is set if the wait is not in the queue, and then takes its reply.
	detached bool
	// push is set if the wait is no request, but something that the session's goroutine must call.
	push func()

	resp  respWait
	frame frameID
}

// Deliver passes the wait to the session's goroutine. It is safe for concurrent use.
func (w *wait) Deliver() { w.s.link.deliver(w) }

// reset prepares a wait for the next request.
func (w *wait) reset() {
	buf := resp.Writer{Buf: w.buf.Buf[:0], Proto: w.s.w.Proto}
	*w = wait{s: w.s, buf: buf}
	w.reply.W = &w.buf
	w.reply.Owner = w
}

// requestQueue holds the requests of a connection that have no reply yet. For RESP, they are in the order
// of the requests. A native request enters it only if its reply needs room in the output.
type requestQueue struct {
	head, tail *wait
	open       int  // number of requests without a reply
	held       int  // bytes of large replies that wait for earlier ones
	stalled    bool // it is a read's turn, but there is no room for its reply

	spare     *wait // for Client.Defer
	free      *wait // finished waits for reuse
	freeCount int
}

// freeWait returns a wait that is not in use.
func (s *Session) freeWait() *wait {
	w := s.queue.free
	if w == nil {
		return &wait{s: s}
	}
	s.queue.free = w.next
	s.queue.freeCount--
	return w
}

// newWait returns a wait for the present request. For RESP, push it to the queue next.
func (s *Session) newWait() *wait {
	w := s.freeWait()
	w.reset()
	s.begin(w)
	return w
}

// begin counts the wait of the present request.
func (s *Session) begin(w *wait) {
	w.muted = s.resp.muted
	w.began = s.batch.Arrival()
	w.parent = s.parent
	w.keep(s.memory.request + waitBytes)
	s.queue.open++
	s.srv.inFlight.Add(1)
}

// inBackground runs work on a goroutine of its own, so that it does not block other connections. If work
// returns an error, that is the reply.
func (s *Session) inBackground(work func(ctx context.Context, w *resp.Writer) error) *wait {
	w := s.newWait()
	s.srv.background.Go(func() {
		if err := work(s.srv.ctx, &w.buf); err != nil {
			w.buf.Buf = nil
			w.reply.Err = err
		}
		w.reply.Charge(backendClient{s})
		w.Deliver()
	})
	return w
}

// push adds a wait to the end of the queue, so its reply comes after those of earlier requests.
func (q *requestQueue) push(w *wait) {
	if q.tail == nil {
		q.head = w
	} else {
		q.tail.next = w
	}
	q.tail = w
}

// pop removes the first wait from the queue.
func (q *requestQueue) pop() {
	first := q.head
	q.head = first.next
	first.next = nil
	if q.head == nil {
		q.tail = nil
	}
}

// Maximum numbers of waits that a session keeps for reuse, until it is idle (Session.trim).
const (
	freeWaits = 1024 // a thousand goroutines can share one connection of the Go client
	fewWaits  = 4    // while buffer-limit is scarce
)

// end ends the counting of a wait, and keeps it for reuse.
func (s *Session) end(w *wait) {
	q := &s.queue
	q.open--
	q.held -= w.held
	s.switched = s.switched && q.open > 0
	s.srv.inFlight.Add(-1)
	s.holdOutput(&w.reply.Charged, 0)
	w.release()
	if q.freeCount >= freeWaits || q.freeCount >= fewWaits && s.srv.scarce() {
		return
	}
	if cap(w.buf.Buf) > request.SmallReplyBytes {
		w.buf.Buf = nil
	}
	// These may refer to the arguments of a job or a transaction.
	w.reply.Step = nil
	w.then = nil
	w.resp.finish = nil
	w.next = q.free
	q.free = w
	q.freeCount++
}

// Complete processes waits that were passed to link.deliver, and moves finished replies to the output.
// After the last of several calls, call Resume.
func (s *Session) Complete(waits ...any) {
	s.refresh()
	s.meta.lastActive.Store(s.now)
	for _, delivered := range waits {
		s.receive(delivered.(*wait))
	}
	s.drain()
}

// receive processes a delivered wait.
func (s *Session) receive(w *wait) {
	if w.push != nil {
		s.drain() // replies that have arrived before come first
		w.push()
		return
	}
	reply := &w.reply
	if reply.Step != nil && (!reply.InTurn || w.detached) && !reply.Step.Resume(reply, s.now) {
		return
	}
	s.complete(w)
}

// complete marks a wait as done. The caller must call drain.
func (s *Session) complete(w *wait) {
	w.done = true
	if w.then != nil && !s.closed() {
		w.then()
	}
	switch {
	case w.detached:
		s.end(w)
	case w.reply.InTurn && s.proto == metrics.ProtocolNative:
		s.queue.push(w)
	case s.proto == metrics.ProtocolNative:
		s.emit(w, len(s.w.Buf))
	case len(w.buf.Buf) > request.SmallReplyBytes && w != s.queue.head:
		s.drain()
		s.holdReply(w)
	}
}

// holdReply counts a large reply if it has to wait for a slow earlier request.
func (s *Session) holdReply(w *wait) {
	if w.cost == 0 { // drain has sent it
		return
	}
	w.held = len(w.buf.Buf)
	s.queue.held += w.held
	s.holdOutput(&w.reply.Charged, w.held)
	s.limitOutput(s.queue.held)
}

// drain moves the finished replies at the front of the queue to the output. It also executes reads when
// it is their turn. If there is no room for the reply of a read, it stops until the driver has sent some
// output.
func (s *Session) drain() {
	q := &s.queue
	q.stalled = false
	for q.head != nil && q.head.done {
		w, start := q.head, len(s.w.Buf)
		if w.reply.InTurn && !s.closed() {
			if s.crowded() {
				q.stalled = true
				break
			}
			w.reply.W = &s.w
			s.w.Proto = w.buf.Proto
			if !w.reply.Step.Resume(&w.reply, s.now) {
				w.done = false
				if s.proto == metrics.ProtocolNative { // many clients may share its connection
					q.pop()
				}
				continue
			}
		}
		q.pop()
		s.emit(w, start)
	}
	if s.batch.Began.IsZero() {
		s.batch.EndReads(s.counts)
	}
}

// emit moves a finished reply to the output, and frees the wait. A read has written its reply already,
// from start on.
func (s *Session) emit(w *wait, start int) {
	failed := false
	if s.closed() {
		s.resp.dropReply(w)
	} else {
		s.noteReply(&w.reply)
		s.w.Buf = append(s.w.Buf, w.buf.Buf...)
		if s.proto == metrics.ProtocolNative {
			failed = s.native.finishWait(w, start)
		} else {
			failed = s.resp.finishWait(w, start)
		}
	}
	if w.counts != nil {
		s.countWait(w, failed)
	}
	s.end(w)
}

// countWait adds a deferred request to the statistics, the slow log and the traces.
func (s *Session) countWait(w *wait, failed bool) {
	var took time.Duration
	if !w.reply.Waited {
		took = time.Since(w.began)
	}
	logsIn := w.resp.spec != nil && w.resp.spec.Flags&command.FlagNoAuth != 0 // slow on purpose
	if took >= s.srv.slowLimit() && !logsIn && (w.words != nil || !s.timesEach()) {
		s.srv.noteSlow(s, w.counts.Name(), w.words, took)
	}
	w.counts.Observe(took, failed)
	if s.srv.tracer.Wants(w.parent, 1, took) {
		s.trace(metrics.Traced{Name: w.counts.Name(), Calls: 1, Took: took, Failed: failed, Parent: w.parent})
	}
}

// canResume reports whether the session can continue: there is unread input and nothing to wait for, or
// there are reads that can be executed now.
func (s *Session) canResume() bool {
	switch {
	case s.queue.stalled:
	case !s.parked, s.closing, s.barrier, s.backend.Full():
		return false
	case s.resp.held.full && s.queue.head != nil:
		return false
	case s.proto == metrics.ProtocolNative && s.native.tooManyWait():
		return false
	}
	return !s.muchOutput()
}

// Resume continues with the unread input if the session does not have to wait.
func (s *Session) Resume() {
	if !s.canResume() {
		return
	}
	if s.queue.stalled {
		s.refresh()
		s.drain()
		if s.queue.stalled || !s.canResume() {
			return
		}
	}
	s.resume()
}

// retryDelay is how long a request waits if its backend is busy.
const retryDelay = time.Millisecond

// resumeAfter stops the session for some time.
func (s *Session) resumeAfter(d time.Duration) {
	s.parked = true
	timer := s.newWait() // it has no reply
	if s.proto == metrics.ProtocolNative {
		timer.detached = true
	} else {
		s.queue.push(timer)
	}
	time.AfterFunc(d, timer.Deliver)
}

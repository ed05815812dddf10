package server

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// wait is a request whose reply cannot be written yet. This can be a write that is not durable or committed
// yet, a read that needs permission, or work on another goroutine. Results are encoded into reply as they
// arrive. When all have arrived, the driver returns the wait to the session, and emit moves the reply to
// the session's output.
//
// A wait belongs to its session, which reuses it. From the submission until link.deliver returns it, the
// node uses the fields for results. In this time, the session must not read or reuse them. The node may
// hold locks when it calls Result and Done, so these methods must not call the node.
type wait struct {
	s    *Session
	next *wait // next one in the session's queue or free list

	done    bool // delivered; the reply is sent when it is its turn
	parts   countdown
	began   time.Time
	parent  *otlp.Parent // trace that the command belongs to
	words   []string     // of the request, for SLOWLOG; nil: not remembered
	asyncFn func()       // runs on the session's goroutine after delivery; may be nil

	reply  resp.Writer
	failed bool // the reply is an error
	muted  bool // the client does not want the reply
	held   int  // size of a large reply, included in the server's total
	cost   int  // memory of the request, see keep

	tracked []trackedRequest // commands of a tracking client that end with this reply

	// What the request is. The other fields are empty.
	resp    respWait
	native  nativeWait
	read    reading
	forward *forward // other nodes execute the request
	push    func()   // not a request, but something for the client that the session's goroutine calls
}

// respWait holds the data for the reply of a waiting RESP command.
type respWait struct {
	spec    *command.Spec
	mode    uint8
	watched bool            // it is an EXEC with watched keys
	slot    uint16          // of the command's keys
	p       *node.Partition // the written partition, if there is only one
	mu      sync.Mutex      // guards merged, because several goroutines may apply parts
	merged  merge
}

// countdown counts the parts of a request until all are done. It is safe for concurrent use.
type countdown struct {
	left   atomic.Int32 // parts that are not done yet
	total  int32
	failed atomic.Int32
	err    atomic.Pointer[error] // of the failed parts, the least certain one
}

// expect begins to count. Each part ends with a call of done or fail.
func (c *countdown) expect(parts int) {
	c.total = int32(parts)
	c.left.Store(int32(parts))
	c.failed.Store(0)
	c.err.Store(nil)
}

// done records that a part is done, and reports whether it was the last one.
func (c *countdown) done() bool { return c.left.Add(-1) == 0 }

// fail records that a part has failed. The caller must call done too.
func (c *countdown) fail(err error) {
	if errors.Is(err, node.ErrUnknownOutcome) {
		c.err.Store(&err) // use the error that is true for all parts: the least certain one
	} else {
		c.err.CompareAndSwap(nil, &err)
	}
	c.failed.Add(1)
}

// failure returns the error of the request if any part has failed; otherwise nil. All parts must be done.
func (c *countdown) failure() error {
	fault := c.err.Load()
	switch {
	case fault == nil:
		return nil
	case c.failed.Load() < c.total && !errors.Is(*fault, node.ErrUnknownOutcome):
		return errPartly
	}
	return *fault
}

// Result encodes the result of a write. The applier calls it.
func (w *wait) Result(i int, r *command.Result) {
	if w.s.proto == metrics.ProtocolNative {
		w.native.result(w, i, r)
		w.bound()
		return
	}
	if w.resp.spec.Merge != command.MergeNone {
		w.resp.mu.Lock()
		w.resp.merged.add(w.resp.spec, r)
		w.resp.mu.Unlock()
		return
	}
	w.resp.spec.Reply(&w.reply, r, w.resp.mode)
	w.bound()
}

// bound adds a reply with a large value to the total size of all output. Many such writes can wait at the
// same time, and all their replies exist before the first one is sent. Above the limit, a reply is replaced
// with an error.
func (w *wait) bound() {
	if len(w.reply.Buf) <= keepWaitBytes {
		return
	}
	w.s.holdOutput(&w.held, len(w.reply.Buf))
	if !w.s.exceedsBuffers() {
		return
	}
	w.s.holdOutput(&w.held, 0)
	w.reply.Buf = nil
	if w.s.proto == metrics.ProtocolNative {
		w.failed, w.native.dropped = true, true
		w.reply.Buf = appendFailure(nil, &w.native.req, errReplyDropped)
		return
	}
	writeError(&w.reply, errReplyDropped)
}

// errReplyDropped is the reply to a write that was executed. Never change it.
var errReplyDropped = &wire.Error{Status: wire.UnknownOutcome, Text: "executed, but the reply was dropped, because too many large replies are waiting (buffer-limit)"}

// Done records that a part was applied. After the last part, the wait returns to its session. It is safe
// for concurrent use.
func (w *wait) Done() {
	if w.parts.done() {
		w.s.link.deliver(w)
	}
}

// Later reports whether the results may arrive after Submit has returned. A wait that only waits for the
// disk needs them at once, because they determine the log position to wait for.
func (w *wait) Later() bool { return !w.native.atOnce }

// Failed records that an accepted part has failed.
func (w *wait) Failed(err error) {
	w.parts.fail(err)
	w.Done()
}

// errPartly is the reply to a write of several partitions if only some were written. Never change it.
var errPartly = &wire.Error{Status: wire.UnknownOutcome, Text: "the write may or may not have taken effect for each key: the leader of some has changed"}

// complete completes the reply of a delivered wait.
func (w *wait) complete() {
	switch err := w.parts.failure(); {
	case w.forward != nil: // answered has already created the reply
	case w.isRead(): // the read writes its reply directly to the output
	case err != nil:
		w.fail(err)
	case w.s.proto == metrics.ProtocolNative:
		w.native.complete(w)
	case w.resp.spec != nil && w.resp.spec.Merge != command.MergeNone:
		w.resp.merged.reply(w.resp.spec, &w.reply)
	}
}

// isRead reports whether the wait is a read that needs permission.
func (w *wait) isRead() bool { return len(w.read.parts) > 0 }

// fail replaces the reply with an error.
func (w *wait) fail(err error) {
	w.failed = true
	w.s.holdOutput(&w.held, 0)
	w.reply.Buf = w.reply.Buf[:0]
	if w.s.proto == metrics.ProtocolNative {
		w.reply.Buf = appendFailure(w.reply.Buf, &w.native.req, err)
		return
	}
	writeExecError(&w.reply, w.s.resp.keyError(err, w.resp.slot), w.resp.watched)
}

// requestQueue holds the requests of a connection that have no reply yet. For RESP, they are in the order of the
// requests.
type requestQueue struct {
	head, tail *wait
	open       int   // number of requests without a reply
	free       *wait // finished waits for reuse
	freeCount  int

	kind    queuedKind // of the requests in the queue
	stalled bool       // it is a read's turn, but there is no room for its reply
}

// newWait returns a wait for one request. For RESP, push it to the queue next.
func (s *Session) newWait() *wait {
	w := s.queue.free
	if w != nil {
		s.queue.free = w.next
		s.queue.freeCount--
	} else {
		w = &wait{s: s}
	}
	w.next, w.asyncFn, w.words, w.failed, w.done, w.muted = nil, nil, nil, false, false, s.resp.muted
	w.resp.spec, w.resp.mode, w.resp.slot, w.resp.p, w.resp.merged = nil, 0, noSlot, nil, merge{}
	w.resp.watched = false
	w.native = nativeWait{}
	w.reply.Buf, w.reply.Proto = w.reply.Buf[:0], s.w.Proto
	w.parts.expect(1)
	w.began, w.parent = s.batch.Arrival(), s.parent
	w.keep(s.memory.request + waitBytes)
	s.queue.open++
	s.srv.inFlight.Add(1)
	return w
}

// push adds a wait to the end of the queue, so its reply comes after those of earlier
// requests. The wait may already be done.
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
	q.head, first.next = first.next, nil
	if q.head == nil {
		q.tail, q.kind = nil, queuedOthers
	}
}

// abandon takes back a wait that is not in a queue, because its request was refused.
func (s *Session) abandon(w *wait) {
	s.queue.open--
	s.srv.inFlight.Add(-1)
	s.queue.recycle(w)
}

// Maximum buffer sizes that a session keeps for reuse, until it is idle (Session.trim).
const (
	freeWaits     = 1024 // a thousand goroutines can share one connection of the Go client
	fewWaits      = 4    // while buffer-limit is scarce
	keepWaitBytes = 1 << 10
)

func (q *requestQueue) recycle(w *wait) {
	w.release()
	w.asyncFn = nil // it may refer to a job or a transaction, with its arguments and its reply
	if q.freeCount >= freeWaits || q.freeCount >= fewWaits && w.s.srv.scarce() {
		return // without references, it can be freed
	}
	if cap(w.reply.Buf) > keepWaitBytes || w.forward != nil { // several requests may share the reply of a forward
		w.reply.Buf, w.forward = nil, nil
	}
	if w.isRead() {
		w.read.clear()
	}
	w.next = q.free
	q.free = w
	q.freeCount++
}

// Complete processes waits that were passed to link.deliver, and moves finished replies to the output. Reads that
// follow each other are executed together, so that their memory is prefetched together.
// After the last of several calls, call Resume.
func (s *Session) Complete(waits ...any) {
	for i := range waits {
		w := waits[i].(*wait)
		together := w.isRead() && i+1 < len(waits) && waits[i+1].(*wait).isRead()
		if queued := s.receive(w); queued && !together {
			s.drain()
		}
	}
}

// receive processes a delivered wait. It returns true if the wait is in the queue, which the caller must drain.
func (s *Session) receive(w *wait) (queued bool) {
	if w.push != nil {
		w.push()
		return false
	}
	w.done = true
	if w.asyncFn != nil && !s.closed.Load() {
		w.asyncFn()
	}
	if w.forward != nil {
		w.forward.r.answered(w.forward)
	}
	if s.proto == metrics.ProtocolNative {
		if !w.isRead() {
			s.emit(w, len(s.w.Buf))
			return false
		}
		s.queue.push(w) // native reads enter the queue when they have permission
	}
	return true
}

// drain moves the finished replies at the front of the queue to the output. It also executes reads when it
// is their turn. If there is no room for the reply of a read, it stops until the driver has sent some
// output.
func (s *Session) drain() {
	reads, fetched := false, 0
	s.queue.stalled = false
	for head := s.queue.head; head != nil && head.done; head = s.queue.head {
		start := len(s.w.Buf)
		if head.isRead() && !s.closed.Load() {
			if s.crowded() {
				s.queue.stalled = true
				break
			}
			if head.read.stalled() {
				s.postponeRead(head)
				if s.proto == metrics.ProtocolNative {
					continue
				}
				break
			}
			if !reads {
				reads = true
				s.look()
			}
			if fetched == 0 && s.muchData() {
				fetched = s.fetchReads()
			}
			fetched = max(fetched-1, 0)
			s.serveRead(head)
		}
		s.queue.pop()
		s.emit(head, start)
	}
	if reads {
		s.batch.EndReads(s.counts)
	}
}

// emit moves a finished reply to the output and frees the wait. A read has written its reply already,
// from start on.
func (s *Session) emit(w *wait, start int) {
	if !s.closed.Load() {
		w.complete()
		s.reads.noteSeen(w.resp.p)
		if !w.muted {
			s.w.Buf = append(s.w.Buf, w.reply.Buf...)
		}
		if u := s.meta.subscriber.Load(); u != nil {
			u.writeMessages() // what has arrived while a script was running
		}
	}
	if w.tracked != nil {
		s.finishTracked(w, start)
	}
	w.releaseReply()
	s.queue.open--
	s.srv.inFlight.Add(-1)
	if st := w.stats(); st != nil {
		took := time.Since(w.began)
		if logins := w.resp.spec != nil && w.resp.spec.Flags&command.FlagNoAuth != 0; took >= s.srv.slowLimit() && !logins && (w.words != nil || !s.timesEach()) { // logins are slow on purpose
			s.srv.noteSlow(s, st.Name(), w.words, took)
		}
		failed := w.failed || s.proto == metrics.ProtocolRESP && len(w.reply.Buf) > 0 && w.reply.Buf[0] == '-'
		st.Observe(took, failed)
		if failed && s.proto == metrics.ProtocolRESP {
			s.counts.ErrorCodes.Count(w.reply.Buf)
		}
		if s.srv.tracer.Wants(w.parent, 1, took) {
			s.trace(metrics.Traced{Name: st.Name(), Calls: 1, Took: took, Failed: failed, Parent: w.parent})
		}
	}
	if b := w.native.batch; b != nil {
		w.native.batch = nil
		s.native.returnBatch(b)
	}
	s.queue.recycle(w)
}

// stats returns the counters of the wait's command, or nil if it is not a command.
func (w *wait) stats() *metrics.Calls {
	switch {
	case w.resp.spec != nil:
		return &w.s.counts.Commands[w.resp.spec.ID]
	case w.native.req.Op != 0:
		return &w.s.counts.Native[w.native.req.Op]
	}
	return nil
}

// canResume reports whether the session can continue: there is unread input and nothing to wait for, or
// there are reads that can be executed now.
func (s *Session) canResume() bool {
	switch {
	case s.queue.stalled:
		return !s.muchOutput()
	case !s.parked, s.closing, s.barrier:
		return false
	case s.forwards != nil && !s.resp.held.full && !s.forwards.roomToForward():
		return false
	case s.queue.head != nil && (s.forwards == nil || s.resp.held.full):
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
		s.drain()
		if s.queue.stalled || !s.canResume() {
			return
		}
	}
	s.resume()
}

// releaseReply ends the counting that holdReply has started.
func (w *wait) releaseReply() {
	if w.forward != nil {
		w.forward.r.held -= len(w.reply.Buf)
	}
	w.s.holdOutput(&w.held, 0)
}

// resumeSoon stops the session for a moment.
func (s *Session) resumeSoon() { s.resumeAfter(busyRetry) }

// resumeAfter stops the session for some time.
func (s *Session) resumeAfter(d time.Duration) {
	s.parked = true
	nothing := s.newWait() // it has no reply
	if s.proto != metrics.ProtocolNative {
		s.queue.push(nothing)
	}
	time.AfterFunc(d, nothing.Done)
}

// busyRetry is how long a write waits if the log's queue is full.
const busyRetry = time.Millisecond

// answerAttempt is answer for a COMMAND whose reply no session has stored: see attemptReply.
func (w *wait) answerAttempt(body []byte, err error) {
	if err != nil || w.native.req.Flags&wire.FlagSession == 0 {
		w.answer(body, err)
		return
	}
	w.reply.Buf = attemptReply(w.reply.Buf, w.native.req.ID, body)
}

// answer encodes the reply of work that another goroutine has done.
func (w *wait) answer(body []byte, err error) {
	if err != nil {
		w.failed = true
		w.reply.Buf = appendFailure(w.reply.Buf, &w.native.req, err)
		return
	}
	w.reply.Buf = wire.AppendReply(w.reply.Buf, w.native.req.ID, wire.OK, 0, body)
}

package session

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// The reply to a pop may be the only copy of a job, so a shortage of buffers never drops the reply
// to a write, and never closes a client that is reading. Instead, the server delays the requests
// that would make the shortage worse, before it executes them:
//
//	a read                       runs, and is retried later if its reply does not fit
//	a write that returns data    waits if the estimated size of its reply does not fit
//	any other request            does not wait
//
// Requests with small replies never wait, with one exception. The replies of scripts, and all replies
// in a router, cannot be estimated. While such replies overdraw the buffers, every write that returns
// data waits.
//
// Waiting ends when the clients read their replies, or when those that have stopped reading are
// closed. See docs/decisions/0145.

// ReplyMustWait reports whether a request whose reply will have this many bytes must wait until
// clients have read other replies.
func (s *Shared) ReplyMustWait(bytes int) bool {
	if !s.lacksBuffersFor(bytes, 0) {
		return false
	}
	s.repliesWaited.Store(true)
	return true
}

// lacksBuffersFor is ReplyMustWait when promised bytes are about to be used by other replies.
//
// Replies are always entitled to a part of the buffers, because waiting for them cannot help if
// something else has taken the memory. So a full node can still be drained.
func (s *Shared) lacksBuffersFor(bytes, promised int) bool {
	replies := s.Unsent.Load() + int64(promised)
	switch {
	case replies <= request.PromptReplyBytes: // the usual case
		return false
	case bytes <= request.PromptReplyBytes:
		estimatesFail := s.NowMs()-s.underestimatedAt.Load() < 2*netloop.StalledAfter.Milliseconds()
		return estimatesFail && s.Buffers.Above(100, promised) && replies > s.Buffers.RequestCapacity()/2
	}
	return s.Buffers.Shortfall(bytes+promised) > 0 && replies > s.Buffers.RequestCapacity()/4
}

// bufferQueue holds the requests that wait for buffers, in the order of their arrival.
type bufferQueue struct {
	mu      sync.Mutex
	waiters []bufferWaiter // guarded by mu; serveBufferQueue runs while there are any
}

type bufferWaiter struct {
	bytes   int
	isWrite bool // tooManyInFlight applies
	givesUp func() bool
	wake    func()
}

// bufferPoll is how often waiting requests are checked. Polling keeps the paths that free memory
// fast, and also notices when the capacity grows.
const bufferPoll = time.Millisecond

func (s *Shared) enqueueForBuffers(w bufferWaiter) {
	q := &s.bufferQueue
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiters = append(q.waiters, w)
	if len(q.waiters) == 1 {
		go s.serveBufferQueue()
	}
}

// serveBufferQueue wakes as many waiters as the free buffers can serve, until none is left.
func (s *Shared) serveBufferQueue() {
	q := &s.bufferQueue
	for more := true; more; {
		time.Sleep(bufferPoll)
		var woken []func()
		promised := 0
		q.mu.Lock()
		q.waiters = slices.DeleteFunc(q.waiters, func(w bufferWaiter) bool {
			mustWait := s.lacksBuffersFor(w.bytes, promised) || (w.isWrite && s.tooManyInFlight(w.bytes, promised))
			if mustWait && !w.givesUp() {
				return false
			}
			promised += w.bytes
			woken = append(woken, w.wake)
			return true
		})
		more = len(q.waiters) > 0
		q.mu.Unlock()
		if more && s.LowOnBuffers() {
			s.repliesWaited.Store(true)
		}
		for _, wake := range woken {
			wake()
		}
	}
}

func (s *Session) enqueueForBuffers(w bufferWaiter) {
	deadline := time.Now().Add(request.MaxBufferWait)
	w.givesUp = func() bool { return s.hasLeft() || time.Now().After(deadline) }
	s.Shared.enqueueForBuffers(w)
}

// hasLeft reports whether the client has hung up, or the server is closing the connection.
func (s *Session) hasLeft() bool { return s.Closed() || s.State.HungUp.Load() || s.Shared.Draining() }

func (c backendClient) ReplyMustWait(bytes int) bool {
	mustWait := c.s.Shared.ReplyMustWait(bytes)
	if mustWait {
		c.s.delay.bytes.Store(int64(bytes))
	}
	return mustWait
}

func (c backendClient) AwaitBuffers(ctx context.Context, bytes int) bool {
	if !c.s.Shared.ReplyMustWait(bytes) {
		return true
	}
	ready := make(chan struct{}, 1)
	givesUp := func() bool { return c.s.hasLeft() || ctx.Err() != nil }
	c.s.Shared.enqueueForBuffers(bufferWaiter{bytes: bytes, givesUp: givesUp, wake: func() { timeutil.Signal(ready) }})
	<-ready
	return !givesUp()
}

// noEstimate is the estimate for a request that does not need one.
const noEstimate = -1

// admitWrite decides whether a write that returns data may run now. It also returns the estimated
// size of the reply.
func (s *Session) admitWrite(r *request.Request) (estimate int, ok bool) {
	shared := s.Shared
	// A standalone node makes one reply at a time, so the next write sees the memory of this one. In a
	// cluster, many writes are in flight before the first reply exists.
	isStandalone := s.Engine != nil && !s.Engine.InCluster()
	if isStandalone && shared.Unsent.Load() <= request.PromptReplyBytes {
		return noEstimate, true
	}
	if shared.Engine != nil && s.Ready {
		estimate = shared.Engine.EstimateReply(r)
	}
	if estimate > request.PromptReplyBytes { // a wrong estimate must not serialize the writes
		estimate = min(estimate, int(shared.Buffers.RequestCapacity()/4))
	}
	if s.Backend == s.Proxy && shared.tooManyInFlight(estimate, 0) {
		s.delay.bytes.Store(int64(estimate))
		return estimate, false
	}
	return estimate, !backendClient{s}.ReplyMustWait(estimate)
}

// tooManyInFlight reports whether a write with a reply of this size must wait for the large replies
// to earlier writes. A partition stores only a limited amount of replies for each proxy
// (docs/decisions/0048), and rejects further writes. These would use up their timeouts in retries, so
// they wait here instead, where no timeout runs.
func (s *Shared) tooManyInFlight(bytes, promised int) bool {
	inFlight := s.reserved.Load() + int64(promised)
	if bytes <= request.PromptReplyBytes || inFlight == 0 {
		return false
	}
	const minStoredBytes = 4 << 20
	return inFlight+int64(bytes) > max(s.Live.Current().MaxValueBytes, minStoredBytes)/4
}

// reserve changes the memory that is set aside for a pending reply.
func (s *Session) reserve(w *PendingReply, bytes int) {
	if w.reserved != bytes {
		s.Shared.reserved.Add(int64(bytes - w.reserved))
		s.ChargeOutput(&w.reserved, bytes)
	}
}

// checkEstimate records whether a reply that was expected to be small has turned out large.
func (s *Session) checkEstimate(estimate, bytes int) {
	if bytes > request.PromptReplyBytes && estimate != noEstimate && estimate <= request.PromptReplyBytes {
		s.Shared.underestimatedAt.Store(s.Now)
	}
}

// delayForBuffers returns the error of a request that must wait for buffers. A RESP front end
// retries the request after Busy errors: see AfterBusy.
func (s *Session) delayForBuffers(isWrite bool) error {
	d := &s.delay
	d.isWrite = isWrite
	if d.since == 0 {
		d.since = s.Now
	}
	if !s.unordered && (s.hasLeft() || s.Now-d.since >= request.MaxBufferWait.Milliseconds()) {
		d.since = 0
		s.Shared.BufferRefusals.Add(1)
		full, _ := s.Shared.bufferErrors()
		return full
	}
	return request.ErrBuffersShort
}

// RetryDelay is how long a request waits if its backend is busy.
const RetryDelay = time.Millisecond

// AfterBusy calls wake on another goroutine when the request that has just failed with a Busy error
// may be retried.
func (s *Session) AfterBusy(wake func()) {
	if s.delay.since == 0 {
		time.AfterFunc(RetryDelay, wake)
		return
	}
	isForwardedWrite := s.delay.isWrite && s.Backend == s.Proxy
	s.enqueueForBuffers(bufferWaiter{bytes: int(s.delay.bytes.Load()), isWrite: isForwardedWrite, wake: wake})
}

// closeStalledReaders closes clients that have stopped reading, if their replies have delayed other
// requests or memory is short. It begins with the client that holds the most memory.
func (s *Shared) closeStalledReaders(now int64) {
	lack := max(s.excess(), -s.Budget.Room())
	if s.repliesWaited.Swap(false) {
		lack = max(lack, s.Unsent.Load()-s.Buffers.RequestCapacity()/4)
	}
	isLow := s.LowOnBuffers()
	if lack <= 0 && !isLow {
		return
	}
	type reader struct {
		session *Session
		bytes   int64
	}
	var stalled []reader
	for _, ses := range s.Sessions.Open() {
		since := ses.Status.OutSince.Load()
		// The connection of another node or a router carries the replies of many clients.
		isClient := !ses.State.FromNode && !ses.fromRouter()
		switch {
		case !isClient || since == 0 || now-since <= netloop.StalledAfter.Milliseconds():
		case isLow && ses.Messages.Queued.Load() > budget.Small:
			// Messages are shared, so their memory is free only when all such clients are closed.
			s.Disconnect(ses, metrics.ClosedBufferLimit,
				"the client has stopped reading its messages, and other clients need their memory")
		default:
			stalled = append(stalled, reader{ses, ses.Account.Held()})
		}
	}
	slices.SortFunc(stalled, func(a, b reader) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, r := range stalled {
		if lack <= 0 {
			return
		}
		s.Disconnect(r.session, metrics.ClosedBufferLimit,
			"the client has stopped reading its replies, and other clients need their memory")
		lack -= r.bytes
	}
}

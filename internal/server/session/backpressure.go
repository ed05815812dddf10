package session

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// This file applies backpressure when replies use too much buffer memory. The requests and unsent
// replies of all connections share one budget, Shared.Buffers, whose size is the buffer-limit
// setting. Its RequestCapacity is the part that is not taken by long-lived state such as
// subscriptions.
//
// The reply to a write such as LPOP may be the only remaining copy of the data. For that reason,
// the server never responds to a memory shortage by dropping the reply to a write, or by closing a
// client that is still reading. Instead, it delays the requests that would make the shortage worse:
//
//	a read                       runs, and is retried later if its reply does not fit
//	a write that returns data    waits if the estimated size of its reply does not fit
//	any other request            does not wait
//
// Requests with small replies (up to request.PromptReplyBytes, or 16 KiB) do not wait, with one
// exception. Reply sizes cannot be estimated for scripts, or for any request on a router, which
// stores no data and only forwards requests. While such replies have overdrawn the budget, every
// write that returns data waits.
//
// Waiting requests proceed once clients read their replies, or once the clients that stopped
// reading have been disconnected. See docs/design/memory.md.

// ReplyMustWait reports whether a request with a reply of the given size must wait until clients
// have read other replies.
func (s *Shared) ReplyMustWait(bytes int) bool {
	if !s.isShortOfBuffers(bytes, 0) {
		return false
	}
	return true
}

// isShortOfBuffers implements ReplyMustWait. The promised argument is the number of bytes that
// other replies are about to use.
//
// Replies are always entitled to a share of the budget, because waiting for clients to read cannot
// help when something other than replies is using the memory. This guarantees that a full node can
// still be drained.
func (s *Shared) isShortOfBuffers(bytes, promised int) bool {
	replies := s.Buffers.Leased() + int64(promised)
	switch {
	case replies <= request.PromptReplyBytes: // the common case
		return false
	case bytes <= request.PromptReplyBytes:
		// A small reply waits only if estimates have recently proved too low and the budget is
		// overdrawn, largely by replies.
		underestimated := s.NowMs()-s.underestimatedAt.Load() < 2*netloop.StalledAfter.Milliseconds()
		return underestimated && s.Buffers.Above(100, promised) && replies > s.Buffers.RequestCapacity()/2
	}
	// A large reply waits only if it does not fit and replies already use more than their
	// guaranteed quarter of the budget.
	return s.Buffers.Shortfall(bytes+promised) > 0 && replies > s.Buffers.RequestCapacity()/4
}

// bufferQueue holds the requests that are waiting for buffer memory, in arrival order.
type bufferQueue struct {
	mu      sync.Mutex
	waiters []bufferWaiter // guarded by mu; serveBufferQueue runs while it is not empty
}

// A bufferWaiter is a request that is waiting until there is memory for a reply of the given size.
// Its wake function is called once, when the reply fits or shouldGiveUp returns true.
type bufferWaiter struct {
	bytes        int
	isWrite      bool // whether tooManyInFlight applies
	shouldGiveUp func() bool
	wake         func()
}

// bufferPoll is the interval at which waiting requests are rechecked. Polling keeps the code that
// frees memory fast, and it also detects when the capacity has grown.
const bufferPoll = time.Millisecond

// enqueueForBuffers adds w to the queue, and starts the goroutine that serves the queue if
// necessary.
func (s *Shared) enqueueForBuffers(w bufferWaiter) {
	q := &s.bufferQueue
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiters = append(q.waiters, w)
	if len(q.waiters) == 1 {
		go s.serveBufferQueue()
	}
}

// serveBufferQueue periodically wakes as many waiters as the free memory can accommodate, along
// with any that have given up. It returns when the queue is empty.
func (s *Shared) serveBufferQueue() {
	q := &s.bufferQueue
	for more := true; more; {
		time.Sleep(bufferPoll)
		var woken []func()
		promised := 0
		q.mu.Lock()
		q.waiters = slices.DeleteFunc(q.waiters, func(w bufferWaiter) bool {
			mustWait := s.isShortOfBuffers(w.bytes, promised) || (w.isWrite && s.tooManyInFlight(w.bytes, promised))
			if mustWait && !w.shouldGiveUp() {
				return false
			}
			promised += w.bytes
			woken = append(woken, w.wake)
			return true
		})
		more = len(q.waiters) > 0
		q.mu.Unlock()
		for _, wake := range woken {
			wake()
		}
	}
}

// enqueueForBuffers queues w until memory is available, the client leaves or request.MaxBufferWait
// elapses.
func (s *Session) enqueueForBuffers(w bufferWaiter) {
	deadline := time.Now().Add(request.MaxBufferWait)
	w.shouldGiveUp = func() bool { return s.hasLeft() || time.Now().After(deadline) }
	s.Shared.enqueueForBuffers(w)
}

// hasLeft reports whether the client has hung up or the server is closing the connection.
func (s *Session) hasLeft() bool {
	return s.Closed() || s.State.HungUp.Load() || s.Shared.Connections.Draining()
}

func (c backendClient) ReplyMustWait(bytes int) bool {
	mustWait := c.s.Shared.ReplyMustWait(bytes)
	if mustWait {
		c.s.delay.bytes.Store(int64(bytes))
	}
	return mustWait
}

func (c backendClient) AwaitBuffers(ctx context.Context, bytes int, charged *int) bool {
	shouldGiveUp := func() bool { return c.s.hasLeft() || ctx.Err() != nil }
	reserve := func() {
		if charged != nil && !shouldGiveUp() {
			c.s.ChargeOutput(charged, bytes)
		}
	}
	if !c.s.Shared.ReplyMustWait(bytes) {
		reserve()
		return true
	}
	ready := make(chan struct{}, 1)
	// Reserve the memory on the queue's goroutine. On a busy machine, the queue could otherwise
	// promise the same memory many times before the first waiter has run.
	wake := func() {
		reserve()
		timeutil.Signal(ready)
	}
	c.s.Shared.enqueueForBuffers(bufferWaiter{bytes: bytes, shouldGiveUp: shouldGiveUp, wake: wake})
	<-ready
	return !shouldGiveUp()
}

// noEstimate marks a request whose reply size does not need to be estimated.
const noEstimate = -1

// admitWrite reports whether a write that returns data may run now, and returns the estimated size
// of its reply.
func (s *Session) admitWrite(r *request.Request) (estimate int, ok bool) {
	shared := s.Shared
	// A standalone node produces one reply at a time, so each write already sees the memory used by
	// the previous reply. In a cluster, many writes can be in flight before the first reply exists.
	isStandalone := s.Engine != nil && !s.Engine.InCluster()
	if isStandalone && shared.Buffers.Leased() <= request.PromptReplyBytes {
		return noEstimate, true
	}
	if shared.Engine != nil && s.Ready {
		estimate = shared.Engine.EstimateReply(r)
	}
	// Cap the estimate, so that an overestimate cannot force writes to run one at a time.
	if estimate > request.PromptReplyBytes {
		estimate = min(estimate, int(shared.Buffers.RequestCapacity()/4))
	}
	if s.Backend == s.Proxy && shared.tooManyInFlight(estimate, 0) {
		s.delay.bytes.Store(int64(estimate))
		return estimate, false
	}
	return estimate, !backendClient{s}.ReplyMustWait(estimate)
}

// tooManyInFlight reports whether a write with a reply of the given size must wait for earlier
// writes with large replies to complete. The proxy, which forwards writes to other nodes, may have
// to retry one, so the partition that executed it stores the reply. A partition stores only a
// limited volume of replies per proxy (docs/design/replication.md) and rejects writes beyond it.
// Rejected writes would spend their timeouts on retries, so they wait here instead, where the
// timeout is not running.
func (s *Shared) tooManyInFlight(bytes, promised int) bool {
	inFlight := s.reserved.Load() + int64(promised)
	if bytes <= request.PromptReplyBytes || inFlight == 0 {
		return false
	}
	const minStoredBytes = 4 << 20
	return inFlight+int64(bytes) > max(s.Live.Current().MaxValueBytes, minStoredBytes)/4
}

// reserve sets the amount of memory reserved for a pending reply.
func (s *Session) reserve(w *PendingReply, bytes int) {
	if w.reserved != bytes {
		s.Shared.reserved.Add(int64(bytes - w.reserved))
		s.ChargeOutput(&w.reserved, bytes)
	}
}

// checkEstimate records the current time if a reply that was estimated to be small turned out to be
// large. isShortOfBuffers distrusts small estimates for a while afterward.
func (s *Session) checkEstimate(estimate, bytes int) {
	if bytes > request.PromptReplyBytes && estimate != noEstimate && estimate <= request.PromptReplyBytes {
		s.Shared.underestimatedAt.Store(s.Now)
	}
}

// delayForBuffers returns the error for a request that must wait for buffer memory. Normally this
// is a Busy error, after which the RESP front end retries the request (see AfterBusy). Once a RESP
// request has waited too long or its client has left, the error is final.
func (s *Session) delayForBuffers(isWrite bool) error {
	d := &s.delay
	d.isWrite = isWrite
	if d.since == 0 {
		d.since = s.Now
	}
	// unordered is false for RESP connections, and true for the native binary protocol.
	if !s.unordered && (s.hasLeft() || s.Now-d.since >= request.MaxBufferWait.Milliseconds()) {
		d.since = 0
		s.Shared.Buffers.Rejections.Add(1)
		return budget.ErrWaited
	}
	return request.ErrBuffersShort
}

// AfterBusy arranges for wake to be called on another goroutine when the request that just failed
// with a Busy error may be retried.
func (s *Session) AfterBusy(wake func()) {
	if s.delay.since == 0 {
		time.AfterFunc(RetryDelay, wake)
		return
	}
	isForwardedWrite := s.delay.isWrite && s.Backend == s.Proxy
	s.enqueueForBuffers(bufferWaiter{bytes: int(s.delay.bytes.Load()), isWrite: isForwardedWrite, wake: wake})
}

package session

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file decides which connection or script must give up its memory when the buffer budget is
// exhausted. The budget, Shared.Buffers, covers all requests, replies and running scripts, and each
// connection charges it through its own account. Evicting a connection closes it, and evicting a
// script aborts it. The budget has several sizes:
//
//	Limit             the buffer-limit setting
//	Base              the memory set aside for buffers, which stored data may not use
//	Capacity          Limit, reduced to what the process can currently spare
//	RequestCapacity   Capacity minus long-lived state, such as subscriptions
//
// The accounting itself is done in memory.go for connections, in backpressure.go for replies, and
// in the engine for scripts. See docs/design/memory.md.

// LowOnBuffers reports whether more than half of buffer-limit is in use. In that state, the server
// applies backpressure to pipelines, which preserves the other half for large requests that cannot
// be split.
func (s *Shared) LowOnBuffers() bool { return s.wouldBeLow(0) }

// wouldBeLow reports whether LowOnBuffers would be true if n more bytes were in use.
func (s *Shared) wouldBeLow(n int) bool { return s.Buffers.Above(50, n) }

// excess returns the number of bytes by which usage exceeds buffer-limit. The result is negative
// while memory is available.
func (s *Shared) excess() int64 { return s.Buffers.Used() - s.Buffers.Capacity() }

// trimPool shrinks the pool of idle buffers. The pool may keep a quarter of buffer-limit while
// requests use at most half of it, and nothing otherwise, so that the total stays within the limit.
func (s *Shared) trimPool() {
	if s.LowOnBuffers() {
		buffers.Trim(0)
	} else {
		buffers.Trim(int(min(s.Buffers.Base(), s.Buffers.RequestCapacity()) / 4))
	}
}

// reclaimBorrowed evicts the largest connections and scripts when the buffer budget is over
// capacity. The budget may grow beyond its base size by borrowing memory that the data is not
// using, and must shrink again when the data needs that memory.
func (s *Shared) reclaimBorrowed() {
	const maxEvictions = 16 // each eviction scans all connections
	for range maxEvictions {
		excess := min(s.excess(), s.Buffers.Used()-s.Buffers.Base())
		if excess <= 0 || s.evictAbove(0, excess) {
			return
		}
	}
}

// bufferErrors returns the out-of-memory errors that name the limit currently in effect, which is
// either buffer-limit or the container's memory. The error full reports a temporary shortage, and
// tooSmall reports a request that is too large for the limit.
func (s *Shared) bufferErrors() (full, tooSmall error) {
	if s.Buffers.Capacity() < s.Buffers.Limit() {
		return request.ErrContainerFull, request.ErrContainerTooSmall
	}
	return request.ErrBuffersFull, request.ErrBuffersTooSmall
}

// TakeBuffers charges n bytes to account. If the budget is exhausted, it evicts a connection or
// script that holds more than twice as much as account would. For example, a connection that needs
// 1 MiB in total can evict one that holds 3 MiB, but not one that holds 2 MiB. Without eviction, a
// single client could monopolize the budget.
func (s *Shared) TakeBuffers(account *budget.Account, n int) error {
	if s.wouldBeLow(n) {
		buffers.Trim(0)
	}
	if account.Take(n) {
		return nil
	}
	newTotal := account.Held() + int64(n)
	freeingSoon := s.HasNode() && s.Local.Memory.FreeReplies()
	freed := s.evictAbove(2*newTotal, s.Buffers.Shortfall(n))
	full, tooSmall := s.bufferErrors()
	switch {
	case freed && account.TakeReserve(n):
		// The victim frees its memory asynchronously. Until then, borrow from the budget's reserve.
		return nil
	case account.Take(n): // an earlier eviction completed during the scan
		return nil
	case !freed && newTotal > max(s.Buffers.Base(), s.Buffers.RequestCapacity())/2 && !freeingSoon:
		return tooSmall // a retry is unlikely to succeed
	}
	s.Buffers.Rejections.Add(1)
	return full
}

// evictAbove tries to free shortfall bytes and reports whether they will be available shortly. If
// the evictions already in progress do not free enough, it evicts the connection or script that
// holds the most memory, provided that it holds more than both threshold and budget.Small. Memory
// used by replies is not counted, because eviction does not discard replies.
func (s *Shared) evictAbove(threshold, shortfall int64) bool {
	maxHeld := max(threshold, budget.Small)
	var largest *Session
	for _, ses := range s.Connections.Open() {
		// Connections that are already closing or evicted will free their memory soon, so they
		// reduce the shortfall.
		switch held := ses.Account.Held() - ses.Account.Leased(); {
		case ses.Disconnecting.Load():
			shortfall -= ses.Account.Held()
		case ses.evicted.Load():
			shortfall -= held
		case held > maxHeld && ses.RemoteAddr.IsValid():
			// Connections without an address are exempt, because they come from another node and
			// serve many clients.
			maxHeld = held
			largest = ses
		}
	}
	var evictScript func()
	var held, aborting int64
	if s.Engine != nil {
		evictScript, held, aborting = s.Engine.LargestScript()
	}
	// The same goes for scripts that are already being aborted. held is now the memory of the
	// largest script.
	shortfall -= aborting
	switch {
	case shortfall <= 0:
		return true
	case held > maxHeld:
		evictScript()
		return held >= shortfall
	case largest == nil:
		return false
	}
	if !largest.evicted.Swap(true) {
		// Evict on a new goroutine, because evict may lock the session and the caller may already
		// hold another session's lock.
		go largest.evict(maxHeld)
	}
	return maxHeld >= shortfall
}

// evict discards the connection's unexecuted requests, and closes the connection once the replies
// to the executed ones have been sent. It is safe for concurrent use.
func (s *Session) evict(held int64) {
	closeWithError := s.NewSignal(func() {
		if s.closing || s.Closed() {
			return
		}
		s.Fail(metrics.ClosedBufferLimit, fmt.Errorf("%s: %d bytes", request.ErrEvicted.Text, held))
		s.Status.finalError.Store(true)
		s.dropInput(request.ErrEvicted)
		s.Interrupt(ClientHungUp)
	})
	closeWithError.Deliver()
}

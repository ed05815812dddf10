package session

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file decides who gets memory when buffer-limit is used up. memory.go counts the
// memory of a connection, and the engine that of scripts. backpressure.go handles replies. See
// docs/decisions/0046.

// LowOnBuffers reports whether more than half of buffer-limit is in use. Then pipelines are slowed down
// (backpressure), which keeps the other half for requests that cannot be divided.
func (s *Shared) LowOnBuffers() bool { return s.wouldBeLow(0) }

// wouldBeLow reports whether LowOnBuffers would be true with n more bytes in use.
func (s *Shared) wouldBeLow(n int) bool { return s.Buffers.Above(50, n) }

// excess returns by how many bytes buffer-limit is exceeded. It is negative while there is room.
func (s *Shared) excess() int64 { return s.Buffers.Used() - s.Buffers.Capacity() }

// trimPool lets the idle buffers of the pool have a quarter of buffer-limit, as long as requests use at most half
// of it. So both together stay within the limit.
func (s *Shared) trimPool() {
	if s.LowOnBuffers() {
		buffers.Trim(0)
	} else {
		buffers.Trim(int(min(s.Buffers.Base(), s.Buffers.RequestCapacity()) / 4))
	}
}

// reclaimBorrowed ends the largest connections and scripts if the data needs the memory that they have borrowed.
func (s *Shared) reclaimBorrowed() {
	const maxEvictions = 16 // each one looks at all connections
	for range maxEvictions {
		excess := min(s.excess(), s.Buffers.Used()-s.Buffers.Base())
		if excess <= 0 || s.evictAbove(0, excess) {
			return
		}
	}
}

// bufferErrors returns the errors that name the limit in force.
func (s *Shared) bufferErrors() (full, tooSmall error) {
	if s.Buffers.Capacity() < s.Buffers.Limit() {
		return request.ErrContainerFull, request.ErrContainerTooSmall
	}
	return request.ErrBuffersFull, request.ErrBuffersTooSmall
}

// TakeBuffers charges n bytes to an account. If the budget is used up, it ends a connection or script
// that holds much more than this account would. Otherwise one client could keep the whole budget.
func (s *Shared) TakeBuffers(account *budget.Account, n int) error {
	if s.wouldBeLow(n) {
		buffers.Trim(0)
	}
	if account.Take(n) {
		return nil
	}
	wanted := account.Held() + int64(n)
	soon := s.HasNode() && s.Local.Memory.FreeReplies()
	freed := s.evictAbove(2*wanted, s.Buffers.Shortfall(n))
	full, tooSmall := s.bufferErrors()
	switch {
	case freed && account.TakeReserve(n): // until the evicted memory is free
		return nil
	case account.Take(n): // an earlier eviction has ended during the search
		return nil
	case !freed && wanted > max(s.Buffers.Base(), s.Buffers.RequestCapacity())/2 && !soon:
		return tooSmall // another attempt would hardly help
	}
	s.BufferRefusals.Add(1)
	return full
}

// evictAbove reports whether lack bytes will be free in a moment. Unless earlier evictions free that
// much, it ends the connection or script that holds the most memory, if that is more than least
// bytes and more than budget.Small. Replies do not count, because eviction does not drop them.
func (s *Shared) evictAbove(least, lack int64) bool {
	most := max(least, budget.Small)
	var largest *Session
	for _, ses := range s.Sessions.Open() {
		switch held := ses.Account.Held() - ses.replyBytes.Load(); {
		case ses.Disconnecting.Load():
			lack -= ses.Account.Held()
		case ses.evicted.Load():
			lack -= held
		case held > most && ses.RemoteAddr.IsValid(): // another node's connection serves many clients
			most = held
			largest = ses
		}
	}
	var evictScript func()
	var held, ending int64
	if s.Engine != nil {
		evictScript, held, ending = s.Engine.LargestScript()
	}
	lack -= ending
	switch {
	case lack <= 0:
		return true
	case held > most:
		evictScript()
		return held >= lack
	case largest == nil:
		return false
	}
	if !largest.evicted.Swap(true) {
		go largest.evict(most) // it may lock the session, and the caller may have locked another one
	}
	return most >= lack
}

// evict drops the requests of the connection that were not executed, and closes it after the
// replies to the others. It is safe for concurrent use.
func (s *Session) evict(held int64) {
	closeWithError := s.NewSignal(func() {
		if s.Closing || s.Closed() {
			return
		}
		s.Fail(metrics.ClosedBufferLimit, fmt.Errorf("%s: %d bytes", request.ErrEvicted.Text, held))
		s.Status.refused.Store(true)
		s.dropInput(request.ErrEvicted)
		s.Interrupt(ClientHungUp)
	})
	closeWithError.Deliver()
}

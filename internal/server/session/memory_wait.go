package session

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file lets a request that was refused memory wait in the budget's queue and run again. The
// front end keeps the request, and the session keeps its lease between the attempts:
//
//	EndAttempt(err) ──▶ WhenRetryable(wake) ──▶ wake ──▶ BeginAttempt() ──▶ EndAttempt(nil)

// retry is the memory of a request that the front end is going to repeat.
type retry struct {
	lease  budget.Lease
	need   int // what the request lacked, or 0 if it is repeated for another reason
	state  atomic.Uint32
	cancel func() // ends the wait; set in state retryWaits
	err    error  // the result of the wait
}

// The states of a retry.
const (
	retryIdle      = iota // the session owns the lease
	retryWaits            // the queue owns the lease
	retryAbandoned        // the queue owns the lease, and nobody wants it back
)

// Lease returns the lease of the request that the session is executing. It must be called on the
// session's goroutine.
func (s *Session) Lease() *budget.Lease { return &s.lease }

// BeginAttempt gives a repeated request the memory that it has waited for. If it returns an error,
// the request must not run, and the error is the result of the attempt.
func (s *Session) BeginAttempt() error {
	if s.retry == nil {
		return nil
	}
	return s.resumeRetry()
}

func (s *Session) resumeRetry() error {
	r := s.retry
	if r.state.Load() == retryWaits { // something other than the queue has woken the request
		return budget.Short{Need: r.need}
	}
	s.retry = nil
	r.lease.PassGrant(&s.lease)
	return r.err
}

// EndAttempt releases the current request's memory. If err means that the request will be repeated,
// the request keeps its place in the queue.
func (s *Session) EndAttempt(err error) {
	if err != nil || s.lease.Active() {
		s.endAttempt(err)
	}
}

func (s *Session) endAttempt(err error) {
	short, isShort := err.(budget.Short)
	keepsGrant := err == request.ErrReadBarrierPending // which waits only for the network
	isRepeated := isShort || (s.lease.Active() && (keepsGrant || request.IsBusy(err)))
	if isRepeated && s.retry == nil && !s.unordered {
		s.retry = &retry{lease: s.Account.Lease(), need: short.Need}
		if !keepsGrant {
			s.lease.Trim()
		}
		s.lease.PassGrant(&s.retry.lease)
	}
	s.lease.Close()
}

// RetryDelay is how long a request waits before it is retried on a busy backend.
const RetryDelay = time.Millisecond

// WhenRetryable arranges for wake to be called on another goroutine when the request whose attempt
// has just failed (see request.MustRetry) can be repeated.
func (s *Session) WhenRetryable(wake func()) {
	r := s.retry
	switch {
	case r == nil || r.need == 0:
		s.AfterBusy(wake)
	case r.state.CompareAndSwap(retryIdle, retryWaits):
		r.cancel = r.lease.Await(r.need, func(err error) {
			r.err = err
			if !r.state.CompareAndSwap(retryWaits, retryIdle) {
				r.lease.Close()
			}
			wake()
		})
	}
}

// AbandonRetry releases the memory of a request that is not going to be repeated after all.
func (s *Session) AbandonRetry() {
	r := s.retry
	if r == nil {
		return
	}
	s.retry = nil
	if r.state.CompareAndSwap(retryWaits, retryAbandoned) {
		r.cancel()
	} else {
		r.lease.Close()
	}
}

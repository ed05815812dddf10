package session

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file lets a request that was refused memory wait in the budget's queue and run again. The
// front end keeps the request, and a Retry keeps its lease between the attempts:
//
//	EndAttempt(err) ──▶ WhenRetryable(wake) ──▶ wake ──▶ BeginAttempt() ──▶ EndAttempt(nil)
//
// RESP has one such request at a time. The native protocol has many, so its front end takes each
// Retry from the session with TakeRetry, and returns it with PutRetry before the next attempt.

// A Retry is the memory of a request that the front end is going to repeat.
type Retry struct {
	lease  budget.Lease
	need   int // what the request lacked, or 0 if it is repeated for another reason
	state  atomic.Uint32
	cancel func() // ends the wait; set in state retryWaits
	err    error  // the result of the wait
}

// The states of a Retry.
const (
	retryIdle      = iota // the session owns the lease
	retryWaits            // the queue owns the lease
	retryAbandoned        // the queue owns the lease, and nobody wants it back
)

// Await queues for the missing memory, for at most limit, and then calls wake on another goroutine.
// It does nothing if r is already waiting.
func (r *Retry) Await(limit time.Duration, wake func()) {
	if !r.state.CompareAndSwap(retryIdle, retryWaits) {
		return
	}
	r.cancel = r.lease.Await(r.need, limit, func(err error) {
		r.err = err
		if !r.state.CompareAndSwap(retryWaits, retryIdle) {
			r.lease.Close()
		}
		wake()
	})
}

// Abandon releases the memory of a request that is not going to be repeated after all. r may be nil.
func (r *Retry) Abandon() {
	switch {
	case r == nil:
	case r.state.CompareAndSwap(retryWaits, retryAbandoned):
		r.cancel()
	default:
		r.lease.Close()
	}
}

// Lease returns the lease of the request that the session is executing.
func (m *Memory) Lease() *budget.Lease { return &m.lease }

// BeginAttempt gives a repeated request the memory that it has waited for. If it returns an error,
// the request must not run, and the error is the result of the attempt.
func (m *Memory) BeginAttempt() error {
	if m.retry == nil {
		return nil
	}
	return m.resume()
}

func (m *Memory) resume() error {
	r := m.retry
	if m.IsWaiting() { // something other than the queue has woken the request
		return budget.Short{Need: r.need}
	}
	m.retry = nil
	r.lease.PassGrant(&m.lease)
	return r.err
}

// EndAttempt releases the current request's memory. If err means that the request will be repeated,
// the request keeps its place in the queue.
func (m *Memory) EndAttempt(err error) {
	if err != nil || m.lease.Active() {
		m.endAttempt(err)
	}
}

func (m *Memory) endAttempt(err error) {
	short, isShort := err.(budget.Short)
	keepsGrant := err == request.ErrReadBarrierPending // which waits only for the network
	isRepeated := isShort || (m.lease.Active() && (keepsGrant || request.IsBusy(err)))
	if isRepeated && m.retry == nil {
		m.retry = &Retry{lease: m.session.Account.Lease(), need: short.Need}
		if !keepsGrant {
			m.lease.Trim()
		}
		m.lease.PassGrant(&m.retry.lease)
	}
	m.lease.Close()
}

// RetryDelay is how long a request waits before it is retried on a busy backend.
const RetryDelay = time.Millisecond

// WhenRetryable arranges for wake to be called on another goroutine when the request whose attempt
// has just failed (see request.MustRetry) can be repeated.
func (m *Memory) WhenRetryable(wake func()) {
	if m.retry == nil || m.retry.need == 0 {
		time.AfterFunc(RetryDelay, wake)
		return
	}
	m.retry.Await(budget.MaxWait, wake)
}

// IsWaiting reports whether a request is in the queue for memory.
func (m *Memory) IsWaiting() bool { return m.retry != nil && m.retry.state.Load() == retryWaits }

// TakeRetry removes and returns the Retry that the latest attempt has left, or nil if there is none.
func (m *Memory) TakeRetry() *Retry {
	r := m.retry
	m.retry = nil
	return r
}

// PutRetry makes r the Retry of the next attempt.
func (m *Memory) PutRetry(r *Retry) { m.retry = r }

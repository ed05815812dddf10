package budget

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// queue holds the leases that are waiting for memory, and decides which lease may grow. shares.go
// has the rules. While any lease waits, one goroutine serves the queue whenever memory is released
// or a deadline passes. Callbacks therefore never run on the goroutine that released the memory,
// which may hold any lock.
type queue struct {
	budget  *Budget
	created time.Time
	changed chan struct{} // wakes the goroutine
	length  atomic.Int64  // len(waiters), for readers that do not hold mu

	// These totals change under the mutex of the account concerned.
	leased, parked [paces]atomic.Int64
	reserveUsed    atomic.Int64

	mu         sync.Mutex // guards the fields below, and comes before Account.mu
	waiters    []*waiter  // in the order of their tickets
	lastTicket uint64
	serving    bool // whether the goroutine is running
	stopped    bool
	barred     barrier // whom the current waiters hold back
	peak       peak
	shortage   shortage
	// trials holds the accounts whose latest grant was for a trial, and the time of that grant.
	trials map[*Account]time.Duration
}

// A waiter is a lease in the queue.
type waiter struct {
	lease    *Lease
	need     int           // the amount that the request is known to need
	size     int           // the amount to grant, which may be more
	isInput  bool          // see Account.AwaitInput
	deadline time.Duration // since queue.created
	canceled atomic.Bool
	ready    func(error)
	result   error

	awaitsTrial   bool // see mayGoOnTrial
	isEstablished bool // its connection had been open for MaxTrial when it began to wait
}

// wake makes the goroutine look at the queue again, if anybody is waiting.
func (q *queue) wake() {
	if q.length.Load() > 0 {
		timeutil.Signal(q.changed)
	}
}

// tryTake charges n more bytes for l, unless they do not fit or it is another request's turn.
func (q *queue) tryTake(l *Lease, n int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	c := q.claimOf(l, n)
	isItsTurn := l.admitted || !q.barred.stops(c)
	return q.take(l, n, isItsTurn && c.fits(q.usage()))
}

// take charges n more bytes for l if they fit, or if l may use the reserve for operators.
func (q *queue) take(l *Lease, n int, fits bool) bool {
	fromReserve := !fits && l.diagnostic && q.reserveUsed.Load()+int64(n) <= q.reserveSize()
	if !fits && !fromReserve {
		return false
	}
	if !l.account.lendFrom(n, fromReserve) {
		return false
	}
	l.admitted = l.admitted || fits
	delete(q.trials, l.account)
	return true
}

// add inserts w at the place of its lease, and returns a function that cancels the wait.
func (q *queue) add(w *waiter, limit time.Duration) (cancel func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := w.lease
	now := time.Since(q.created)
	if l.ticket == 0 {
		q.lastTicket++
		l.ticket = q.lastTicket
		l.deadline = now + MaxWait
	}
	w.deadline = min(l.deadline, now+limit)
	w.size = max(w.need, min(2*l.asked, int(q.usage().share(guaranteedShare))))
	l.asked = w.size
	w.awaitsTrial = !w.isInput && q.mayGoOnTrial(l.account)
	firstWait := q.created.Add(l.deadline - MaxWait)
	w.isEstablished = firstWait.Sub(l.account.opened) >= MaxTrial
	at, _ := slices.BinarySearchFunc(q.waiters, l.ticket, func(w *waiter, ticket uint64) int {
		return cmp.Compare(w.lease.ticket, ticket)
	})
	q.waiters = slices.Insert(q.waiters, at, w)
	q.length.Add(1)
	if !w.isInput {
		q.barred.add(q.claimOf(l, w.size), q.usage())
	}
	if !q.serving {
		q.serving = true
		go q.serve()
	}
	q.wake()
	return func() {
		w.canceled.Store(true)
		q.wake()
	}
}

// serve runs until the queue is empty.
func (q *queue) serve() {
	timer := time.NewTimer(MaxWait)
	defer timer.Stop()
	for {
		finished, deadline := q.pass(time.Since(q.created))
		for _, w := range finished {
			w.ready(w.result)
		}
		if deadline == 0 {
			return
		}
		timer.Reset(deadline - time.Since(q.created))
		select {
		case <-q.changed:
		case <-timer.C:
		}
	}
}

// pass removes and returns the waiters that receive their memory or fail. deadline is the earliest
// deadline of the others. It is zero if there are none, and the goroutine must then exit.
func (q *queue) pass(now time.Duration) (finished []*waiter, deadline time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.barred = barrier{}
	u := q.usage()
	var heldForInput int64
	for _, w := range q.waiters {
		if w.isInput {
			heldForInput += w.lease.account.Held() - w.lease.account.Leased()
		}
	}
	trial := q.nextTrial(u)
	newest := q.newestUnknown()
	q.waiters = slices.DeleteFunc(q.waiters, func(w *waiter) bool {
		l := w.lease
		w.size = max(w.need, min(w.size, int(u.share(guaranteedShare)))) // a guess must not prolong the wait
		c := q.claimOf(l, w.size)
		c.onTrial = w == trial || (w == newest && q.mayGoOnLateTrial(w, u))
		switch {
		case q.stopped || w.canceled.Load() || l.account.closed.Load():
			w.result = context.Canceled
		case int64(w.need) > q.maxLease(now, u):
			w.result = ErrTooLarge
		case w.isInput && q.takeInput(w, heldForInput):
			u = q.usage()
		case !w.isInput && q.take(l, w.size, (!q.barred.stops(c) && c.fits(u)) || c.breaksDeadlock(l, u)):
			l.grant = l.used + w.size
			if c.onTrial && c.pace != paceFast {
				q.trials[l.account] = now
			}
			q.shortage = shortage{}
			u = q.usage()
		case !w.isInput && q.wouldNotFitAlone(w, u) && q.shortage.observe(now) >= peakPeriod:
			w.result = ErrTooLarge
		case now < w.deadline:
			if !w.isInput {
				q.barred.add(c, u)
			}
			deadline = min(cmp.Or(deadline, w.deadline), w.deadline)
			return false
		case w.isInput || now < l.deadline: // the request may still be tried again
			w.result = ErrWaited
		default:
			w.result = ErrWaited
			q.budget.Rejections.Add(1)
			if c.pace == paceUnknown {
				l.account.setPace(paceSlow) // it must not return as a newcomer, ahead of the others
			}
		}
		finished = append(finished, w)
		return true
	})
	q.length.Store(int64(len(q.waiters)))
	if slices.Contains(finished, trial) {
		q.wake() // for the next trial
	}
	q.serving = len(q.waiters) > 0
	return finished, deadline
}

// Waiting returns the number of requests that are waiting for memory.
func (b *Budget) Waiting() int { return int(b.queue.length.Load()) }

// Leased returns the number of bytes that leases hold, which is part of Used.
func (b *Budget) Leased() (bytes int64) {
	for p := range b.queue.leased {
		bytes += b.queue.leased[p].Load()
	}
	return bytes
}

// CapacityChanged makes the queue reconsider the waiting requests. The budget notices when memory
// is released, but not when its limit or the process's free memory changes. It should be called
// about once a second.
func (b *Budget) CapacityChanged() {
	b.MaxLease() // records the amount
	b.queue.wake()
}

// Stop cancels all current and future waits. It is called when the server shuts down.
func (b *Budget) Stop() {
	b.queue.mu.Lock()
	defer b.queue.mu.Unlock()
	b.queue.stopped = true
	b.queue.wake()
}

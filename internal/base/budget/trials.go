package budget

import (
	"cmp"
	"slices"
	"time"
)

// While slow readers occupy the share of unproven clients, a new client could never show that it is
// fast. It is therefore put on trial: its request overtakes theirs, and may use trialShare. Many new
// clients turn out to be slow too, and would fill that share in turn. So while others wait for a
// trial, the server closes a client that has not read its reply within MaxTrial.

// MaxTrial is how long a client on trial may keep other new clients waiting.
const MaxTrial = 5 * time.Second

// mayGoOnTrial reports whether a request that joins the queue now is entitled to a trial.
func (q *queue) mayGoOnTrial(a *Account) bool {
	return a.loadPace() == paceUnknown && q.hasSlowReaders()
}

// nextTrial returns the waiter that is tried next, or nil if none would fit even after the current
// trials have ended.
//
// Slow newcomers may arrive faster than they can be tried, so the order of arrival would leave nobody a
// chance. Instead, the newest request goes first, and a connection that was already in use, such as one
// from an application's pool, goes before those that were opened for their request.
func (q *queue) nextTrial(u usage) (next *waiter) {
	untouchable := u.unproven
	for a := range q.trials {
		if a.Leased() == 0 || a.loadPace() == paceFast {
			delete(q.trials, a)
		} else {
			untouchable -= a.Leased()
		}
	}
	for _, w := range slices.Backward(q.waiters) {
		if !w.awaitsTrial {
			continue
		}
		if c := q.claimOf(w.lease, w.size); c.pace != paceUnknown || !c.within(u, untouchable, trialShare) {
			continue
		}
		if w.isEstablished {
			return w
		}
		next = cmp.Or(next, w)
	}
	return next
}

// TrialShortfall returns the number of bytes that the clients on trial must release before the next
// trial can begin. It is zero if no request is waiting for that.
func (b *Budget) TrialShortfall() int64 {
	q := &b.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.usage()
	w := q.nextTrial(u)
	if w == nil || q.claimOf(w.lease, w.size).within(u, u.unproven, trialShare) {
		return 0
	}
	return u.unproven + int64(w.size) - u.share(trialShare)
}

// HasFailedTrial reports whether the account's latest grant was for a trial that began more than
// MaxTrial ago, and its client is still not known to be fast.
func (a *Account) HasFailedTrial() bool {
	q := &a.budget.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	began, ok := q.trials[a]
	return ok && time.Since(q.created)-began >= MaxTrial && a.loadPace() != paceFast
}

// newestUnknown returns the last waiter for a lease whose client has not shown its pace, or nil.
func (q *queue) newestUnknown() *waiter {
	for _, w := range slices.Backward(q.waiters) {
		if !w.isInput && w.lease.account.loadPace() == paceUnknown {
			return w
		}
	}
	return nil
}

// mayGoOnLateTrial is like mayGoOnTrial, for the waiter that newestUnknown returns. It takes a second
// or two to recognize slow readers, and a client that arrives meanwhile would otherwise wait for their
// whole crowd. Such clients are tried one at a time, starting with the newest, until one of them turns
// out to be slow too. That client must leave enough of trialShare for another request of its size.
func (q *queue) mayGoOnLateTrial(w *waiter, u usage) bool {
	hasRoom := u.unproven <= u.share(unprovenShare) && u.unproven+2*int64(w.size) <= u.share(trialShare)
	return hasRoom && q.mayGoOnTrial(w.lease.account)
}

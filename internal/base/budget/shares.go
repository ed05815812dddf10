package budget

import "time"

// This file contains the rules by which the queue divides memory among leases. All shares are
// fractions of Budget.RequestCapacity, which this file calls the capacity.

// pace describes how quickly an account's client reads large replies.
type pace uint32

const (
	paceUnknown pace = iota
	paceSlow
	paceFast
	paces // the number of paces
)

// These shares are in sixteenths of the capacity.
const (
	// leaseShare is what all leases may hold together. The rest is for input and small requests.
	leaseShare = 12
	// inputShare is what input and caches may hold, however much the leases hold.
	inputShare = 6
	// stuckInputShare is the use, including caches, below which waiting input may overdraw.
	stuckInputShare = 4
	// unprovenShare is what the clients that are not known to be fast may hold together.
	unprovenShare = 6
	// trialShare replaces unprovenShare for a request that is on trial.
	trialShare = 9
	// idleShare is the amount up to which other leases are ignored, so that a request that is
	// larger than its share can run once it is nearly alone.
	idleShare = 2
	// guaranteedShare is what such a request receives even if input and caches have filled the
	// budget. Waiting requests keep their input, so they could otherwise wait for each other.
	guaranteedShare = 8
)

// usage is a snapshot of the budget, in bytes.
type usage struct {
	capacity int64
	free     int64 // what is left outside the reserve for small accounts; may be negative
	// fast and unproven are the bytes leased to fast clients and to all other clients.
	fast, unproven int64
}

func (q *queue) usage() usage {
	return usage{
		capacity: q.budget.RequestCapacity(),
		free:     -q.budget.Shortfall(0),
		fast:     q.leased[paceFast].Load(),
		unproven: q.leased[paceUnknown].Load() + q.leased[paceSlow].Load(),
	}
}

func (u usage) share(sixteenths int64) int64 { return u.capacity / 16 * sixteenths }

// A claim is a lease's request for more memory.
type claim struct {
	held, more int64
	pace       pace
	onTrial    bool
}

func (q *queue) claimOf(l *Lease, n int) claim {
	c := claim{held: int64(l.Held()), more: int64(n), pace: l.account.loadPace()}
	if l.isForWork && q.hasSlowReaders() {
		c.pace = paceFast
	}
	return c
}

// hasSlowReaders reports whether clients that are known to be slow hold enough memory to delay others.
func (q *queue) hasSlowReaders() bool {
	slow := q.leased[paceSlow].Load()
	return slow > 0 && slow > q.usage().share(idleShare)
}

// within reports whether the claim fits in a share of which leased bytes are in use.
func (c claim) within(u usage, leased, share int64) bool {
	return leased+c.more <= u.share(share) || leased-c.held <= u.share(idleShare)
}

// fits reports whether the claim can be met, if it is its turn.
func (c claim) fits(u usage) bool {
	total := u.fast + u.unproven
	switch {
	case c.onTrial && !c.within(u, u.unproven, trialShare):
		return false
	case c.pace != paceFast && !c.onTrial && !c.within(u, u.unproven, unprovenShare):
		return false
	case c.more <= u.free:
		return c.within(u, total, leaseShare)
	}
	return total-c.held <= u.share(idleShare) && c.held+c.more <= u.share(guaranteedShare)
}

// breaksDeadlock reports whether l must be allowed to overdraw the budget. That is the case if
// finished replies are parked behind its request, and the clients that it competes with hold hardly
// anything else, so that waiting would not help. The grant itself ends that state, which limits the
// overdraft to about one reply for fast clients and one for the others.
func (c claim) breaksDeadlock(l *Lease, u usage) bool {
	if l.account.parkedBehind.Load() != l {
		return false
	}
	q := &l.account.budget.queue
	moving := u.unproven - q.parked[paceUnknown].Load() - q.parked[paceSlow].Load()
	if l.account.loadPace() == paceFast {
		moving = u.fast - q.parked[paceFast].Load()
	}
	return moving <= u.share(idleShare)
}

// takeInput charges the input for which w is waiting, if it fits. Waiters hold the beginnings of their
// requests, and would wait for each other if those had filled the budget. Their memory is therefore
// ignored while little else is in use.
func (q *queue) takeInput(w *waiter, heldByWaiters int64) bool {
	b := q.budget
	a := w.lease.account
	if a.Take(w.need) || a.TakeFromLeases(w.need) {
		return true
	}
	moving := b.Used() - b.Pool.Used() - heldByWaiters
	if moving > q.usage().share(stuckInputShare) || b.Shortfall(w.need) > heldByWaiters {
		return false
	}
	a.Add(w.need)
	return true
}

// A barrier records which later requests must not overtake the requests that are waiting.
type barrier struct{ fast, unproven bool }

func (b barrier) stops(c claim) bool {
	if c.pace == paceFast || c.onTrial {
		return b.fast
	}
	return b.unproven
}

// add makes b hold back the clients whose memory c is waiting for. Fast clients are not held back
// for a claim that only slow readers can satisfy, and nobody is held back for a claim that would
// not fit even without any leases.
func (b *barrier) add(c claim, u usage) {
	u.free += u.fast
	u.fast = 0
	b.fast = b.fast || c.fits(u)
	u.free += u.unproven
	u.unproven = 0
	b.unproven = b.unproven || c.fits(u)
}

// reserveSize returns the size of the reserve for operators, which comes on top of the shares.
func (q *queue) reserveSize() int64 { return min(8<<20, q.budget.MinCapacity()/4) }

// Contested returns the number of leased bytes that may stand in the way of a waiting request.
func (b *Budget) Contested() int64 { return b.Leased() - b.queue.usage().share(idleShare) }

// MaxLease returns the largest amount for which a request may wait: the most that has recently been
// free apart from leases, but at least half of the memory for requests. One moment would be a poor
// guide, because garbage, input and stored replies come and go.
func (b *Budget) MaxLease() int64 {
	q := &b.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.maxLease(time.Since(q.created), q.usage())
}

// peakPeriod is the period over which maxLease takes the maximum. It uses the current period and the
// previous one, which together are shorter than MaxWait.
const peakPeriod = MaxWait / 3

// maxLease implements MaxLease, and records the current amount for later calls.
func (q *queue) maxLease(now time.Duration, u usage) int64 {
	limit := q.budget.Limit()
	if period := int64(now / peakPeriod); period != q.peak.period || limit != q.peak.limit {
		next := peak{period: period, limit: limit}
		if period == q.peak.period+1 && limit == q.peak.limit {
			next.previous = q.peak.current
		}
		q.peak = next
	}
	usual := max(u.capacity, min(q.budget.Base(), limit-q.budget.Pool.Used()))
	q.peak.current = max(q.peak.current, u.free+u.fast+u.unproven, usual/2)
	return max(q.peak.current, q.peak.previous)
}

// A peak holds the results of maxLease in the last two periods, during which the limit was unchanged.
type peak struct{ period, limit, current, previous int64 }

// wouldNotFitAlone reports whether w would have to wait even if no other client held any memory.
func (q *queue) wouldNotFitAlone(w *waiter, u usage) bool {
	others := q.budget.Used() - q.budget.Pool.Used() - w.lease.account.Held()
	return int64(w.need) > max(u.free+others, u.share(guaranteedShare))
}

// A shortage is a period in which waiting requests would not have fit even alone. It complements
// maxLease for a script, which is known only to need a little more than was free when it was stopped,
// and therefore stays below the peak. The queue keeps this state, because a forwarded request waits
// only briefly, and returns with a new lease.
type shortage struct{ began, lastSeen time.Duration }

// observe records that the shortage exists now, and returns how long it has lasted.
func (s *shortage) observe(now time.Duration) time.Duration {
	if s.lastSeen == 0 || now-s.lastSeen > peakPeriod/2 {
		s.began = now
	}
	s.lastSeen = now
	return now - s.began
}

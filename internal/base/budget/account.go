package budget

import (
	"sync"
	"sync/atomic"
	"time"
)

// Account tracks the share of a Budget held by one connection or script. Open must be called before
// it is used. An Account is safe for concurrent use, and its mutex comes last in every lock order.
type Account struct {
	budget *Budget
	opened time.Time

	// The fields below are written only while holding mu.
	mu           sync.Mutex
	held         atomic.Int64
	leased       atomic.Int64 // the part of held that belongs to leases
	fromReserve  int64        // the part of leased that came from the reserve for operators
	parked       int64        // the part of leased that is waiting for parkedBehind; see Park
	parkedBehind atomic.Pointer[Lease]
	pace         atomic.Uint32
	closed       atomic.Bool
}

// Open initializes a as an empty account that charges b.
func (a *Account) Open(b *Budget) {
	a.budget = b
	a.opened = time.Now()
}

// Held returns the number of bytes currently charged to the account.
func (a *Account) Held() int64 { return a.held.Load() }

// Take charges n bytes if they fit, and reports whether it did so. The account may use the reserve
// if it will hold at most Small bytes afterward. Take always fails on a closed account.
func (a *Account) Take(n int) bool { return a.take(n, false) }

// TakeReserve is like Take but may use the reserve regardless of the account's size.
func (a *Account) TakeReserve(n int) bool { return a.take(n, true) }

func (a *Account) take(n int, useReserve bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	limit := a.budget.unreserved()
	if useReserve || int64(n) <= Small-a.held.Load() {
		// The capacity may have shrunk below the bytes already in use. Allow up to half of the
		// process's headroom (the memory that stored data may not use) on top of it, so that small
		// requests still succeed.
		capacity := a.budget.Capacity()
		limit = max(capacity, min(a.budget.Limit(), capacity+a.budget.process.Headroom()/2))
	}
	if a.closed.Load() || !a.budget.takeUpTo(int64(n), limit) {
		return false
	}
	a.held.Add(int64(n))
	return true
}

// Add charges n bytes even if that exceeds the limit. Use it for memory that has already been
// allocated.
func (a *Account) Add(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed.Load() {
		a.held.Add(int64(n))
		a.budget.Add(n)
	}
}

// Give releases n bytes previously charged by Take or Add.
func (a *Account) Give(n int) { a.Add(-n) }

// TakeFromLeases is like Take, but overdraws the budget if leases have left input less than its
// share. Leases cannot grow until the overdraft is gone.
func (a *Account) TakeFromLeases(n int) bool {
	b := a.budget
	u := b.queue.usage()
	if b.Used()-b.Pool.Used()-b.Leased()+int64(n) > u.share(inputShare) || a.closed.Load() {
		return false
	}
	a.Add(n)
	return true
}

// AwaitInput queues for n bytes that Take has refused, on behalf of a request that has not been read
// yet. It calls ready as Lease.Await does. With a nil error, the bytes have been charged as if by Take.
// The wait holds back no lease, because the requests whose input is in the way may need one.
func (a *Account) AwaitInput(n int, ready func(error)) {
	a.budget.queue.add(&waiter{lease: &Lease{account: a}, need: n, isInput: true, ready: ready}, MaxWait)
}

// Leased returns the part of Held that belongs to leases.
func (a *Account) Leased() int64 { return a.leased.Load() }

// lend changes the bytes that the account's leases hold by n.
func (a *Account) lend(n int) { a.lendFrom(n, false) }

// lendFrom is like lend, but can take the bytes from the reserve for operators. It returns false if
// the account is closed.
func (a *Account) lendFrom(n int, reserve bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed.Load() {
		return false
	}
	q := &a.budget.queue
	leased := a.leased.Add(int64(n))
	// The reserve is repaid last, so that it stays in use until the client has read the reply.
	owed := min(a.fromReserve, leased)
	if reserve {
		owed += int64(n)
	}
	if owed != a.fromReserve {
		q.reserveUsed.Add(owed - a.fromReserve)
		a.fromReserve = owed
	}
	q.leased[a.loadPace()].Add(int64(n))
	a.held.Add(int64(n))
	a.budget.Add(n)
	if a.loadPace() != paceFast {
		q.wake() // growth matters too: a waiter that now depends on slow readers holds back fewer others
	}
	return true
}

// Park records that the given number of leased bytes cannot be released until the request that owns
// the lease first has finished, because they are replies that must be sent after its reply. Each
// call replaces the previous one.
func (a *Account) Park(bytes int, first *Lease) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed.Load() {
		return
	}
	if bytes == 0 {
		first = nil
	}
	a.budget.queue.parked[a.loadPace()].Add(int64(bytes) - a.parked)
	a.parked = int64(bytes)
	a.parkedBehind.Store(first)
	a.budget.queue.wake()
}

// SetFast records whether the client has read its latest large reply quickly. Until it has done so,
// its leases are confined to the share of slow readers.
func (a *Account) SetFast(fast bool) {
	if fast {
		a.setPace(paceFast)
	} else {
		a.setPace(paceSlow)
	}
}

func (a *Account) loadPace() pace { return pace(a.pace.Load()) }

func (a *Account) setPace(p pace) {
	if a.loadPace() == p {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	q := &a.budget.queue
	old := a.pace.Swap(uint32(p))
	q.leased[p].Add(a.leased.Load())
	q.leased[old].Add(-a.leased.Load())
	q.parked[p].Add(a.parked)
	q.parked[old].Add(-a.parked)
	q.wake()
}

// Close releases all bytes held by the account, and cancels the waits of its leases. Afterward, its
// leases cannot grow beyond Prompt, and nothing is charged any more.
func (a *Account) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed.Store(true)
	q := &a.budget.queue
	q.leased[a.loadPace()].Add(-a.leased.Swap(0))
	q.parked[a.loadPace()].Add(-a.parked)
	q.reserveUsed.Add(-a.fromReserve)
	a.parked = 0
	a.fromReserve = 0
	a.budget.used.Add(-a.held.Swap(0))
	q.wake()
}

package budget

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
)

// Small is the number of bytes up to which an Account may use the reserve.
const Small = 64 << 10

// Budget is a number of bytes in use, and its limit. It is safe for concurrent use.
type Budget struct {
	limit, base func() int64
	process     *footprint.Budget // nil means that only limit applies
	used        atomic.Int64

	// Pool is the part of the budget that long-lived client state holds.
	Pool Pool
}

// New returns an unused budget. limit returns the current limit in bytes, and must be fast.
func New(limit func() int64) *Budget {
	b := &Budget{limit: limit, base: limit}
	b.Pool.budget = b
	return b
}

// Limit returns the current limit in bytes.
func (b *Budget) Limit() int64 { return b.limit() }

// Within makes b a part of the budget of the process until leave is called. Call it before any
// other method. base returns the value of Base.
func (b *Budget) Within(process *footprint.Budget, base func() int64) (leave func()) {
	b.process = process
	b.base = base
	return process.TrackBuffers(b.Used)
}

// Base returns the bytes for which the data must make way. Anything above it is borrowed. The
// server's own caches, such as compiled scripts and stored replies, are limited to a part of Base.
func (b *Budget) Base() int64 { return min(b.base(), b.process.MaxData()) }

// Capacity returns the part of the limit for which the process has memory now. Whatever the Pool
// holds, it leaves some memory for requests.
func (b *Budget) Capacity() int64 {
	least := b.Pool.Used() + b.process.MinBufferRoom()
	return min(b.limit(), max(b.process.BufferRoom(b.base()), least))
}

// MinCapacity returns the capacity that the budget has even when the process is full.
func (b *Budget) MinCapacity() int64 { return min(b.limit(), b.process.MinBufferRoom()) }

// RequestCapacity returns the part of Capacity that the Pool leaves to requests and replies.
func (b *Budget) RequestCapacity() int64 { return max(b.Capacity()-b.Pool.Used(), 0) }

// Above reports whether requests and replies would use more than a percentage of RequestCapacity
// with n more bytes.
func (b *Budget) Above(percent, n int) bool {
	return b.Used()-b.Pool.Used()+int64(n) > b.RequestCapacity()/100*int64(percent)
}

// Used returns the bytes in use. They exceed the limit only after Add, or after the limit was lowered.
func (b *Budget) Used() int64 { return b.used.Load() }

// Available returns the largest number of bytes that Take would grant now.
func (b *Budget) Available() int64 { return max(b.unreserved()-b.Used(), 0) }

// Shortfall returns how many bytes must be returned before Take grants n. It is not positive if they fit.
func (b *Budget) Shortfall(n int) int64 { return b.Used() + int64(n) - b.unreserved() }

// Take charges n bytes if they fit without the reserve, and reports whether they did.
func (b *Budget) Take(n int) bool { return b.takeUpTo(int64(n), b.unreserved()) }

// Add charges n bytes even above the limit. It is for memory that is already allocated.
func (b *Budget) Add(n int) { b.used.Add(int64(n)) }

// Give returns n bytes that Take or Add has charged.
func (b *Budget) Give(n int) { b.used.Add(-int64(n)) }

func (b *Budget) unreserved() int64 {
	capacity := b.Capacity()
	return capacity - max(capacity-b.Pool.Used(), 0)/8
}

func (b *Budget) takeUpTo(n, limit int64) bool {
	for {
		used := b.used.Load()
		if n > 0 && n > limit-used {
			return false
		}
		if b.used.CompareAndSwap(used, used+n) {
			return true
		}
	}
}

// Account is the part of a Budget that one connection or script holds. Call Open before its first
// use. It is safe for concurrent use, and its lock is the last in every lock order.
type Account struct {
	budget *Budget
	mu     sync.Mutex
	held   atomic.Int64 // changed under mu
	closed bool         // guarded by mu
}

// Open makes a an empty account of b.
func (a *Account) Open(b *Budget) { a.budget = b }

// Held returns the bytes that the account holds.
func (a *Account) Held() int64 { return a.held.Load() }

// Take charges n bytes if they fit, and reports whether they did. An account that then holds at most
// Small bytes may use the reserve. A closed account gets nothing.
func (a *Account) Take(n int) bool { return a.take(n, false) }

// TakeReserve is Take that may use the reserve for an account of any size.
func (a *Account) TakeReserve(n int) bool { return a.take(n, true) }

func (a *Account) take(n int, reserve bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	limit := a.budget.unreserved()
	if reserve || int64(n) <= Small-a.held.Load() {
		// The capacity may have fallen below the use.
		limit = min(a.budget.Limit(), a.budget.Capacity()+a.budget.process.Headroom()/2)
	}
	if a.closed || !a.budget.takeUpTo(int64(n), limit) {
		return false
	}
	a.held.Add(int64(n))
	return true
}

// Add charges n bytes even above the limit. It is for memory that is already allocated.
func (a *Account) Add(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		a.held.Add(int64(n))
		a.budget.Add(n)
	}
}

// Give returns n bytes that Take or Add has charged.
func (a *Account) Give(n int) { a.Add(-n) }

// Close returns all bytes of the account. Later calls of Add and Give have no effect.
func (a *Account) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	a.budget.used.Add(-a.held.Swap(0))
}

package budget

import (
	"sync/atomic"
	"time"
)

// Small is the maximum number of bytes that an Account can hold and still draw on the reserve.
const Small = 64 << 10

// Budget tracks the number of bytes in use for buffers and enforces a limit on them. It only counts
// bytes: a caller charges the budget before it allocates, and gives the bytes back afterward. A
// Budget is safe for concurrent use.
//
// The last eighth of its capacity is a reserve for small accounts, so that large requests fail
// first when memory runs short. For example, with a capacity of 8 MiB and an empty Pool, large
// requests fail once 7 MiB are in use, while a connection that holds at most Small bytes is still
// served from the last MiB.
//
// Three sizes govern a Budget:
//
//   - Limit is the configured maximum.
//   - Capacity is the maximum that is actually enforced. Buffers share the process's memory with
//     the stored data, so it falls below Limit as the data grows.
//   - Base is the amount that buffers may use even if the stored data has to shrink to provide it.
type Budget struct {
	limit, base func() int64
	process     Process
	used        atomic.Int64
	queue       queue

	// Rejections counts the requests that have failed because memory was short.
	Rejections atomic.Uint64

	// Pool is the share of the budget used for client state that outlives a request, such as
	// connections and subscriptions.
	Pool Pool
}

// Process tracks all of a process's memory. *footprint.Budget implements and documents it.
type Process interface {
	MaxData() int64
	Headroom() int64
	MinBufferCapacity() int64
	BufferCapacity(base int64) int64
	TrackBuffers(reserved func() int64) (stop func())
}

// unlimited is the Process of a Budget to which only its limit applies.
type unlimited struct{}

const plenty = 1 << 60

func (unlimited) MaxData() int64                   { return plenty }
func (unlimited) Headroom() int64                  { return plenty }
func (unlimited) MinBufferCapacity() int64         { return plenty }
func (unlimited) BufferCapacity(int64) int64       { return plenty }
func (unlimited) TrackBuffers(func() int64) func() { return func() {} }

// New returns an empty budget. The limit function returns the current limit in bytes. It is called
// on every charge, so it must be fast.
func New(limit func() int64) *Budget {
	b := &Budget{limit: limit, base: limit, process: unlimited{}}
	b.queue.created = time.Now()
	b.Pool.budget = b
	b.queue.budget = b
	b.queue.trials = map[*Account]time.Duration{}
	b.queue.changed = make(chan struct{}, 1)
	return b
}

// Limit returns the current limit in bytes.
func (b *Budget) Limit() int64 { return b.limit() }

// Within registers b with the process-wide memory budget, and returns a function that unregisters
// it. The base function supplies the value for Base. Within must be called before any other method.
func (b *Budget) Within(process Process, base func() int64) (unregister func()) {
	b.process = process
	b.base = base
	return process.TrackBuffers(b.Used)
}

// Base returns the number of bytes set aside for buffers, which stored data may not use. Buffers
// borrow anything beyond that from memory that the data does not currently need. The server's own
// caches, such as compiled scripts and stored replies, are limited to a fraction of Base.
func (b *Budget) Base() int64 { return min(b.base(), b.process.MaxData()) }

// Capacity returns the effective limit: the configured limit, reduced to the memory that the
// process can currently spare. It always leaves some memory for requests, however much the Pool
// holds. It can therefore exceed the limit, if that has been lowered or is too small for the
// connections that a server always accepts.
func (b *Budget) Capacity() int64 {
	limit := b.limit()
	pool := b.Pool.Used()
	least := b.process.MinBufferCapacity()
	capacity := min(limit, max(b.process.BufferCapacity(b.base()), pool+least))
	return max(capacity, pool+min(least, limit/4))
}

// MinCapacity returns the capacity that remains even when the process has no free memory.
func (b *Budget) MinCapacity() int64 { return min(b.limit(), b.process.MinBufferCapacity()) }

// RequestCapacity returns the capacity available to requests and replies, which is Capacity minus
// the bytes held by the Pool.
func (b *Budget) RequestCapacity() int64 { return max(b.Capacity()-b.Pool.Used(), 0) }

// Above reports whether charging n more bytes would put requests and replies above the given
// percentage of RequestCapacity.
func (b *Budget) Above(percent, n int) bool {
	return b.Used()-b.Pool.Used()+int64(n) > b.RequestCapacity()/100*int64(percent)
}

// Low reports whether requests and replies would use more than half of RequestCapacity after
// charging n more bytes. In that state, the server applies backpressure to pipelines, which preserves
// the other half for large requests that cannot be split.
func (b *Budget) Low(n int) bool { return b.Above(50, n) }

// Excess returns the number of bytes by which Used exceeds Capacity. It is negative while memory is
// available.
func (b *Budget) Excess() int64 { return b.Used() - b.Capacity() }

// Used returns the number of bytes in use. It can exceed the limit only after a call to Add or
// after the limit has been lowered.
func (b *Budget) Used() int64 { return b.used.Load() }

// Available returns the largest number of bytes that Account.Take would grant to a large account now.
func (b *Budget) Available() int64 { return max(b.unreserved()-b.Used(), 0) }

// Shortfall returns the number of bytes that must be released before n more are available. The
// result is zero or negative if n bytes already fit.
func (b *Budget) Shortfall(n int) int64 { return b.Used() + int64(n) - b.unreserved() }

// Add charges n bytes even if that exceeds the limit. Use it for memory that has already been
// allocated.
func (b *Budget) Add(n int) {
	b.used.Add(int64(n))
	if n < 0 {
		b.queue.wake()
	}
}

// Give releases n bytes previously charged by Add.
func (b *Budget) Give(n int) { b.Add(-n) }

// unreserved returns the capacity minus the reserve for small accounts. The reserve is one eighth
// of the capacity not held by the Pool.
func (b *Budget) unreserved() int64 {
	capacity := b.Capacity()
	return capacity - max(capacity-b.Pool.Used(), 0)/8
}

// takeUpTo charges n bytes unless that would raise the total above limit, and reports whether it
// did so.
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

package footprint

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Level indicates how scarce memory is. It is based on how much of the headroom is still free,
// where the headroom is the part of the budget that stored data may not use.
//
// For example, a 256 MiB process has a budget of 237 MiB, so a data limit of 192 MiB leaves 45 MiB
// of headroom. The level is then Low once the process uses more than 215 MiB, Short above 226 MiB,
// and Exhausted above 237 MiB.
type Level int

// The levels, in order of increasing scarcity. The measures taken at one level also apply at the
// levels after it.
const (
	// Ample means that at least half of the headroom is free.
	Ample Level = iota
	// Low means that less than half of the headroom is free. Tables are compacted, and snapshots no
	// longer pause between steps.
	Low
	// Short means that less than a quarter of the headroom is free. Writes that add data must wait.
	Short
	// Exhausted means that the budget has been exceeded. Snapshots and backups that retain many old
	// values are canceled.
	Exhausted
)

const (
	unlimited = 1 << 60
	// overheadBytes, plus 1% of the total memory, is set aside for the executable's code and the
	// kernel.
	overheadBytes = 16 << 20
	minHeadroom   = 32 << 20
	minSize       = minHeadroom + 8<<20 // a smaller budget would block all writes
)

// Budget tracks a process's footprint against the amount of memory that it may use. The footprint
// is the resident memory of the tables that store the data, plus the memory that the Go runtime
// needs. Tables report their size as it changes, and a monitor goroutine (see Start) samples the
// rest.
//
// All sizes are in bytes. A Budget is safe for concurrent use. A nil *Budget is unlimited.
type Budget struct {
	process  Process
	target   atomic.Int64 // the size that the ceiling allows
	size     atomic.Int64 // target, or more while the budget is stretched
	expected atomic.Int64 // see Expect
	headroom atomic.Int64
	tables   atomic.Int64
	indexes  atomic.Int64
	sockets  func() int64

	servers  atomic.Int32                      // number of calls to Follow
	schedule atomic.Pointer[timeutil.Schedule] // nil until Follow is called

	readCeiling    func() Ceiling // nil if the ceiling is fixed
	ceilingChanged func(Ceiling)

	// mu guards the fields below it, and serializes changes to target, size and headroom.
	mu          sync.Mutex
	buffers     []*func() int64 // one for each server in the process
	ceiling     Ceiling
	resized     chan struct{} // closed and replaced when the ceiling changes
	stretchedAt time.Time
	dataLimit   int64 // see SetDataLimit

	// The monitor updates the following fields after each sample.
	nonTableBytes  atomic.Int64 // the footprint, excluding tables
	bufferCapacity atomic.Int64
	wakeAbove      atomic.Int64 // wake the monitor when tables plus indexes exceed this
	wake           chan struct{}
}

// NewBudget returns a budget for a process that has the given total amount of memory.
func NewBudget(bytes int64, process Process) *Budget {
	b := &Budget{
		process: process,
		sockets: func() int64 { return 0 },
		wake:    make(chan struct{}, 1),
	}
	b.resize(Ceiling{Bytes: bytes, Hard: bytes})
	b.bufferCapacity.Store(b.Size())
	return b
}

// Size returns the maximum footprint that the budget allows.
func (b *Budget) Size() int64 {
	if b == nil {
		return unlimited
	}
	return b.size.Load()
}

// Report returns the size that the ceiling allows, even if the budget is stretched, and Used. Both
// are zero for a nil Budget.
func (b *Budget) Report() (size, used int64) {
	if b == nil {
		return 0, 0
	}
	return b.target.Load(), b.Used()
}

// MaxData returns the largest amount of data that still leaves the process enough memory to
// operate. The rest of the process does not grow in proportion to the data, so a large machine can
// be filled almost completely.
func (b *Budget) MaxData() int64 {
	size := int64(unlimited)
	if b != nil {
		size = b.target.Load()
	}
	return size - reserveOf(size)
}

// reserveOf returns the part of a budget that data may never use: one twelfth, but at least
// minHeadroom and at most 256 MiB plus 1%.
func reserveOf(size int64) int64 { return max(minHeadroom, min(size/12, 256<<20+size/100)) }

// CapDataLimit returns the effective data limit for the given memory-limit setting, which is capped
// at MaxData. In both the argument and the result, zero means no limit.
func (b *Budget) CapDataLimit(setting int64) int64 {
	if b == nil {
		return setting
	}
	return min(cmp.Or(setting, unlimited), b.MaxData())
}

// MinData returns the lowest value to which a memory shortage may reduce the data limit. It
// prevents a slow disk or a long snapshot from evicting a cache's entire contents. The value is
// half of the memory not reserved by clients.
func (b *Budget) MinData() int64 { return max(b.Size()-b.reservedBuffers(), minSize/4) / 2 }

// SetDataLimit recomputes the headroom for a new memory-limit setting. The headroom is the part of
// the budget above the limit, but at most a quarter of the budget. A limit of zero, meaning none,
// selects that maximum.
func (b *Budget) SetDataLimit(limit int64) {
	if b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.dataLimit = limit
		b.setHeadroom()
	}
}

// setHeadroom recomputes the headroom. The caller must hold b.mu.
func (b *Budget) setHeadroom() {
	size := b.target.Load()
	b.headroom.Store(min(size-min(b.dataLimit, b.MaxData()), size/4))
}

// Headroom returns the amount of memory that the data must leave free. It is at most a quarter of
// the budget.
func (b *Budget) Headroom() int64 {
	if b == nil {
		return unlimited
	}
	return b.headroom.Load()
}

// AddTables records that the tables' resident memory has changed by n bytes.
func (b *Budget) AddTables(n int64) {
	if b != nil && b.tables.Add(n)+b.indexes.Load() > b.wakeAbove.Load() {
		timeutil.Signal(b.wake)
	}
}

// AddIndexes records that the search indexes, which live on the Go heap, have changed in size by n
// bytes.
func (b *Budget) AddIndexes(n int64) {
	if b != nil {
		b.indexes.Add(n)
		// Wake the monitor if the new total exceeds its threshold.
		b.AddTables(0)
	}
}

// TrackBuffers includes a server's client and script buffers in the footprint until stop is called.
// The reserved function returns their current size.
func (b *Budget) TrackBuffers(reserved func() int64) (stop func()) {
	if b == nil {
		return func() {}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.buffers = append(b.buffers, &reserved)
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.buffers = slices.DeleteFunc(b.buffers, func(f *func() int64) bool { return f == &reserved })
	}
}

// reservedBuffers returns the total size of the buffers registered with TrackBuffers.
func (b *Budget) reservedBuffers() (bytes int64) {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, reserved := range b.buffers {
		bytes += (*reserved)()
	}
	return bytes
}

// TrackSockets registers a function that returns the kernel's socket memory, for containers that
// are charged for it. It must be called before Start.
func (b *Budget) TrackSockets(bytes func() int64) { b.sockets = bytes }

// MinBufferCapacity returns the memory available to requests no matter how full the process is, so
// that clients can always read and delete keys.
func (b *Budget) MinBufferCapacity() int64 { return min(b.Size()/16, b.Headroom()) }

// BufferCapacity returns the total memory that clients and scripts may reserve. It is never less
// than MinBufferCapacity.
//
// Reservations up to base may push the budget to the Short level and thereby displace data. Beyond
// base, they may only borrow memory that the data is not using. Otherwise clients could cause a
// cache's entire contents to be evicted.
func (b *Budget) BufferCapacity(base int64) int64 {
	if b == nil {
		return unlimited
	}
	capacity := b.bufferCapacity.Load()
	// Beyond base, leave a quarter of the headroom free, which is the threshold for Short.
	return max(min(capacity, base), capacity-b.Headroom()/4, b.MinBufferCapacity())
}

// Used returns the current footprint. It returns zero for a nil Budget.
func (b *Budget) Used() int64 {
	if b == nil {
		return 0
	}
	return b.tables.Load() + b.nonTableBytes.Load()
}

// Available returns the number of bytes by which the footprint can grow before the level becomes
// Short. It is negative at Short and Exhausted.
func (b *Budget) Available() int64 { return b.Size() - b.Used() - b.Headroom()/4 }

// Level returns the current level.
func (b *Budget) Level() Level {
	switch free := b.Size() - b.Used(); {
	case free < 0:
		return Exhausted
	case free < b.Headroom()/4:
		return Short
	case free < b.Headroom()/2:
		return Low
	}
	return Ample
}

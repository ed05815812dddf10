package footprint

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Level says how scarce memory is.
type Level int

// Each level includes the reactions of the lower ones.
const (
	Ample     Level = iota
	Low             // less than half of the headroom is free: tables are compacted, and snapshots stop resting
	Short           // less than a quarter: writes that add data wait
	Exhausted       // nothing: snapshots and backups that keep many old values are cancelled
)

const (
	unlimited = 1 << 60
	// outsideBytes, and 1 % of the memory, are left for the program's code and the kernel.
	outsideBytes = 16 << 20
	minHeadroom  = 32 << 20
	minSize      = minHeadroom + 8<<20 // a smaller budget would stop all writes
)

// Budget is the memory that a process may use. Sizes are in bytes. It is safe for concurrent use.
type Budget struct {
	size     int64
	process  Process
	headroom atomic.Int64
	tables   atomic.Int64
	indexes  atomic.Int64
	sockets  func() int64

	mu      sync.Mutex
	buffers []*func() int64 // one for each server in the process; guarded by mu

	// The monitor sets these after each sample.
	others     atomic.Int64 // the footprint without the tables
	bufferRoom atomic.Int64
	wakeAbove  atomic.Int64 // the size of tables and indexes at which the next sample is due
	wake       chan struct{}
}

// NewBudget returns the budget of a process that has this many bytes of memory in total.
func NewBudget(bytes int64, process Process) *Budget {
	b := &Budget{
		size:    max(bytes-outsideBytes-bytes/100, minSize),
		process: process,
		sockets: func() int64 { return 0 },
		wake:    make(chan struct{}, 1),
	}
	b.bufferRoom.Store(b.size)
	b.SetDataLimit(0)
	return b
}

// Size returns the limit of the footprint.
func (b *Budget) Size() int64 {
	if b == nil {
		return unlimited
	}
	return b.size
}

// Report returns Size and Used for statistics. Both are zero for a nil Budget.
func (b *Budget) Report() (size, used int64) {
	if b == nil {
		return 0, 0
	}
	return b.size, b.Used()
}

// MaxData returns the most data that leaves the process enough memory to work. The memory that the
// rest of the process needs does not grow in proportion to the data, so a large machine can be
// filled almost completely.
func (b *Budget) MaxData() int64 {
	size := b.Size()
	return size - max(minHeadroom, min(size/12, 256<<20+size/100))
}

// CapDataLimit returns the limit that applies to the data for a value of the setting memory-limit.
// In both the argument and the result, zero means no limit.
func (b *Budget) CapDataLimit(setting int64) int64 {
	if b == nil {
		return setting
	}
	return min(cmp.Or(setting, unlimited), b.MaxData())
}

// MinData returns the data limit below which no shortage can push a node, so that a slow disk or a
// long snapshot cannot drain a cache. It is half of the memory that clients do not hold.
func (b *Budget) MinData() int64 { return max(b.Size()-b.reservedBuffers(), minSize/4) / 2 }

// SetDataLimit derives the headroom from the setting memory-limit.
func (b *Budget) SetDataLimit(limit int64) {
	if b != nil {
		b.headroom.Store(min(b.size-min(limit, b.MaxData()), b.size/4))
	}
}

// Headroom returns the memory that the data must leave free, but at most a quarter of the budget.
func (b *Budget) Headroom() int64 {
	if b == nil {
		return unlimited
	}
	return b.headroom.Load()
}

// AddTables records a change of the tables' resident pages.
func (b *Budget) AddTables(n int64) {
	if b != nil && b.tables.Add(n)+b.indexes.Load() > b.wakeAbove.Load() {
		timeutil.Signal(b.wake)
	}
}

// AddIndexes records a change of the search indexes, which are on Go's heap.
func (b *Budget) AddIndexes(n int64) {
	if b != nil {
		b.indexes.Add(n)
		b.AddTables(0)
	}
}

// TrackBuffers counts the reservations of a server's clients and scripts until stop is called.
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

// TrackSockets sets the function that returns the kernel's memory for sockets, if the container
// pays for it. Call it before Start.
func (b *Budget) TrackSockets(bytes func() int64) { b.sockets = bytes }

// MinBufferRoom returns the memory that requests get however full the process is, so that clients
// can always read and delete.
func (b *Budget) MinBufferRoom() int64 { return min(b.Size()/16, b.Headroom()) }

// BufferRoom returns how much clients and scripts may reserve in total. It is at least
// MinBufferRoom.
//
// Up to base, they may make the budget Short, and so displace data. Beyond it, they only borrow
// memory that the data does not use. Otherwise they could drain a cache.
func (b *Budget) BufferRoom(base int64) int64 {
	if b == nil {
		return unlimited
	}
	room := b.bufferRoom.Load()
	return max(min(room, base), room-b.Headroom()/4, b.MinBufferRoom())
}

// Used returns the footprint. A nil Budget measures nothing, and returns zero.
func (b *Budget) Used() int64 {
	if b == nil {
		return 0
	}
	return b.tables.Load() + b.others.Load()
}

// Room returns how much the footprint can grow before the level is Short. From then on, it is negative.
func (b *Budget) Room() int64 { return b.Size() - b.Used() - b.Headroom()/4 }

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

package footprint

import (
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
	// outsideBytes, and 1 % of the container, are left for the program's code and the kernel.
	outsideBytes = 16 << 20
	minHeadroom  = 32 << 20
	minSize      = minHeadroom + 8<<20 // a smaller budget would stop all writes
)

// Budget is the memory that a process may use. Sizes are in bytes. It is safe for concurrent use.
type Budget struct {
	size     int64 // 0: there is no container
	headroom atomic.Int64
	tables   atomic.Int64
	indexes  atomic.Int64
	buffers  atomic.Pointer[func() int64]
	sockets  func() int64

	// The monitor sets these after each sample.
	others     atomic.Int64 // the footprint without the tables
	bufferRoom atomic.Int64
	wakeAbove  atomic.Int64 // of tables and indexes
	wake       chan struct{}
}

// NewBudget returns the budget for a container of this size; 0: there is none.
func NewBudget(container int64) *Budget {
	b := &Budget{wake: make(chan struct{}, 1), sockets: func() int64 { return 0 }}
	if container > 0 {
		b.size = max(container-outsideBytes-container/100, minSize)
	}
	b.bufferRoom.Store(b.size)
	b.SetDataLimit(0)
	return b
}

// Limited reports whether there is a container.
func (b *Budget) Limited() bool { return b != nil && b.size > 0 }

// Size returns the limit of the footprint; 0: none.
func (b *Budget) Size() int64 {
	if b == nil {
		return 0
	}
	return b.size
}

// MaxData returns the most data that leaves the process enough memory to work.
func (b *Budget) MaxData() int64 {
	if !b.Limited() {
		return unlimited
	}
	return b.size - max(minHeadroom, b.size/12)
}

// SetDataLimit derives the headroom from the setting memory-limit.
func (b *Budget) SetDataLimit(limit int64) {
	if b.Limited() {
		b.headroom.Store(min(b.size-min(limit, b.MaxData()), b.size/4))
	}
}

// Headroom returns the memory that the data must leave free, but at most a quarter of the budget.
func (b *Budget) Headroom() int64 {
	if !b.Limited() {
		return unlimited
	}
	return b.headroom.Load()
}

// AddTables records a change of the tables' resident pages.
func (b *Budget) AddTables(n int64) {
	if b.Limited() && b.tables.Add(n)+b.indexes.Load() > b.wakeAbove.Load() {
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

// TrackBuffers sets the function that returns the reservations of clients and scripts.
func (b *Budget) TrackBuffers(reserved func() int64) {
	if b != nil {
		b.buffers.Store(&reserved)
	}
}

// TrackSockets sets the function that returns the kernel's memory for sockets, if the container pays for it. Call it
// before Start.
func (b *Budget) TrackSockets(bytes func() int64) { b.sockets = bytes }

// BufferRoom returns how much clients and scripts may reserve in all. It is at least 1/16 of the budget, so that
// clients can always read and delete.
//
// Up to base, they may make the budget Short, and so displace data. Beyond it, they only borrow memory that the data
// does not use. Otherwise they could drain a cache.
func (b *Budget) BufferRoom(base int64) int64 {
	if !b.Limited() {
		return unlimited
	}
	room := b.bufferRoom.Load()
	return max(min(room, base), room-b.Headroom()/4, b.size/16)
}

// Used returns the footprint, or 0 without a container.
func (b *Budget) Used() int64 {
	if !b.Limited() {
		return 0
	}
	return b.tables.Load() + b.others.Load()
}

// Room returns how much the footprint can grow before the level is Short. From then on, it is negative.
func (b *Budget) Room() int64 {
	if !b.Limited() {
		return unlimited
	}
	return b.size - b.Used() - b.Headroom()/4
}

// Level returns the current level.
func (b *Budget) Level() Level {
	if !b.Limited() {
		return Ample
	}
	switch free := b.size - b.Used(); {
	case free < 0:
		return Exhausted
	case free < b.Headroom()/4:
		return Short
	case free < b.Headroom()/2:
		return Low
	}
	return Ample
}

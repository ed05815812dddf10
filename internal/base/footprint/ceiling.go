package footprint

import "time"

// This file makes a Budget follow the memory that the system gives the process, and lets it stretch
// for data that the node already has.

// A Ceiling describes how much memory the system gives the process. Sizes are in bytes.
type Ceiling struct {
	// Bytes is the lowest of the system's limits, which determines the budget. Source names that
	// limit for the log.
	Bytes  int64
	Source string
	// Hard is the cgroup's hard limit or, if that is lower, the machine's physical memory. It is at
	// least Bytes. A process may run between the two, but it slows down or starves its neighbors.
	Hard int64
	// Dedicated is true if the cgroup has a hard limit, as a container does.
	Dedicated bool
}

const (
	// The monitor rereads the ceiling often while the footprint grows, and rarely otherwise. It
	// never wakes up for this purpose alone.
	growingRereadInterval = 100 * time.Millisecond
	steadyRereadInterval  = 2 * time.Second
	// stretchTime is how long the memory that Stretch adds may remain unused.
	stretchTime = 10 * time.Second
)

// TrackCeiling sizes the budget by the ceiling that read returns, now and periodically after Start.
// It must be called before the budget is used. The monitor calls read and changed, so they must not
// block.
func (b *Budget) TrackCeiling(read func() Ceiling, changed func(Ceiling)) {
	b.readCeiling = read
	b.ceilingChanged = changed
	b.resized = make(chan struct{})
	b.size.Store(0) // there is no data to stretch for yet
	b.resize(read())
	b.bufferCapacity.Store(b.Size())
}

// Ceiling returns the current ceiling, and a channel that is closed when it changes. The channel is
// nil if TrackCeiling has not been called.
func (b *Budget) Ceiling() (_ Ceiling, changed <-chan struct{}) {
	if b == nil {
		return Ceiling{}, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ceiling, b.resized
}

// resize derives the budget's sizes from a new ceiling. If the data no longer fits below it, the
// budget remains stretched as far as the hard limit allows.
func (b *Budget) resize(c Ceiling) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ceiling = c
	b.target.Store(usable(c.Bytes))
	b.setSize(min(b.size.Load(), b.sizeForData()))
	b.setHeadroom()
	if b.resized != nil {
		close(b.resized)
		b.resized = make(chan struct{})
	}
}

// usable returns the size of the budget below a ceiling of the given number of bytes.
func usable(bytes int64) int64 { return max(bytes-overheadBytes-bytes/100, minSize) }

// setSize sets the size to the nearest value between the target and the hard limit. The caller must
// hold b.mu.
func (b *Budget) setSize(size int64) {
	b.size.Store(max(min(size, usable(b.ceiling.Hard)), b.target.Load()))
}

// sizeForData returns the size of a budget that the current and the expected data would just fill.
func (b *Budget) sizeForData() int64 {
	// Indexes live on the Go heap, which needs another quarter for garbage.
	return b.tables.Load() + b.indexes.Load()/4*5 + b.expected.Load() + reserveOf(b.size.Load())
}

// Stretch enlarges the budget, at most up to the hard limit, so that the footprint can grow by the
// given number of bytes. It reports whether the budget has grown.
//
// It is only for data that the node accepted earlier, under a higher ceiling or with a release that
// knew only the hard limit. MaxData does not change, so the node remains full but can serve reads
// and deletions. The budget shrinks again as the data does.
func (b *Budget) Stretch(bytes int64) bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.size.Load()
	b.setSize(max(before, b.Used()+bytes+reserveOf(before)))
	b.stretchedAt = time.Now()
	return b.size.Load() > before
}

// Stretched returns the number of bytes by which the budget currently exceeds its normal size.
func (b *Budget) Stretched() int64 {
	if b == nil {
		return 0
	}
	return max(b.size.Load()-b.target.Load(), 0)
}

// Expect records a change in the amount of data that has been accepted but not stored yet. It keeps
// a stretched budget from shrinking while a replica replaces its table with a snapshot.
func (b *Budget) Expect(bytes int64) {
	if b != nil {
		b.expected.Add(bytes)
	}
}

// followCeiling rereads the ceiling if that is due, and shrinks a stretched budget to fit the data.
func (m *monitor) followCeiling(now time.Time) {
	if m.readCeiling == nil {
		return
	}
	interval := steadyRereadInterval
	if m.Used() > m.usedAtRead+m.Headroom()/64 {
		interval = growingRereadInterval
	}
	if now.Sub(m.readAt) >= interval {
		m.readAt = now
		m.usedAtRead = m.Used()
		old, _ := m.Ceiling()
		if c := m.readCeiling(); c != old {
			m.resize(c)
			m.ceilingChanged(c)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.stretchedAt) >= stretchTime {
		m.setSize(min(m.size.Load(), m.sizeForData()))
	}
}

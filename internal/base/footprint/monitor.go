package footprint

import (
	"math"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// The interval between samples depends on how close the process is to its limit.
const (
	busyInterval = 10 * time.Millisecond // while memory is short, or growing near the limit
	idleInterval = 100 * time.Millisecond
	// safeMargin is more memory than the process can allocate during one idleInterval.
	safeMargin = 1 << 30
)

// monitor periodically samples the process's memory. From each sample it updates the Budget's
// estimate of the total memory in use (the footprint), and sets Go's soft memory limit so that the
// heap fits beside the tables, which store the data outside the Go heap. It is used by a single
// goroutine.
//
// Its thresholds are fractions of the headroom, which is the part of the budget that stored data
// may not use. Memory is Short when less than a quarter of the headroom is free, and writes then
// wait. Available returns the number of bytes left before that point.
type monitor struct {
	*Budget
	cycles   uint64
	reserved int64 // size of buffers and indexes at the last garbage collection
	// collectAfter is the earliest time for the next forced garbage collection.
	collectAfter time.Time
	// collectedAt is when the monitor noticed the last garbage collection, and verifiedCycle is the
	// number of the last one that it forced only to verify the size of the live heap.
	collectedAt   time.Time
	verifiedCycle uint64
	// readAt is when the ceiling was last read, and usedAtRead was the footprint at that time.
	readAt     time.Time
	usedAtRead int64
}

// Start launches a goroutine that measures the process and adjusts Go's soft memory limit until
// stop is called.
//
// The heapLimit function returns the maximum memory that the settings allow the Go runtime to use,
// not counting search indexes.
func (b *Budget) Start(heapLimit func() int64) (stop func()) {
	quit := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		m := monitor{Budget: b}
		var last Sample
		var applied int64
		for {
			m.followCeiling(time.Now())
			tables := b.tables.Load()
			s := b.process.Measure()
			// The tables may change size during the measurement. Use the larger reading, so that
			// their memory is not mistaken for another consumer's.
			limit := m.update(s, max(tables, b.tables.Load()), heapLimit())
			// Changing the limit briefly stops the world, so ignore small changes.
			if max(limit-applied, applied-limit) > limit/32 {
				b.process.LimitHeap(limit)
				applied = limit
			}
			if m.maybeCollect(s) {
				continue
			}
			select {
			case <-quit:
				return
			case <-b.wake:
			case <-m.nextSample(s.Anonymous - last.Anonymous):
			}
			last = s
		}
	})
	return func() {
		close(quit)
		wg.Wait()
		b.process.LimitHeap(math.MaxInt64)
	}
}

// Follow makes the monitor take its routine samples on a server's schedule, so that it rests
// whenever the server does. If several servers share the Budget, the monitor never rests.
func (b *Budget) Follow(s *timeutil.Schedule) {
	if b != nil && b.servers.Add(1) == 1 {
		b.schedule.Store(s)
	}
}

// nextSample returns a channel that fires when the next sample is due, given the growth in resident
// memory since the previous one.
func (m *monitor) nextSample(growth int64) <-chan time.Time {
	schedule := m.schedule.Load()
	grows := growth > 64<<10
	short := m.Level() >= Short
	if grows || short || m.servers.Load() > 1 {
		schedule.Touch()
	}
	if short || (grows && m.Available() < safeMargin) {
		return time.After(busyInterval)
	}
	return schedule.Next(routineInterval(m.Available()))
}

// routineInterval returns the time between routine samples, during which the process cannot
// allocate the available bytes. A cluster's node never rests, so the samples are a large part of its
// idle CPU time.
func routineInterval(available int64) time.Duration {
	margins := min(max(available/safeMargin, 1), int64(timeutil.RestPeriod/idleInterval))
	return time.Duration(margins) * idleInterval
}

// update recomputes the footprint from a sample and the size of the tables when the sample was
// taken. It returns the new soft memory limit for the Go runtime.
//
// The sample's live heap size (s.Live) dates from the last garbage collection, so it misses recent
// allocations. The large consumers of heap, client buffers and search indexes, therefore report
// their sizes as reservations, and update adds their growth since that collection. For example,
// with 150 MiB of tables, a live heap of 8 MiB and 20 MiB of new buffers, the footprint is 150 +
// 1.25*8 + 20 = 180 MiB, plus the runtime's overhead. After the next collection, the buffers are
// part of s.Live and are not added again.
func (m *monitor) update(s Sample, tables, heapLimit int64) int64 {
	buffers := m.reservedBuffers()
	indexes := m.indexes.Load()
	// After a garbage collection, assume that s.Live includes all current reservations. Only growth
	// beyond them is added below.
	if s.Cycles != m.cycles {
		m.cycles = s.Cycles
		m.collectedAt = time.Now()
		m.reserved = buffers + indexes
	}
	// Allow 25% for garbage, since the collector would otherwise run continuously.
	needed := s.Overhead + s.Live + s.Live/4
	uncounted := max(s.Anonymous-tables-s.Runtime, 0) // for example, scripts' private tables
	measured := needed + uncounted + max(buffers+indexes-m.reserved, 0)
	// A reservation may not be allocated until long after it was made, so count it even if no
	// garbage collection has seen it.
	withReservations := s.Overhead + buffers + indexes
	sockets := m.sockets()
	m.nonTableBytes.Store(max(measured, withReservations) + sockets)
	// Let buffers grow into four fifths of the available memory, and sample again early if the
	// tables and indexes grow by half of the margin.
	margin := m.Headroom() / 8
	m.bufferCapacity.Store(buffers + (m.Available()+margin)/5*4)
	m.wakeAbove.Store(tables + indexes + margin/2)
	// The heap may use the rest of the budget, minus a safety margin, but is never limited to less
	// than it needs. The margin grows with the buffers, because large requests allocate and store
	// their values in steps that are too large for the collector and this monitor to react in time.
	limit := min(heapLimit+indexes, m.Size()-tables-uncounted-sockets-2*margin-buffers/2)
	return max(limit, needed)
}

// maybeCollect forces a garbage collection if the process needs the memory, and reports whether it
// did so. While writes are waiting for memory, there may be no allocations to trigger a collection,
// and a stale Sample.Live would keep the writes waiting.
func (m *monitor) maybeCollect(s Sample) bool {
	const minInterval, staleInterval = 50 * time.Millisecond, 5 * time.Second
	const quietInterval = time.Second
	start := time.Now()
	overdue := start.Sub(m.collectAfter)
	// Collect promptly if memory is short or many buffers have been released since the last
	// collection. If memory is merely tight and the live heap is large, collect only occasionally.
	released := m.reserved - m.reservedBuffers() - m.indexes.Load()
	releasedMuch := released > m.Headroom()/2
	urgent := m.Level() >= Short || releasedMuch || s.Anonymous > m.Size()
	isLarge := s.Live-m.indexes.Load() > m.Headroom()/4
	mayBeStale := isLarge && m.Available() < m.Headroom()
	// The last collection may have seen the copies of a large write, which would keep the next such
	// write from being admitted. Once the process has become quiet, measure one more time.
	needsVerifying := isLarge && s.Cycles != m.verifiedCycle && start.Sub(m.collectedAt) > quietInterval
	if overdue < 0 || !(urgent || needsVerifying || (mayBeStale && overdue > staleInterval)) {
		return false
	}
	if needsVerifying {
		m.verifiedCycle = s.Cycles + 1
	}
	m.process.Collect(true)
	// Spend at most a fifth of the time on forced collections.
	m.collectAfter = time.Now().Add(max(4*time.Since(start), minInterval))
	return true
}

package footprint

import (
	"math"
	"sync"
	"time"
)

// The pauses between two samples.
const (
	busyPause = 10 * time.Millisecond // the footprint changes, or memory is short
	idlePause = 100 * time.Millisecond
	// safeRoom is more memory than the process can allocate during an idlePause.
	safeRoom = 1 << 30
)

// monitor keeps a Budget and Go's soft memory limit up to date. It belongs to one goroutine.
type monitor struct {
	*Budget
	cycles       uint64
	reserved     int64 // buffers and indexes at the last garbage collection
	collectAfter time.Time
}

// Start measures the process and adjusts Go's soft memory limit until stop is called.
//
// heapLimit returns the most that the settings let Go's runtime use, without search indexes.
func (b *Budget) Start(heapLimit func() int64) (stop func()) {
	quit := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		m := monitor{Budget: b}
		var last Sample
		var applied int64
		for {
			tables := b.tables.Load()
			s := b.process.Measure()
			limit := m.update(s, max(tables, b.tables.Load()), heapLimit())
			// Each change stops all goroutines for a moment.
			if max(limit-applied, applied-limit) > limit/32 {
				b.process.LimitHeap(limit)
				applied = limit
			}
			if m.collect(s) {
				continue
			}
			select {
			case <-quit:
				return
			case <-b.wake:
			case <-time.After(m.pause(s.Anonymous - last.Anonymous)):
			}
			last = s
		}
	})
	return func() {
		close(quit)
		running.Wait()
		b.process.LimitHeap(math.MaxInt64)
	}
}

func (m *monitor) pause(growth int64) time.Duration {
	growsFast := growth > 64<<10 && m.Room() < safeRoom
	if growsFast || m.Level() >= Short {
		return busyPause
	}
	return idlePause
}

// update takes a sample and the size of the tables at that time. It returns Go's soft limit.
func (m *monitor) update(s Sample, tables, heapLimit int64) int64 {
	buffers := m.reservedBuffers()
	indexes := m.indexes.Load()
	if s.Cycles != m.cycles {
		m.cycles = s.Cycles
		m.reserved = buffers + indexes
	}
	// Without some room for garbage, the collector would run without a pause.
	needed := s.Overhead + s.Live + s.Live/4
	uncounted := max(s.Anonymous-tables-s.Runtime, 0) // such as the private tables of scripts
	measured := needed + uncounted + max(buffers+indexes-m.reserved, 0)
	promised := s.Overhead + buffers + indexes // a reservation may be used long after it was made
	sockets := m.sockets()
	m.others.Store(max(measured, promised) + sockets)
	margin := m.Headroom() / 8
	m.bufferRoom.Store(buffers + (m.Room()+margin)/5*4)
	m.wakeAbove.Store(tables + indexes + margin/2)
	limit := min(heapLimit+indexes, m.size-tables-uncounted-sockets-2*margin)
	return max(limit, needed)
}

// collect frees Go's garbage if the process needs the memory, and reports whether it did. While writes wait, nothing
// else may start a collection, and an outdated Sample.Live would keep them waiting.
func (m *monitor) collect(s Sample) bool {
	const minPause, lowPause = 50 * time.Millisecond, 5 * time.Second
	began := time.Now()
	overdue := began.Sub(m.collectAfter)
	released := m.reserved - m.reservedBuffers() - m.indexes.Load()
	loanEnded := released > m.Headroom()/2
	urgent := m.Level() >= Short || loanEnded || s.Anonymous > m.size
	mayBeOutdated := s.Live-m.indexes.Load() > m.Headroom()/4 && m.Room() < m.Headroom()
	if overdue < 0 || !(urgent || (mayBeOutdated && overdue > lowPause)) {
		return false
	}
	m.process.Collect(true)
	m.collectAfter = time.Now().Add(max(4*time.Since(began), minPause))
	return true
}

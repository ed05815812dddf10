package footprint

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// The headroom is the part of the budget that data may not use. A 256 MiB process has a budget of
// about 237 MiB, so a data limit of 192 MiB leaves 45 MiB of headroom. The level is Low when less
// than half of that is free (above 215 MiB), Short at less than a quarter (above 226 MiB), and
// Exhausted above the budget. The table maps the size of the data, in MiB, to the expected level.
func TestBudget_LevelFollowsTheFreeHeadroom(t *testing.T) {
	for tables, want := range map[int64]Level{200: Ample, 220: Low, 230: Short, 240: Exhausted} {
		b := NewBudget(256*mib, HostProcess{})
		b.SetDataLimit(192 * mib)
		b.AddTables(tables * mib)
		if got := b.Level(); got != want || (b.Available() < 0) != (want >= Short) {
			t.Errorf("with %d MiB of tables, Level() = %d and Available() = %d, want level %d",
				tables, got, b.Available(), want)
		}
	}
}

// The steps reserve 20 MiB of buffers, let a garbage collection find them live, and release them.
// The buffers must never be counted twice. The expected footprint, in MiB, is 150 for the tables,
// plus 1.25 times the live heap, plus any buffers that no collection has seen yet.
func TestMonitor_CountsReservationsOnceAndIgnoresGarbage(t *testing.T) {
	m := monitor{Budget: NewBudget(256*mib, HostProcess{})}
	var buffers int64
	m.TrackBuffers(func() int64 { return buffers })
	m.AddTables(150 * mib)
	for _, step := range []struct {
		cycles              uint64
		live, buffers, want int64
		// Each step holds the number of collections so far, followed by the live heap, the buffers and
		// the footprint in MiB. In the second step, for example, 180 = 150 + 1.25*8 + 20.
	}{{1, 8, 0, 160}, {1, 8, 20, 180}, {2, 28, 20, 185}, {3, 8, 0, 160}} {
		buffers = step.buffers * mib
		// update takes a memory sample, the size of the tables that store the data, and a cap on
		// the Go heap. It recomputes the footprint, which Used reports, and returns Go's new soft
		// memory limit.
		limit := m.update(Sample{Runtime: 70 * mib, Live: step.live * mib, Cycles: step.cycles}, 150*mib, unlimited)
		if m.Used() != step.want*mib || 150*mib+limit > m.Size() {
			t.Errorf("%+v: Used() = %d MiB and the heap limit is %d MiB, want the expected footprint and a "+
				"limit that fits the budget", step, m.Used()/mib, limit/mib)
		}
	}
	// A 100 MiB heap exhausts the budget. Buffers must still get their minimum, one sixteenth of
	// the budget.
	m.update(Sample{Live: 100 * mib, Cycles: 4}, 150*mib, unlimited)
	if got, want := m.BufferCapacity(32*mib), m.Size()/16; got != want {
		t.Errorf("BufferCapacity() of an exhausted budget = %d, want %d", got, want)
	}
}

// A request with a large value copies it into a table in one step, so the heap's garbage must leave
// space for the value. Such a request reserves at least three times its size.
func TestMonitor_LeavesSpaceForTheValuesOfLargeRequests(t *testing.T) {
	const value = 64 * mib
	m := monitor{Budget: NewBudget(1024*mib, HostProcess{})}
	m.SetDataLimit(768 * mib)
	m.TrackBuffers(func() int64 { return 2 * 3 * value })
	if limit := m.update(Sample{}, 0, unlimited); limit+2*value > m.Size() {
		t.Errorf("the heap limit of %d MiB leaves no space for the values of two requests", limit/mib)
	}
}

// Buffers may borrow the memory that the data is not using, but their capacity must shrink when the
// data grows. The base is the amount that they may use even at the data's expense. Borrowing beyond
// it must stop before the level becomes Short, at which writes have to wait.
func TestBufferCapacity_LendsOnlyMemoryUnusedByData(t *testing.T) {
	const base = 64 * mib
	m := monitor{Budget: NewBudget(512*mib, HostProcess{})}
	var buffers int64
	m.TrackBuffers(func() int64 { return buffers })
	// Reserve all of the buffer capacity at each step, but allocate nothing, so that no garbage
	// collection sees the buffers.
	for cycles := range uint64(20) {
		m.update(Sample{Cycles: cycles}, 0, unlimited)
		buffers = m.BufferCapacity(base)
	}
	if buffers < 300*mib || buffers > m.Size() || m.Level() >= Short {
		t.Errorf("the buffers reserved %d MiB at level %d, want most of the budget without reaching Short",
			buffers/mib, m.Level())
	}
	m.AddTables(10 * mib)
	m.update(Sample{}, 10*mib, unlimited)
	if capacity := m.BufferCapacity(base); capacity >= buffers {
		t.Errorf("after the data grew, BufferCapacity() = %d, want less than %d", capacity, buffers)
	}
}

// The ceiling and the data change at random. The budget must follow the ceiling, exceed it only for
// data that the node already had or stretched it for, and never exceed the hard limit.
func TestBudget_FollowsTheCeilingAndStretchesOnlyForExistingData(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	ceiling := Ceiling{Bytes: 512 * mib, Hard: 1024 * mib}
	m := monitor{Budget: NewBudget(unlimited, HostProcess{})}
	m.TrackCeiling(func() Ceiling { return ceiling }, func(Ceiling) {})
	now := time.Now()
	for range 2000 {
		old, changed := m.Ceiling()
		before := m.Size()
		hadFreeMemory := m.Available() >= 0
		switch random.IntN(4) {
		case 0:
			ceiling.Bytes = (128 + random.Int64N(512)) * mib
			ceiling.Hard = ceiling.Bytes + random.Int64N(2)*512*mib
		case 1:
			m.AddTables(-m.Used() / 4)
		case 2: // writes that are exempt from the data limit
			m.AddTables(max(m.Available(), 0) / 2)
		case 3:
			m.Stretch(0)
			before = m.Size()
			hadFreeMemory = true
		}
		now = now.Add(time.Hour)
		m.followCeiling(now)
		normal := NewBudget(ceiling.Bytes, HostProcess{})
		hard := usable(ceiling.Hard)
		if m.MaxData() != normal.MaxData() || m.Headroom() != normal.Headroom() {
			t.Fatalf("%+v: MaxData() = %d, Headroom() = %d, want %d and %d",
				ceiling, m.MaxData(), m.Headroom(), normal.MaxData(), normal.Headroom())
		}
		most := max(min(before, hard, m.Used()+reserveOf(before)), normal.Size())
		if m.Size() < normal.Size() || m.Size() > most {
			t.Fatalf("%+v: Size() = %d with %d bytes of data, want %d to %d", ceiling, m.Size(), m.Used(), normal.Size(), most)
		}
		if hadFreeMemory && before <= hard && old.Hard == ceiling.Hard && m.Used() < hard && m.Level() == Exhausted {
			t.Fatalf("%+v: the budget is exhausted by %d bytes that fit below the hard limit", ceiling, m.Used())
		}
		if _, current := m.Ceiling(); (current != changed) != (old != ceiling) {
			t.Fatalf("the ceiling went from %+v to %+v, but the notification says otherwise", old, ceiling)
		}
	}
}

// countingProcess is a Process whose garbage collections find nothing to free.
type countingProcess struct {
	HostProcess
	cycles uint64
}

func (p *countingProcess) Collect(bool) { p.cycles++ }

// A large live heap may consist of copies that have since become garbage, and an idle process would
// not notice that. If the heap really is that large, the monitor must not keep collecting.
func TestMonitor_VerifiesALargeLiveHeapOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		process := &countingProcess{cycles: 1}
		m := monitor{Budget: NewBudget(1024*mib, process)}
		m.SetDataLimit(768 * mib)
		for range 100 {
			s := Sample{Live: 256 * mib, Cycles: process.cycles}
			m.update(s, 0, unlimited)
			m.maybeCollect(s)
			time.Sleep(idleInterval)
		}
		if forced := process.cycles - 1; forced != 1 {
			t.Errorf("the monitor forced %d collections, want 1", forced)
		}
	})
}

func TestRoutineInterval_LeavesNoTimeToAllocateTheAvailableMemory(t *testing.T) {
	for available, want := range map[int64]time.Duration{
		-1:                 idleInterval,
		2*safeMargin - 1:   idleInterval,
		3 * safeMargin:     3 * idleInterval,
		1_000 * safeMargin: time.Second,
	} {
		if got := routineInterval(available); got != want {
			t.Errorf("with %d bytes available, the interval is %v, want %v", available, got, want)
		}
	}
}

package raftgroup

import (
	"math"
	"sync/atomic"
)

// Instant is a reading of a node's monotonic and wall clocks, in milliseconds. Both are needed to
// prove that an event was recent, because the monotonic clock stops while the machine is suspended
// and the wall clock can jump backward.
//
// Leader leases rely on this. If a machine is suspended for a minute, its monotonic clock alone
// would show a 200 ms lease as still valid, although another leader may have been elected. The wall
// clock reveals the missing minute.
type Instant struct{ Monotonic, Wall int64 }

// SharedInstant holds the time of an event. One goroutine writes it, and any goroutine may read it.
// The zero value means that the event has never happened.
//
// A concurrent reader may see the monotonic time of one event and the wall time of the next. This
// is harmless, because each reading is valid on its own.
type SharedInstant struct{ monotonic, wall atomic.Int64 }

// Advance sets s to the given time, unless s is already later.
func (s *SharedInstant) Advance(to Instant) {
	if to.Monotonic >= s.monotonic.Load() {
		s.wall.Store(to.Wall)
		s.monotonic.Store(to.Monotonic)
	}
}

func (s *SharedInstant) clear() { s.monotonic.Store(0) }

// Monotonic returns the monotonic time of the event, or 0 if it has never happened.
func (s *SharedInstant) Monotonic() int64 { return s.monotonic.Load() }

// AgeMs returns the time elapsed between the event and now, according to whichever clock has moved
// further. A wall clock jump in either direction counts as elapsed time. AgeMs returns
// math.MaxUint64 if the event has never happened.
func (s *SharedInstant) AgeMs(now Instant) uint64 {
	monotonic := s.monotonic.Load()
	if monotonic == 0 {
		return math.MaxUint64
	}
	byWall := now.Wall - s.wall.Load()
	return uint64(max(now.Monotonic-monotonic, byWall, -byWall))
}

package raftgroup

import (
	"math"
	"sync/atomic"
)

// Instant is a reading of both clocks of a node, in ms. Neither clock alone can prove that an event was recent: the
// monotonic clock stops while the machine is suspended, and the wall clock can be set back.
type Instant struct{ Monotonic, Wall int64 }

// SharedInstant is the time of an event. One goroutine sets it, and any goroutine may read it. The zero value
// means that the event has never happened.
//
// A concurrent reader may combine the clock readings of two consecutive events. That is harmless, because each
// reading is valid on its own.
type SharedInstant struct{ monotonic, wall atomic.Int64 }

// Advance sets the time, unless it is already later.
func (s *SharedInstant) Advance(to Instant) {
	if to.Monotonic >= s.monotonic.Load() {
		s.wall.Store(to.Wall)
		s.monotonic.Store(to.Monotonic)
	}
}

func (s *SharedInstant) clear() { s.monotonic.Store(0) }

// Monotonic returns the time of the event on the monotonic clock, or 0.
func (s *SharedInstant) Monotonic() int64 { return s.monotonic.Load() }

// AgeMs returns how long before now the event happened, according to the clock that has moved further. A step of
// the wall clock in either direction counts as elapsed time. The result is math.MaxUint64 if there was no event.
func (s *SharedInstant) AgeMs(now Instant) uint64 {
	monotonic := s.monotonic.Load()
	if monotonic == 0 {
		return math.MaxUint64
	}
	byWall := now.Wall - s.wall.Load()
	return uint64(max(now.Monotonic-monotonic, byWall, -byWall))
}

package retry

import (
	"encoding/binary"
	"math/bits"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Session gives sequence numbers to the writes of one connection, so that a repeated write takes effect
// only once, over any connection. The server remembers the results of the writes above the acknowledged
// mark. Each write contains the mark.
//
// Invariants:
//
//   - Each sequence number is used for one write, and for all its attempts.
//   - acked never passes a write that is not released. A write is released when no attempt will need its
//     result again.
//   - next - acked ≤ Window, the number of results that a server remembers of one session. A session
//     becomes full if one write is blocked while thousands after it are done. New writes then use a new
//     session.
type Session struct {
	ID        wire.SessionID
	CreatedAt time.Time

	next  uint64 // the last number used
	acked uint64
	done  [Window / 64]uint64 // bit n mod Window: number n > acked is released
}

// Window is the number of results that a server remembers of one session.
const Window = 4096

// Ages are the time limits for sessions and for the knowledge of a server's clock.
type Ages struct {
	Use     time.Duration // how long after its creation a session accepts new writes
	Repeat  time.Duration // how long after its creation writes of a session are repeated
	Relearn time.Duration // minimum age of the known server time before NeedsResync may return true
}

// DefaultAges returns limits well below the server's limit of 10 minutes, because the two clocks may
// differ.
func DefaultAges() Ages {
	return Ages{Use: 150 * time.Second, Repeat: 5 * time.Minute, Relearn: time.Minute}
}

// Begin makes s a new session, created now by the server's clock.
func (s *Session) Begin(c Clock, now time.Time, random uint64) {
	*s = Session{CreatedAt: now}
	ms := c.Read(now)
	if ms == 0 {
		ms = uint64(now.UnixMilli())
	}
	binary.BigEndian.PutUint64(s.ID[:], ms)
	binary.LittleEndian.PutUint64(s.ID[8:], random)
}

// Full reports whether the session has no unused numbers.
func (s *Session) Full() bool { return s.Outstanding() >= Window }

// Number returns a new sequence number and the acknowledged mark. The session must not be full.
func (s *Session) Number() (sequence, acked uint64) {
	s.next++
	return s.next, s.acked
}

// Acked returns the acknowledged mark: every write up to it is released.
func (s *Session) Acked() uint64 { return s.acked }

// Outstanding returns how many numbers above the mark are used.
func (s *Session) Outstanding() uint64 { return s.next - s.acked }

// Release records that the result of a write is no longer needed. Call it once for each number.
func (s *Session) Release(sequence uint64) {
	if sequence != s.acked+1 {
		s.done[sequence/64%uint64(len(s.done))] |= 1 << (sequence % 64)
		return
	}
	s.acked++
	for {
		at := s.acked + 1
		word := &s.done[at/64%uint64(len(s.done))]
		run := uint64(bits.TrailingZeros64(^(*word >> (at % 64)))) // number of released writes from here on
		if run == 0 {
			return
		}
		*word &^= (1<<run - 1) << (at % 64)
		s.acked += run
	}
}

// Joins reports whether the session accepts new writes.
func (s *Session) Joins(a Ages, now time.Time) bool { return now.Sub(s.CreatedAt) <= a.Use }

// repeats reports whether writes of the session may still be repeated.
func (s *Session) repeats(a Ages, now time.Time) bool { return now.Sub(s.CreatedAt) < a.Repeat }

// Clock is the server's time, as received in its hello.
type Clock struct {
	Ms uint64    // unix ms; 0: unknown
	At time.Time // when the hello arrived
}

// Read returns the server's current time in unix ms, assuming that both clocks run at the same speed. It
// returns 0 if the server's time is unknown.
func (c Clock) Read(now time.Time) uint64 {
	if c.Ms == 0 {
		return 0
	}
	return c.Ms + uint64(now.Sub(c.At)/time.Millisecond)
}

// NeedsResync reports whether the client should reconnect, to get the server's time again, after the server has
// refused a session as too old. For the client the session was young, so the server's clock differs from
// the expected time; for example, one of the machines was suspended. NeedsResync returns false if the time was
// received only recently: otherwise a clock that a new hello cannot correct would cause reconnections
// without end.
func (c Clock) NeedsResync(s *Session, a Ages, now time.Time) bool {
	// By the wall clock, which continues while a machine is suspended.
	return s.Joins(a, now) && now.Round(0).Sub(c.At.Round(0)) > a.Relearn
}

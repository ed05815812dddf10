package retry

import (
	"encoding/binary"
	"math/bits"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Session assigns sequence numbers to the writes of one connection, so that a retried write takes
// effect only once, even if the retry uses a different connection.
//
// The server stores the result of each write until the client acknowledges it. To do so, the client
// includes the acknowledged watermark in every write. The watermark is the highest sequence number
// up to which all writes have been released, and a write is released once no attempt can need its
// result again.
//
// Invariants:
//
//   - Each sequence number identifies one write and is reused for all attempts of that write.
//   - acked never advances past a write that has not been released.
//   - last - acked ≤ Window. A session therefore fills up if one write is blocked while thousands
//     of later writes complete. New writes must then use a new session.
type Session struct {
	ID        wire.SessionID
	CreatedAt time.Time

	last  uint64 // the most recently assigned sequence number
	acked uint64
	// done is a ring of bits for writes that were released out of order. For n > acked, bit n mod
	// Window is set if write n has been released.
	done [Window / 64]uint64
}

// Window is the number of results that a server stores for each session.
const Window = 4096

// Ages holds the time limits that apply to sessions and to the client's estimate of the server's
// clock.
type Ages struct {
	Use    time.Duration // how long after its creation a session accepts new writes
	Retry  time.Duration // how long after its creation a session's writes may be retried
	Resync time.Duration // minimum age of the clock reading for NeedsResync to return true
}

// DefaultAges returns the default limits. They are well below the server's limit of 10 minutes to
// allow for clock skew between the client and the server.
func DefaultAges() Ages {
	return Ages{Use: 150 * time.Second, Retry: 5 * time.Minute, Resync: time.Minute}
}

// Begin resets s to a new session. The session ID consists of the current time according to the
// server's clock c (or the local time, if c is unknown) followed by the random number.
func (s *Session) Begin(c Clock, now time.Time, random uint64) {
	*s = Session{CreatedAt: now}
	ms := c.Read(now)
	if ms == 0 {
		ms = uint64(now.UnixMilli())
	}
	binary.BigEndian.PutUint64(s.ID[:], ms)
	binary.LittleEndian.PutUint64(s.ID[8:], random)
}

// Full reports whether the session's window is exhausted, so that it cannot assign another sequence
// number.
func (s *Session) Full() bool { return s.Outstanding() >= Window }

// Number assigns the next sequence number and returns it with the acknowledged watermark. The
// session must not be full.
func (s *Session) Number() (sequence, acked uint64) {
	s.last++
	return s.last, s.acked
}

// Acked returns the acknowledged watermark. All writes up to and including it have been released.
func (s *Session) Acked() uint64 { return s.acked }

// Outstanding returns the number of sequence numbers assigned above the watermark.
func (s *Session) Outstanding() uint64 { return s.last - s.acked }

// Release records that the result of a write is no longer needed, and advances the watermark as far
// as possible. It must be called exactly once for each sequence number.
func (s *Session) Release(sequence uint64) {
	if sequence != s.acked+1 {
		// An earlier write is still outstanding, so the watermark cannot move. Record the release
		// for later.
		s.done[sequence/64%uint64(len(s.done))] |= 1 << (sequence % 64)
		return
	}
	// Advance past this write and past any following writes that were released earlier, clearing
	// their bits one word at a time.
	s.acked++
	for {
		seq := s.acked + 1
		word := &s.done[seq/64%uint64(len(s.done))]
		run := uint64(bits.TrailingZeros64(^(*word >> (seq % 64)))) // consecutive released writes
		if run == 0 {
			return
		}
		*word &^= (1<<run - 1) << (seq % 64)
		s.acked += run
	}
}

// AcceptsWrites reports whether the session is young enough for new writes.
func (s *Session) AcceptsWrites(a Ages, now time.Time) bool { return now.Sub(s.CreatedAt) <= a.Use }

// allowsRetry reports whether the session is young enough for its writes to be retried.
func (s *Session) allowsRetry(a Ages, now time.Time) bool { return now.Sub(s.CreatedAt) < a.Retry }

// Clock is a reading of the server's clock, taken from the server's hello message.
type Clock struct {
	Ms uint64    // Unix time in milliseconds, or 0 if unknown
	At time.Time // local time at which the hello arrived
}

// Read estimates the server's current Unix time in milliseconds, assuming that both clocks run at
// the same rate. It returns 0 if the server's time is unknown.
func (c Clock) Read(now time.Time) uint64 {
	if c.Ms == 0 {
		return 0
	}
	return c.Ms + uint64(now.Sub(c.At)/time.Millisecond)
}

// NeedsResync is called after the server has rejected session s as too old. It reports whether the
// client should reconnect in order to read the server's clock again.
//
// If the client still considers the session young, its estimate of the server's clock must be
// wrong, for example because one of the machines was suspended. NeedsResync nevertheless returns
// false if the reading is recent. Otherwise, a clock error that a new hello cannot correct would
// make the client reconnect forever.
func (c Clock) NeedsResync(s *Session, a Ages, now time.Time) bool {
	return s.AcceptsWrites(a, now) && c.IsOld(a, now)
}

// IsOld reports whether the reading is old enough that a new one could be different.
func (c Clock) IsOld(a Ages, now time.Time) bool {
	// Round(0) forces a comparison of wall clock times. Unlike the monotonic clock, the wall clock
	// keeps running while a machine is suspended.
	return now.Round(0).Sub(c.At.Round(0)) > a.Resync
}

package retry

import (
	"encoding/binary"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// A Session numbers a client's writes so that the server can recognize a retry. The client releases
// a number once it no longer needs that write's result. The watermark (Acked) is the highest number
// up to which all writes have been released, and tells the server which results it may discard. For
// example, after writes 1, 2 and 4 are released, the watermark is 2, and releasing 3 moves it to 4.
//
// The test assigns and releases sequence numbers in random order, and checks that the watermark
// always stays just below the oldest outstanding write. A session is full when Window numbers have
// been assigned above the watermark.
func TestSession_WatermarkStopsAtTheOldestOutstandingWrite(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s := &Session{}
		last := uint64(0)
		var outstanding []uint64
		oldest := func() uint64 {
			low := last + 1
			for _, n := range outstanding {
				low = min(low, n)
			}
			return low
		}
		for range rapid.IntRange(1, 300).Draw(t, "steps") {
			// Start some writes. Each must receive the next sequence number and the current
			// watermark.
			for range rapid.IntRange(0, 200).Draw(t, "begin") {
				if s.Full() {
					if s.Outstanding() != Window {
						t.Fatalf("Full() = true with %d outstanding writes, want %d", s.Outstanding(), Window)
					}
					break
				}
				n, acked := s.Number()
				if n != last+1 || acked != oldest()-1 {
					t.Fatalf("Number() = %d, %d, want %d, %d (outstanding: %v)",
						n, acked, last+1, oldest()-1, outstanding)
				}
				last = n
				outstanding = append(outstanding, n)
			}
			// Release some writes. Favor the oldest one, so that the watermark keeps advancing.
			for range rapid.IntRange(0, 220).Draw(t, "end") {
				if len(outstanding) == 0 {
					break
				}
				i := rapid.IntRange(0, len(outstanding)-1).Draw(t, "which")
				if rapid.IntRange(0, 3).Draw(t, "oldest") > 0 {
					i = 0
				}
				n := outstanding[i]
				outstanding = append(outstanding[:i], outstanding[i+1:]...)
				s.Release(n)
				if s.Acked() != oldest()-1 {
					t.Fatalf("Acked() = %d, want %d (outstanding: %v)", s.Acked(), oldest()-1, outstanding)
				}
			}
		}
	})
}

// A session ID consists of the server's estimated time (big-endian) and a random number
// (little-endian). Here, the server reported 77,000 ms in its hello, and 1,500 ms have passed
// since.
func TestSession_IDUsesTheServersClock(t *testing.T) {
	helloAt := time.Unix(5000, 0)
	now := helloAt.Add(1500 * time.Millisecond)
	for _, c := range []struct {
		clock Clock
		ms    uint64
	}{
		{Clock{Ms: 77_000, At: helloAt}, 78_500},
		{Clock{At: helloAt}, uint64(now.UnixMilli())}, // falls back to the local clock
	} {
		var s Session
		s.Begin(c.clock, now, 0x0102030405060708)
		// ID[8] and ID[15] are the lowest and highest bytes of the random number.
		if ms := binary.BigEndian.Uint64(s.ID[:]); ms != c.ms || s.ID[8] != 8 || s.ID[15] != 1 || !s.CreatedAt.Equal(now) {
			t.Errorf("Begin(%+v) created ID %x at %v, want an ID with timestamp %d ms",
				c.clock, s.ID, s.CreatedAt, c.ms)
		}
	}
	if (Clock{At: helloAt}).Read(now) != 0 {
		t.Error("Read() is nonzero for an unknown server time, want 0")
	}
}

// A session stops accepting new writes at the age Ages.Use, and stops allowing retries at
// Ages.Retry. Both must happen long before the server discards it after 10 minutes, because the two
// clocks may differ.
func TestSession_ExpiresWellBeforeTheServersLimit(t *testing.T) {
	ages := DefaultAges()
	created := time.Unix(5000, 0)
	s := &Session{CreatedAt: created}
	const serverLimit = 10 * time.Minute
	if ages.Use > ages.Retry/2 || ages.Retry > serverLimit/2 {
		t.Errorf("DefaultAges() = %+v, which leaves too little margin for clock skew", ages)
	}
	// Each age maps to {accepts new writes, allows retries}. The ages probe both sides of each
	// limit, one nanosecond apart.
	for age, want := range map[time.Duration][2]bool{
		0: {true, true}, ages.Use: {true, true}, ages.Use + 1: {false, true}, ages.Retry - 1: {false,
			true}, ages.Retry: {false, false},
	} {
		if got := [2]bool{s.AcceptsWrites(ages, created.Add(age)), s.allowsRetry(ages, created.Add(age))}; got != want {
			t.Errorf("at age %v: [AcceptsWrites allowsRetry] = %v, want %v", age, got, want)
		}
	}
}

// When the server rejects a session as too old, NeedsResync decides whether the client should
// reconnect to read the server's clock again. That helps only if the client considers the session
// young, so that its estimate of the clock must be wrong, and if the last reading is older than
// Ages.Resync.
func TestSession_NeedsResyncOnlyWithAYoungSessionAndAnOldClockReading(t *testing.T) {
	ages := DefaultAges()
	created := time.Unix(5000, 0)
	s := &Session{CreatedAt: created}
	for _, c := range []struct {
		name           string
		session, clock time.Duration // age of each
		want           bool
	}{
		{"recent clock reading", time.Second, ages.Resync, false},
		{"old clock reading", time.Second, ages.Resync + 1, true},
		{"old clock reading and old session", ages.Use + 1, time.Hour, false},
	} {
		now := created.Add(c.session)
		if got := (Clock{At: now.Add(-c.clock)}).NeedsResync(s, ages, now); got != c.want {
			t.Errorf("%s: NeedsResync() = %v, want %v", c.name, got, c.want)
		}
	}
}

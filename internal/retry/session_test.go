package retry

import (
	"encoding/binary"
	"testing"
	"time"
)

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

// Package monoclock provides a node's clock, in Unix milliseconds. The clock is used to timestamp
// log entries and to compute and check key expiration times. It follows the wall clock but smooths
// over small backward corrections.
//
//	c := &monoclock.Clock{Wall: time.Now, Start: time.Now()}
//	c.Reached(lastTimestamp) // after replaying the log
//	timestamp := c.Now()
//
// The clocks of healthy nodes differ by milliseconds, and are corrected by a few seconds at most.
// For differences within [Tolerance], the clock never goes backward and never reports a time
// earlier than a timestamp in the log. If the wall clock is behind, this clock runs at half speed
// until the wall clock catches up. Stopping the clock instead would prevent keys from expiring
// during that period. Letting it go backward would contradict the timestamps in the log, and could
// cause a new key to be expired as soon as it is written.
//
// A difference larger than Tolerance means that one of the clocks is wrong. In that case this clock
// immediately follows the wall clock, even backward, and ignores timestamps that are too far ahead.
// The next log entry then corrects the log time (see statemachine.LogTime.SetTimestamp).
//
// To implement half speed, the clock reports (m + c) / 2, where m is the monotonic time since
// startup and c is a stored value. While c is unchanged, the result advances at half the rate of m.
// Each call to [Clock.Now] raises c as needed to keep the result from falling behind the wall
// clock.
//
// Callers must pass every timestamp that they apply or replay to [Clock.Reached] before they next
// call Now.
package monoclock

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Tolerance is the largest difference, in milliseconds, at which two clocks are both considered
// correct.
const Tolerance = 10_000

// Clock is a node's clock. Its exported fields must be set before use. Its methods are safe for
// concurrent use.
type Clock struct {
	Wall    func() time.Time
	Elapsed func() time.Duration // monotonic time since Start; derived from Wall if nil
	Start   time.Time
	// c is the stored term in the formula (m + c) / 2; see the package comment.
	c      atomic.Int64
	offset atomic.Int64 // wall minus monotonic time at the last call to Jumped, or 0

	mu       sync.Mutex
	segments []segment // guarded by mu; see observe
}

// segment is a period during which the wall clock kept a steady offset from the monotonic clock.
// Each jump of the wall clock starts a new segment.
type segment struct {
	offset   int64 // wall time minus monotonic time
	lastSeen int64 // monotonic time of the latest observation
}

// maxSegments limits the number of forward jumps that a Clock tracks.
const maxSegments = 64

// Now returns the current time in Unix milliseconds.
func (l *Clock) Now() int64 {
	wall, mono := l.read()
	return l.raise(wall, wall, mono)
}

// Reached ensures that Now does not return a time before timestamp. It has no effect if timestamp
// is more than Tolerance ahead of the wall clock.
func (l *Clock) Reached(timestamp int64) {
	if wall, mono := l.read(); timestamp-wall <= Tolerance {
		l.raise(timestamp, wall, mono)
	}
}

// Jumped returns the number of milliseconds by which the wall clock has jumped since the previous
// call, or 0 if the jump is within Tolerance. Resuming a suspended machine also appears as a jump.
func (l *Clock) Jumped() int64 {
	wall, mono := l.read()
	l.observe(wall, mono)
	prevOffset := l.offset.Swap(wall - mono)
	if jump := wall - mono - prevOffset; prevOffset != 0 && (jump > Tolerance || jump < -Tolerance) {
		return jump
	}
	return 0
}

// Ago returns a time, in Unix milliseconds, that is at least age in the past according to both the
// wall clock and the monotonic clock. Use it as the cutoff when deleting data by age.
//
// After the wall clock jumps in either direction, there is no way to know whether the old or the
// new reading is correct. Ago uses whichever reading deletes less, until age has elapsed since the
// jump. It only knows about offsets that were in effect during a call to Ago or Jumped.
func (l *Clock) Ago(age time.Duration) int64 {
	wall, mono := l.read()
	l.observe(wall, mono)
	cutoff := mono - age.Milliseconds()
	l.mu.Lock()
	defer l.mu.Unlock()
	// Find the lowest offset seen since the cutoff, which yields the earliest time and so deletes
	// the least.
	i := slices.IndexFunc(l.segments, func(s segment) bool { return s.lastSeen >= cutoff })
	if i < 0 { // another goroutine recorded an earlier reading
		i = len(l.segments) - 1
	}
	return cutoff + l.segments[i].offset
}

// Resume records the last timestamp from before the process restarted, for use by Ago. A node
// cannot distinguish a long downtime from a clock that is wrong at startup, so the time since
// timestamp is treated as a jump.
func (l *Clock) Resume(timestamp int64) {
	_, mono := l.read()
	l.observe(timestamp, mono)
}

// observe records a reading of both clocks. A new reading replaces all earlier segments with a
// similar or higher offset, so the segments remain sorted by both time and offset. The first
// segment after any given moment therefore has the lowest offset seen since that moment.
func (l *Clock) observe(wall, mono int64) {
	now := segment{offset: wall - mono, lastSeen: mono}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segments = slices.DeleteFunc(l.segments, func(s segment) bool { return s.offset >= now.offset-Tolerance })
	if len(l.segments) == maxSegments {
		l.segments = slices.Delete(l.segments, 0, 1)
	}
	l.segments = append(l.segments, now)
}

// read returns the wall time in Unix milliseconds and the monotonic time in milliseconds since
// Start.
func (l *Clock) read() (wall, mono int64) {
	t := l.Wall()
	if l.Elapsed != nil {
		return t.UnixMilli(), l.Elapsed().Milliseconds()
	}
	return t.UnixMilli(), t.Sub(l.Start).Milliseconds()
}

// raise returns the clock's value at monotonic time mono, first adjusting c if necessary so that
// the value is at least ms and no more than Tolerance ahead of the wall clock.
//
// For example, at wall time 10,000 and monotonic time 0, c becomes 20,000. If the wall clock is
// then set back by 4 s, c stays unchanged. Two seconds later the clock reads (2,000 + 20,000) / 2 =
// 11,000 while the wall clock reads 8,000, and after eight seconds both read 14,000.
func (l *Clock) raise(ms, wall, mono int64) int64 {
	// want is the value of c for which (mono + c) / 2 equals ms. Storing it moves the clock
	// backward only if the clock was more than Tolerance ahead.
	want := 2*ms - mono
	for {
		c := l.c.Load()
		if now := (mono + c) / 2; c >= want && now-wall <= Tolerance {
			return now
		}
		if l.c.CompareAndSwap(c, want) {
			return ms
		}
	}
}

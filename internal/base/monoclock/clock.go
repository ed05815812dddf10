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

	// adopted is the majority's time minus the monotonic time, or 0 while the wall clock is trusted.
	adopted atomic.Int64
	// accepted is the wall time minus the monotonic time as last passed to Accept, or 0.
	accepted atomic.Int64
	reached  atomic.Int64 // the latest plausible timestamp that was passed to Reached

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
	wall, mono := l.readTrusted()
	return l.raise(wall, wall, mono)
}

// Time returns the wall time, or its substitute while the wall clock is wrong or has just jumped.
// Unlike Now, it is not smoothed, and has a resolution finer than a millisecond.
func (l *Clock) Time() time.Time {
	t := l.Wall()
	elapsed := l.elapsed(t)
	if base := l.substitute(t.UnixMilli(), elapsed.Milliseconds()); base != 0 {
		return time.UnixMilli(base).Add(elapsed)
	}
	return t
}

// Reached ensures that Now does not return a time before timestamp. It has no effect if timestamp
// is more than Tolerance ahead of the wall clock.
func (l *Clock) Reached(timestamp int64) {
	wall, mono := l.readTrusted()
	if timestamp-wall > Tolerance {
		return
	}
	if latest := l.reached.Load(); timestamp > latest || latest-wall > Tolerance {
		l.reached.Store(timestamp)
	}
	l.raise(timestamp, wall, mono)
}

// Jumped returns the number of milliseconds by which the wall clock has jumped since the previous
// call, or 0 if the jump is within Tolerance. Resuming a suspended machine also appears as a jump.
func (l *Clock) Jumped() int64 {
	wall, mono := l.Raw()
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
	wall, mono := l.readTrusted()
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
	_, mono := l.Raw()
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

// Raw returns the wall time in Unix milliseconds, even if it is wrong, and the monotonic time in
// milliseconds since Start.
func (l *Clock) Raw() (wall, mono int64) {
	t := l.Wall()
	return t.UnixMilli(), l.elapsed(t).Milliseconds()
}

// readTrusted is like Raw, but replaces a wall clock that is wrong or has just jumped.
func (l *Clock) readTrusted() (wall, mono int64) {
	wall, mono = l.Raw()
	if base := l.substitute(wall, mono); base != 0 {
		wall = mono + base
	}
	return wall, mono
}

// substitute returns the value to add to the monotonic time in place of the given wall time, or 0 if
// the wall time can be used.
func (l *Clock) substitute(wall, mono int64) (base int64) {
	if adopted := l.adopted.Load(); adopted != 0 {
		return adopted
	}
	if accepted := l.accepted.Load(); abs(wall-mono-accepted) > MaxOffset {
		return accepted
	}
	return 0
}

// elapsed returns the monotonic time since Start. t must be a current result of Wall.
func (l *Clock) elapsed(t time.Time) time.Duration {
	if l.Elapsed != nil {
		return l.Elapsed()
	}
	return t.Sub(l.Start)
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

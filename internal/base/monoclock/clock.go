// Package monoclock provides the clock of a node, in unix ms. Log entries get their timestamp from it, and the
// expiry of keys is calculated and checked with it. It follows the wall clock, but hides small corrections.
//
//	c := &monoclock.Clock{Wall: time.Now, Start: time.Now()}
//	c.Reached(lastTimestamp) // after replaying the log
//	timestamp := c.Now()
//
// The clocks of healthy nodes differ by milliseconds, and are corrected by seconds at most. Within
// [Tolerance], the clock never goes back and is never earlier than a timestamp in the log. If the wall clock is
// behind, this clock continues at half speed until the wall clock has caught up. The alternatives are worse.
// If it stood still, no key would expire for that time. If it went back, it would contradict the timestamps in
// the log, and a new key could be expired from the start.
//
// A larger difference means that one of the clocks is wrong. Then this clock follows the wall clock immediately,
// also backwards, and ignores timestamps that are too far ahead. The log time is corrected by the next entry
// (statemachine.LogTime.SetTimestamp).
//
// Let m be the time since the start by the monotonic clock. Half speed is the line (m + c) / 2. Each call
// of Now raises c, if necessary, so that the line is not below the wall clock.
//
// Call Reached with each timestamp that is applied or replayed, before the next call of Now.
package monoclock

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Tolerance is the largest difference, in ms, between two clocks that both count as right.
const Tolerance = 10_000

// Clock is the clock of one node. Set its fields before use. Its methods are safe for concurrent use.
type Clock struct {
	Wall    func() time.Time
	Elapsed func() time.Duration // monotonic time since Start; nil: calculated from Wall
	Start   time.Time
	c       atomic.Int64
	offset  atomic.Int64 // wall clock minus monotonic clock at the last call of Jumped; 0: never called

	mu       sync.Mutex
	settings []setting // guarded by mu; see observe
}

// setting is a position of the wall clock against the monotonic one. Each jump starts another setting.
type setting struct {
	offset   int64 // wall clock minus monotonic clock
	lastSeen int64 // on the monotonic clock
}

// maxSettings limits the jumps ahead that a Clock remembers.
const maxSettings = 64

// Now returns the time in unix ms.
func (l *Clock) Now() int64 {
	wall, mono := l.read()
	return l.raise(wall, wall, mono)
}

// Reached ensures that Now never returns a time before timestamp, unless timestamp is ahead of the wall clock by more
// than the tolerance.
func (l *Clock) Reached(timestamp int64) {
	if wall, mono := l.read(); timestamp-wall <= Tolerance {
		l.raise(timestamp, wall, mono)
	}
}

// Jumped returns by how many ms the wall clock was set since the last call, or 0 if that is within the
// tolerance. A machine that was suspended also has its wall clock set.
func (l *Clock) Jumped() int64 {
	wall, mono := l.read()
	l.observe(wall, mono)
	before := l.offset.Swap(wall - mono)
	if by := wall - mono - before; before != 0 && (by > Tolerance || by < -Tolerance) {
		return by
	}
	return 0
}

// Ago returns a time, in unix ms, that is at least age ago by the wall clock and by the monotonic clock. Use it to
// delete by age. If the wall clock was set in either direction, it is unknown which reading is right. So Ago uses the
// one that deletes less, until age has passed. It only notices settings during which it or Jumped was called.
func (l *Clock) Ago(age time.Duration) int64 {
	wall, mono := l.read()
	l.observe(wall, mono)
	then := mono - age.Milliseconds()
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.settings, func(s setting) bool { return s.lastSeen >= then })
	if i < 0 { // another goroutine has observed an earlier moment
		i = len(l.settings) - 1
	}
	return then + l.settings[i].offset
}

// Resume tells Ago the last timestamp of the process before. The node cannot tell a long downtime from a clock
// that is wrong at the start, so the time since then counts as a jump.
func (l *Clock) Resume(timestamp int64) {
	_, mono := l.read()
	l.observe(timestamp, mono)
}

// observe records a reading of both clocks. The offsets of the settings ascend with their times, because a lower
// offset replaces all higher ones before it. So the first setting since a moment has the lowest offset since then.
func (l *Clock) observe(wall, mono int64) {
	now := setting{offset: wall - mono, lastSeen: mono}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settings = slices.DeleteFunc(l.settings, func(s setting) bool { return s.offset >= now.offset-Tolerance })
	if len(l.settings) == maxSettings {
		l.settings = slices.Delete(l.settings, 0, 1)
	}
	l.settings = append(l.settings, now)
}

func (l *Clock) read() (wall, mono int64) {
	t := l.Wall()
	if l.Elapsed != nil {
		return t.UnixMilli(), l.Elapsed().Milliseconds()
	}
	return t.UnixMilli(), t.Sub(l.Start).Milliseconds()
}

// raise returns the time at mono. It is at least ms, and ahead of the wall clock by the tolerance at most.
func (l *Clock) raise(ms, wall, mono int64) int64 {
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

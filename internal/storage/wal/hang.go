package wal

import (
	"sync"
	"time"
)

// BlockedFor returns how long the write or fsync in progress has been running, or zero if there is
// none. Callers use it to detect a disk that has hung, so BlockedFor itself never waits for the
// disk.
//
// Under sync policy Never, writes are acknowledged without waiting for an fsync. A slow fsync is
// therefore counted only while appends are waiting for a new segment file.
func (l *Log) BlockedFor() time.Duration {
	l.mu.Lock()
	needsSegment := l.wantBytes > 0
	l.mu.Unlock()
	if l.o.Policy == Never && !needsSegment {
		return l.writeWatch.elapsed()
	}
	return max(l.writeWatch.elapsed(), l.syncWatch.elapsed())
}

// A stopwatch measures the duration of an operation that is still in progress. It is safe for
// concurrent use.
type stopwatch struct {
	mu      sync.Mutex
	started time.Time // guarded by mu; zero while stopped
}

func (s *stopwatch) start() { s.set(time.Now()) }
func (s *stopwatch) stop()  { s.set(time.Time{}) }

func (s *stopwatch) set(started time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = started
}

// elapsed returns the time since start was called, or zero if the stopwatch is stopped.
func (s *stopwatch) elapsed() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.started.IsZero() {
		return 0
	}
	return time.Since(s.started)
}

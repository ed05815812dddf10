package wal

import (
	"sync"
	"time"
)

// BlockedFor returns how long the running write or fsync has taken so far; 0: there is none. With the policy
// Never, an fsync counts only if appends wait for the next segment. It does not wait for the disk.
func (l *Log) BlockedFor() time.Duration {
	l.mu.Lock()
	needsSegment := l.wantBytes > 0
	l.mu.Unlock()
	if l.o.Policy == Never && !needsSegment {
		return l.writeWatch.elapsed()
	}
	return max(l.writeWatch.elapsed(), l.syncWatch.elapsed())
}

// stopwatch measures an operation that is in progress. It is safe for concurrent use.
type stopwatch struct {
	mu      sync.Mutex
	started time.Time // guarded by mu; zero: stopped
}

func (s *stopwatch) start() { s.set(time.Now()) }
func (s *stopwatch) stop()  { s.set(time.Time{}) }

func (s *stopwatch) set(started time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = started
}

func (s *stopwatch) elapsed() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.started.IsZero() {
		return 0
	}
	return time.Since(s.started)
}

package timeutil

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// RestPeriod is the shortest period of periodic work while a Schedule is resting.
	RestPeriod = time.Second
	// restAfter is how long a Schedule stays awake after a call to Touch. It is several times
	// RestPeriod, so that a check that runs once per second can keep the Schedule awake.
	restAfter = 3 * RestPeriod
)

// A Schedule times the periodic work of a server. An idle server spends nearly all of its CPU time
// on waking up, so the Schedule reduces the number of wake-ups in two ways:
//
//   - It aligns all periods to one clock, so that the goroutines wake up together.
//   - If AllowRest has been called, the Schedule rests once nobody has called Touch for a few
//     seconds. Shorter periods then grow to RestPeriod. Touch restores them immediately, even for
//     goroutines that are already waiting, so resting never delays the reaction to new work.
//
// A Schedule is safe for concurrent use. A nil *Schedule neither aligns periods nor rests.
type Schedule struct {
	elapsed func() time.Duration
	touched atomic.Bool // whether Touch has been called since the last call to Next

	mu        sync.Mutex                 // guards the fields below
	onWake    func(rested time.Duration) // nil unless resting is allowed
	activeAt  time.Duration              // when Next last found touched set
	resting   bool
	restingAt time.Duration // when the current rest began
	delayed   []delayedTimer
}

// delayedTimer is a timer that was set for RestPeriod instead of its own period.
type delayedTimer struct {
	*time.Timer
	period time.Duration
	due    time.Duration // on the Schedule's clock
}

// NewSchedule returns a Schedule that aligns periods to the monotonic clock elapsed.
func NewSchedule(elapsed func() time.Duration) *Schedule { return &Schedule{elapsed: elapsed} }

// AllowRest lets the Schedule rest from now on. When a rest ends, onWake is called with its
// duration before any call to Touch returns. onWake must not use the Schedule.
func (s *Schedule) AllowRest(onWake func(rested time.Duration)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onWake = onWake
	s.activeAt = s.elapsed()
}

// Next returns a channel that fires at the next multiple of period, or in one millisecond if that
// is later. While the Schedule is resting, the period is at least RestPeriod.
func (s *Schedule) Next(period time.Duration) <-chan time.Time {
	if s == nil {
		return time.After(period)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.elapsed()
	if s.touched.Swap(false) {
		s.activeAt = now
	}
	if !s.resting && s.onWake != nil && now-s.activeAt >= restAfter {
		s.resting = true
		s.restingAt = now
	}
	if !s.resting || period >= RestPeriod {
		return time.After(untilMultiple(now, period))
	}
	for len(s.delayed) > 0 && s.delayed[0].due+RestPeriod <= now { // forget timers that fired long ago
		s.delayed = s.delayed[1:]
	}
	wait := untilMultiple(now, RestPeriod)
	timer := time.NewTimer(wait)
	s.delayed = append(s.delayed, delayedTimer{timer, period, now + wait})
	return timer.C
}

func untilMultiple(now, period time.Duration) time.Duration {
	return max(period-now%period, time.Millisecond)
}

// Touch reports that the server has work, or is about to have some. It usually costs one atomic
// load.
func (s *Schedule) Touch() {
	if s != nil && !s.touched.Load() {
		s.wake()
	}
}

func (s *Schedule) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.resting {
		now := s.elapsed()
		s.onWake(now - s.restingAt)
		for _, t := range s.delayed {
			if t.due > now {
				t.Reset(untilMultiple(now, t.period))
			}
		}
		s.delayed = nil
		s.resting = false
	}
	s.touched.Store(true)
}

// Resting reports whether the Schedule is resting.
func (s *Schedule) Resting() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resting
}

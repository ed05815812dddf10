package timeutil

import "time"

// A Throttle limits how often something happens, such as a log message about a lasting problem. The
// zero value is ready to use. It is not safe for concurrent use.
type Throttle struct{ last time.Time }

// Allow reports whether at least interval has passed since it last returned true. The first call
// always returns true.
func (t *Throttle) Allow(interval time.Duration) bool {
	now := time.Now()
	if !t.last.IsZero() && now.Sub(t.last) < interval {
		return false
	}
	t.last = now
	return true
}

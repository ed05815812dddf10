package transport

import (
	"maps"
	"sync"
	"time"
)

const (
	logInterval = 10 * time.Second
	maxLogKinds = 256
)

// logLimiter rate-limits log messages, so that a client that can reach the peer port cannot flood
// the log. It allows one message of each kind per logInterval, for at most maxLogKinds kinds at a
// time.
type logLimiter struct {
	now func() time.Time

	mu   sync.Mutex
	last map[string]time.Time // guarded by mu
}

// allow reports whether a message of the given kind may be logged now.
func (q *logLimiter) allow(kind string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := q.now()
	if last, ok := q.last[kind]; ok && now.Sub(last) < logInterval {
		return false
	}
	if q.last == nil {
		q.last = map[string]time.Time{}
	}
	if len(q.last) >= maxLogKinds {
		maps.DeleteFunc(q.last, func(_ string, last time.Time) bool { return now.Sub(last) >= logInterval })
	}
	if len(q.last) >= maxLogKinds {
		return false
	}
	q.last[kind] = now
	return true
}

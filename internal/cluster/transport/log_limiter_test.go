package transport

import (
	"fmt"
	"testing"
	"time"
)

func TestLog_RepeatedMessagesAreRateLimited(t *testing.T) {
	now := time.Unix(0, 0)
	q := logLimiter{now: func() time.Time { return now }}
	if !q.allow("a") || q.allow("a") || !q.allow("b") {
		t.Error("allow() must return true for the first message of each kind, and false for an immediate repeat")
	}
	now = now.Add(logInterval)
	if !q.allow("a") {
		t.Error("allow() after logInterval = false, want true")
	}
	// Flood the limiter with distinct kinds. Neither its output nor its memory may grow past
	// maxLogKinds.
	lines := 0
	for i := range 10 * maxLogKinds {
		if q.allow(fmt.Sprint("kind ", i)) {
			lines++
		}
	}
	if lines > maxLogKinds || len(q.last) > maxLogKinds {
		t.Errorf("allowed %d messages and tracked %d kinds, want at most %d of each",
			lines, len(q.last), maxLogKinds)
	}
	now = now.Add(logInterval)
	// The tracked kinds have expired, which frees space for a new one.
	if !q.allow("yet another kind") {
		t.Error("allow() for a new kind after the old kinds expired = false, want true")
	}
}

package transport

import (
	"fmt"
	"testing"
	"time"
)

func TestLog_IsNotFilledByWhatComesAgainAndAgain(t *testing.T) {
	now := time.Unix(0, 0)
	q := logLimiter{now: func() time.Time { return now }}
	if !q.allow("a") || q.allow("a") || !q.allow("b") {
		t.Error("one line of each kind is allowed, and no second one at once")
	}
	now = now.Add(logInterval)
	if !q.allow("a") {
		t.Error("after a while it is allowed again")
	}
	lines := 0
	for i := range 10 * maxLogKinds {
		if q.allow(fmt.Sprint("kind ", i)) {
			lines++
		}
	}
	if lines > maxLogKinds || len(q.last) > maxLogKinds {
		t.Errorf("%d lines of as many kinds, %d remembered", lines, len(q.last))
	}
	now = now.Add(logInterval)
	if !q.allow("yet another kind") {
		t.Error("the memory of old kinds keeps new ones out")
	}
}

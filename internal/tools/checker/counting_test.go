//go:build integration || long

package checker

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// scriptedStore is a fake lincheck.Store that replies with a fixed sequence of outcomes.
type scriptedStore []lincheck.Outcome

func (o *scriptedStore) Do(context.Context, lincheck.Op) lincheck.Reply {
	next := (*o)[0]
	*o = (*o)[1:]
	return lincheck.Reply{Outcome: next}
}

// Operations succeed at 1 s and 8 s. The failed and unknown operations in between must not end the
// gap.
func TestLongestSilence_IsMeasuredBetweenSuccesses(t *testing.T) {
	now := time.Duration(0)
	c := newCountingStore(&scriptedStore{lincheck.OK, lincheck.Failed, lincheck.Unknown, lincheck.OK},
		func() time.Duration { return now })
	for _, at := range []time.Duration{1, 3, 5, 8} {
		now = at * time.Second
		c.Do(t.Context(), lincheck.Op{})
	}
	// At 10 s, the current gap is only 2 s long. tick reports that gap, whereas longestGap reports
	// the earlier one.
	now = 10 * time.Second
	if got := c.longestGap(now); got != 7*time.Second {
		t.Errorf("longestGap() = %v, want the 7 s between the first and the fourth reply", got)
	}
	if got, want := c.tick(), (Tick{Elapsed: now, Counts: Counts{OK: 2, Failed: 1, Unknown: 1}, Silent: 2 * time.Second}); got != want {
		t.Errorf("tick() = %+v, want %+v", got, want)
	}
}

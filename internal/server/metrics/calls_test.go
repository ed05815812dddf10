package metrics

import (
	"slices"
	"testing"
	"time"
)

// Bounds are inclusive: a latency equal to a bound falls into that bucket, and one nanosecond more
// falls into the next.
func TestLatencyBuckets_MatchTheirBounds(t *testing.T) {
	bounds := LatencyBounds()
	if len(bounds) != latencyBuckets-1 {
		t.Fatalf("LatencyBounds() returned %d bounds, want one fewer than the %d buckets",
			len(bounds), latencyBuckets)
	}
	for i, bound := range bounds {
		// Convert seconds to nanoseconds, rounding to the nearest.
		d := time.Duration(bound*1e9 + .5)
		if got := latencyBucket(d); got != i {
			t.Errorf("latencyBucket(%v) = %d, want %d", d, got, i)
		}
		if got := latencyBucket(d + 1); got != i+1 {
			t.Errorf("latencyBucket(%v) = %d, want %d", d+1, got, i+1)
		}
	}
	if got := latencyBucket(-1); got != 0 {
		t.Errorf("latencyBucket(-1) = %d, want 0", got)
	}
}

func TestCalls_CountsCallsErrorsAndTime(t *testing.T) {
	var c Calls
	if _, called := c.Stats(); called {
		t.Error("Stats() on a zero Calls reports called = true, want false")
	}
	c.Observe(3*time.Microsecond, true)
	c.Observe(-time.Second, false) // the clock went backward
	c.Add(5, time.Second)
	st, called := c.Stats()
	buckets := make([]uint64, latencyBuckets)
	// The negative latency falls into bucket 0 and adds nothing to the total. The 3 µs call falls
	// into bucket 1, which ends at 4 µs.
	buckets[0] = 1
	buckets[1] = 1
	buckets[latencyBucket(time.Second)] = 5
	if !called || st.Calls != 7 || st.Errors != 1 || !slices.Equal(st.Latency.Counts, buckets) ||
		st.Latency.SumSeconds != (5*time.Second+3*time.Microsecond).Seconds() {
		t.Errorf("Stats() = %+v, %v, want 7 calls, 1 error, buckets %v and a total of 5.000003 s",
			st, called, buckets)
	}
	c.Reset()
	if st, called := c.Stats(); called {
		t.Errorf("after Reset, Stats() = %+v, true, want called = false", st)
	}
	c.Fail(1) // a request that was rejected before execution
	if st, called := c.Stats(); !called || st.Calls != 0 || st.Errors != 1 {
		t.Errorf("after Fail(1), Stats() = %+v, %v, want 0 calls, 1 error and called = true", st, called)
	}
	if n := testing.AllocsPerRun(100, func() { c.Observe(1, true); c.Add(2, 3) }); n != 0 {
		t.Errorf("Observe and Add allocate %v times, want 0", n)
	}
}

func TestCloseReason_EveryReasonAndProtocolHasAName(t *testing.T) {
	seen := map[string]bool{}
	for r := ClosedByPeer; r < CloseReasons; r++ {
		if r.String() == "" || seen[r.String()] {
			t.Errorf("CloseReason(%d).String() = %q, want a unique, non-empty name", uint8(r), r.String())
		}
		seen[r.String()] = true
	}
	// A connection is native if its first byte has the high bit set.
	for first, want := range map[byte]string{'*': "resp", 0x7f: "resp", 0x80: "native", 0xff: "native"} {
		if got := ProtocolOf(first).String(); got != want {
			t.Errorf("ProtocolOf(%#x) = %s, want %s", first, got, want)
		}
	}
}

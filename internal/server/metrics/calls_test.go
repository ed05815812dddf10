package metrics

import (
	"slices"
	"testing"
	"time"
)

func TestLatencyBuckets_MatchTheirBounds(t *testing.T) {
	bounds := LatencyBounds()
	if len(bounds) != latencyBuckets-1 {
		t.Fatalf("%d bounds for %d buckets", len(bounds), latencyBuckets)
	}
	for i, bound := range bounds {
		d := time.Duration(bound*1e9 + .5)
		if got := latencyBucket(d); got != i {
			t.Errorf("%v is in bucket %d, want %d", d, got, i)
		}
		if got := latencyBucket(d + 1); got != i+1 {
			t.Errorf("%v is in bucket %d, want %d", d+1, got, i+1)
		}
	}
	if got := latencyBucket(-1); got != 0 {
		t.Errorf("a clock that went back: bucket %d", got)
	}
}

func TestCalls_CountsCallsErrorsAndTime(t *testing.T) {
	var c Calls
	if _, called := c.Stats(); called {
		t.Error("calls before the first")
	}
	c.Observe(3*time.Microsecond, true)
	c.Observe(-time.Second, false) // the clock went backward
	c.Add(5, time.Second)
	f, called := c.Stats()
	buckets := make([]uint64, latencyBuckets)
	buckets[0] = 1
	buckets[1] = 1
	buckets[latencyBucket(time.Second)] = 5
	if !called || f.Calls != 7 || f.Errors != 1 || !slices.Equal(f.Latency.Counts, buckets) ||
		f.Latency.SumSeconds != (5*time.Second+3*time.Microsecond).Seconds() {
		t.Errorf("got %+v (%v)", f, called)
	}
	c.Reset()
	if f, called := c.Stats(); called {
		t.Errorf("after a reset: %+v", f)
	}
	c.Fail(1) // a request that was rejected before execution
	if f, called := c.Stats(); !called || f.Calls != 0 || f.Errors != 1 {
		t.Errorf("an error without a call: %+v (%v)", f, called)
	}
	if n := testing.AllocsPerRun(100, func() { c.Observe(1, true); c.Add(2, 3) }); n != 0 {
		t.Errorf("counting allocates %v times", n)
	}
}

func TestCloseReason_EveryReasonAndProtocolHasAName(t *testing.T) {
	seen := map[string]bool{}
	for r := ClosedByPeer; r < CloseReasons; r++ {
		if r.String() == "" || seen[r.String()] {
			t.Errorf("reason %d is called %q", uint8(r), r.String())
		}
		seen[r.String()] = true
	}
	for first, want := range map[byte]string{'*': "resp", 0x7f: "resp", 0x80: "native", 0xff: "native"} {
		if got := ProtocolOf(first).String(); got != want {
			t.Errorf("first byte %#x: %s, want %s", first, got, want)
		}
	}
}

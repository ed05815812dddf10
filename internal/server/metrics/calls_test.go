package metrics

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/types"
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

func TestCounters_AddUpAllLoops(t *testing.T) {
	var all Counters
	all.Init(types.Table(), time.Now())
	if got := all.Stats().Commands; got != nil {
		t.Errorf("before any call, Stats().Commands = %+v, want none", got)
	}
	c, other := &all.Loop(0).Commands[1], &all.Loop(3).Commands[1]
	c.Observe(3*time.Microsecond, true)
	other.Observe(-time.Second, false) // the clock went backward
	other.Add(5, time.Second)
	for _, loop := range []*LoopCounters{all.Loop(0), all.Loop(3)} {
		loop.Hits.Add(1)
		loop.BytesIn.Add(10)
		loop.InFlight.Add(2)
		loop.Commands[1].RecordError([]byte("-ERR no\r\n"))
	}
	new(Usage).Count(c, 1, 0, time.Second)
	new(Usage).Count(other, 3, 0, 5*time.Second)
	buckets := make([]uint64, latencyBuckets)
	// The negative latency falls into bucket 0 and adds nothing to the total. The 3 µs call falls
	// into bucket 1, which ends at 4 µs.
	buckets[0] = 1
	buckets[1] = 1
	buckets[latencyBucket(time.Second)] = 5
	total := all.Stats()
	if st := total.Commands[0]; st.Calls != 7 || st.Errors != 1 || !slices.Equal(st.Latency.Counts, buckets) ||
		math.Abs(st.Latency.SumSeconds-5.000003) > 1e-9 {
		t.Errorf("Stats() = %+v, want 7 calls, 1 error, buckets %v and a total of 5.000003 s", st, buckets)
	}
	if total.Hits != 2 || total.ReceivedBytes != 20 || all.InFlight() != 4 || all.ErrorTexts()[0].Count != 2 {
		t.Errorf("Stats() = %+v, InFlight() = %d, ErrorTexts() = %+v; want the sums of both loops",
			total, all.InFlight(), all.ErrorTexts())
	}
	if got := all.TakeUsage()[0]; got.Calls != 4 || got.Latency != 4 || got.MaxLatency != 5 {
		t.Errorf("TakeUsage() = %+v, want 4 calls of 4 s on average and 5 s at most", got)
	}
	all.Reset()
	if got := all.Stats(); got.Commands != nil || got.Hits != 0 {
		t.Errorf("after Reset, Stats() = %+v, want no commands and no hits", got)
	}
	c.Fail(1) // a request that was rejected before execution
	if st := all.Stats().Commands[0]; st.Calls != 0 || st.Errors != 1 {
		t.Errorf("after Fail(1), Stats() = %+v, want 0 calls and 1 error", st)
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

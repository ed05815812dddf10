package backoff

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// At each step, the test copies the Pause and passes the smallest and the largest random value to
// NextJittered, which must return half of the delay and the full delay respectively.
func TestPauses_DoubleUpToTheMaximumWithJitter(t *testing.T) {
	b := Bounds{5 * time.Millisecond, 2 * time.Second}
	var p Pause
	for want := b.First; ; want *= 2 {
		want = min(want, b.Last)
		low, high := p, p
		if d := low.NextJittered(b, 0); d != want/2 {
			t.Fatalf("delay with minimum jitter = %v, want %v", d, want/2)
		}
		if d := high.NextJittered(b, 1<<64-1); d != want {
			t.Fatalf("delay with maximum jitter = %v, want %v", d, want)
		}
		if p = low; want == b.Last {
			break
		}
	}
	if p.Reset(); p.NextJittered(b, 1<<64-1) != b.First {
		t.Error("after Reset, the delay is not the initial delay")
	}
}

func TestPause_KeepsGrowingWhenItsBoundsChange(t *testing.T) {
	var p Pause
	// Twenty doublings take the delay from 1 ms to its maximum of one minute.
	for range 20 {
		p.NextJittered((Bounds{time.Millisecond, time.Minute}), 0)
	}
	// Lowering the maximum to one second must not shorten the delay already reached. The largest
	// random value, 1<<64-1, selects the full delay.
	if d, want := p.NextJittered(Bounds{time.Millisecond, time.Second},
		1<<64-1), (Bounds{time.Millisecond, time.Minute}).Last; d != want {
		t.Errorf("delay after the bounds changed = %v, want %v", d, want)
	}
}

func TestPause_JitterIsSpreadOverTheUpperHalf(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		d := time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "d"))
		random := rapid.Uint64().Draw(t, "random")
		if got := Jitter(d, random); got < d/2 || got > d {
			t.Errorf("Jitter(%v, %d) = %v, want between %v and %v", d, random, got, d/2, d)
		}
	})
	// 1<<63 is the middle of the random range, so the result is halfway between 1s and 2s.
	if Jitter(2*time.Second, 1<<63) != 1500*time.Millisecond {
		t.Errorf("Jitter(2s, 1<<63) = %v, want 1.5s", Jitter(2*time.Second, 1<<63))
	}
}

func TestBounds_AfterCountsFromTheFirstFailure(t *testing.T) {
	// The delay starts at 3 ns and doubles with each further failure, up to 20 ns.
	for failures, want := range map[int]time.Duration{1: 3, 2: 6, 3: 12, 4: 20, 1 << 30: 20} {
		if got := (Bounds{3, 20}).After(failures); got != want {
			t.Errorf("After(%d) = %d, want %d", failures, got, want)
		}
	}
}

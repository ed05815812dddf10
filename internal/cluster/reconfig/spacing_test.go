package reconfig

import (
	"math/rand/v2"
	"testing"
	"time"
)

// startTimes polls s at random intervals for one minute, starting as many operations as it allows,
// and returns their start times.
func startTimes(s spacing, rng *rand.Rand) (at []time.Time) {
	start := time.Unix(1_000_000, 0)
	for now := start; now.Sub(start) < time.Minute; now = now.Add(time.Duration(rng.Int64N(int64(Every)))) {
		for s.take(now) {
			at = append(at, now)
		}
	}
	return at
}

func TestSpacing_LimitsTheRateInEveryWindow(t *testing.T) {
	for _, partitions := range []int{1, 16, 64, 1024, 16384} {
		for _, s := range []spacing{newSpacing(movesSpread, partitions, maxMoveInterval), newSpacing(transfersSpread, partitions, maxTransferInterval)} {
			at := startTimes(s, rand.New(rand.NewPCG(1, uint64(partitions))))
			for _, window := range []time.Duration{Every, time.Second, 10 * time.Second} {
				// take may make up for one polling interval, so extend the window by Every.
				limit := int((window+Every)/s.interval) + 1
				// Slide the window over the start times. at[i:end] are the operations in the window
				// that begins at at[i].
				end := 0
				for i := range at {
					for end < len(at) && at[end].Sub(at[i]) <= window {
						end++
					}
					if n := end - i; n > limit {
						t.Fatalf("%d partitions, interval %v: %d operations started within %v, want at most %d",
							partitions, s.interval, n, window, limit)
					}
				}
			}
		}
	}
}

func TestSpacing_InfrequentPollingDoesNotLowerTheRate(t *testing.T) {
	for _, partitions := range []int{16, 64, 1024, 16384} {
		s := newSpacing(movesSpread, partitions, maxMoveInterval)
		n := len(startTimes(s, rand.New(rand.NewPCG(2, uint64(partitions)))))
		// With many partitions, the interval is much shorter than the time between polls. Bursts
		// must make up for that and achieve at least 90% of the nominal rate.
		if want := int(time.Minute / s.interval); n < want*9/10 {
			t.Errorf("%d partitions, interval %v: %d operations started in a minute, want about %d",
				partitions, s.interval, n, want)
		}
	}
}

func TestSpacing_PauseIsNotFollowedByABurst(t *testing.T) {
	// The interval is 8 s / 64 = 125 ms. That is longer than the 100 ms (Every) for which take may
	// compensate, so even an idle hour allows only one operation.
	s := newSpacing(transfersSpread, 64, maxTransferInterval)
	now := time.Unix(1_000_000, 0)
	s.take(now)
	now = now.Add(time.Hour)
	n := 0
	for s.take(now) {
		n++
	}
	if n != 1 {
		t.Errorf("%d operations started at the same time after a pause, want 1", n)
	}
}

package crosspartition

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// A border is a slot at which a partition might be split. These tests check the estimates of how
// many requests would cross a border, that is, use slots on both sides of it.

func spanOf(slots ...uint16) (s Span) {
	for _, slot := range slots {
		s.Add(slot)
	}
	return s
}

// count returns the numbers of all requests and of crossing requests from w.Within.
func count(w Window, first, at, last uint16) (all, crossing int64) {
	allLoad, _, across := w.Within(first, at, last)
	return allLoad.Requests, across.Requests
}

// With fewer than exactSamples requests, nothing is skipped, so Within must agree with a
// brute-force count for any range and border.
func TestBorders_CountFewRequestsExactlyAtAnyBorder(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		keys := rapid.SliceOfN(rapid.Uint16Range(0, ring.Slots-1), 0, 4)
		// Draw a slot range [first, last] and a border inside it, all aligned to buckets. Each
		// request is a list of up to four slots.
		border := rapid.Uint16Range(1, buckets-1).Draw(t, "border")
		at := bucketSlots * border
		first := bucketSlots * rapid.Uint16Range(0, border-1).Draw(t, "first")
		last := bucketSlots*(buckets-rapid.Uint16Range(0, buckets-1-border).Draw(t, "behind")) - 1
		b := NewBorders(Period)
		var s keysample.Countdown
		var all, upper, crossing int64
		for _, slots := range rapid.SliceOfN(keys, 0, 50).Draw(t, "requests") {
			if s.Due() {
				b.Record(0, &s, spanOf(slots...), Load{1, time.Second})
			}
			if slices.ContainsFunc(slots, func(slot uint16) bool { return slot < first || slot > last }) {
				continue
			}
			below := false
			above := false
			for _, slot := range slots {
				below = below || slot < at
				above = above || slot >= at
			}
			switch {
			case below && above:
				crossing++
			case above:
				upper++
			}
			if len(slots) > 0 {
				all++
			}
		}
		load := func(n int64) Load { return Load{n, time.Duration(n) * time.Second} }
		var got [3]Load
		got[0], got[1], got[2] = b.Window(0, 1).Within(first, at, last)
		if want := [3]Load{load(all), load(upper), load(crossing)}; got != want {
			t.Fatalf("Within() = %v, want %v (all, upper, across)", got, want)
		}
	})
}

// Every fourth request crosses the border. A sampler with a fixed stride would see all of those
// requests or none of them.
func TestBorders_EstimatePeriodicWorkloadFromFewSamples(t *testing.T) {
	const requests = 1_000_000
	b := NewBorders(Period)
	samples := 0
	var s keysample.Countdown
	for i := range requests {
		if !s.Due() {
			continue
		}
		samples++
		// The border is at slot 8192, so only the first case crosses it.
		switch i % 4 {
		case 0:
			b.Record(0, &s, spanOf(100, 9000), Load{Requests: 1})
		case 1:
			b.Record(0, &s, spanOf(100, 5000), Load{Requests: 1})
		default:
			b.Record(0, &s, spanOf(100), Load{Requests: 1})
		}
	}
	all, crossing := count(b.Window(0, 1), 0, 8192, ring.Slots-1)
	// Requests skipped after the last sample are not counted, and there are fewer than 2*meanSkip
	// of them.
	if all < requests-2*meanSkip || all > requests || crossing < all*23/100 || crossing > all*27/100 {
		t.Errorf("estimated %d requests with %d crossing, want about 1000000 with 23 to 27 percent crossing",
			all, crossing)
	}
	if samples > requests/50 {
		t.Errorf("took %d samples, want at most %d", samples, requests/50)
	}
}

// A request is recorded in the first 10-second period. It must leave the one-period window at 20
// seconds, and the one-minute window at 70 seconds.
func TestBorders_ForgetRequestsThatAreOlderThanTheWindow(t *testing.T) {
	b := NewBorders(Period)
	requests := func(now time.Duration, periods int) int64 {
		all, _ := count(b.Window(now, periods), 0, 16, 31)
		return all
	}
	b.Record(9*time.Second, new(keysample.Countdown), spanOf(1), Load{Requests: 1})
	for _, tc := range []struct {
		now            time.Duration
		recent, minute int64
	}{{19 * time.Second, 1, 1}, {20 * time.Second, 0, 1}, {69 * time.Second, 0, 1}, {70 * time.Second, 0, 0}} {
		recent := requests(tc.now, 1)
		minute := requests(tc.now, Minute)
		if recent != tc.recent || minute != tc.minute {
			t.Errorf("at %v: got %d recent requests and %d in the last minute, want %d and %d",
				tc.now, recent, minute, tc.recent, tc.minute)
		}
	}
	b.Record(70*time.Second, new(keysample.Countdown), spanOf(1), Load{Requests: 5}) // overwrites the first period in the ring buffer
	if got := requests(70*time.Second, Minute); got != 5 {
		t.Errorf("got %d requests in the last minute, want 5", got)
	}
}

func TestBorders_RequestsFromBeforeASplitDoNotCrossWithinItsHalves(t *testing.T) {
	const half = ring.Slots / 2
	b := NewBorders(Period)
	// One request uses both halves of the slots, and another uses only the lower half. After a
	// split, the first belongs to neither half.
	b.Record(0, new(keysample.Countdown), spanOf(100, ring.Slots-100), Load{Requests: 1})
	b.Record(0, new(keysample.Countdown), spanOf(100), Load{Requests: 1})
	w := b.Window(0, Minute)
	if all, crossing := count(w, 0, half, ring.Slots-1); all != 2 || crossing != 1 {
		t.Errorf("before the split, %d of %d requests cross, want 1 of 2", crossing, all)
	}
	if all, crossing := count(w, 0, half/2, half-1); all != 1 || crossing != 0 {
		t.Errorf("in the lower half, %d of %d requests cross, want 0 of 1", crossing, all)
	}
	if all, crossing := count(w, half, half+half/2, ring.Slots-1); all != 0 || crossing != 0 {
		t.Errorf("in the upper half, %d of %d requests cross, want 0 of 0", crossing, all)
	}
}

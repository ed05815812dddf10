package crossing

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

func spanOf(slots ...uint16) (s Span) {
	for _, slot := range slots {
		s.Add(slot)
	}
	return s
}

func TestBorders_CountFewRequestsExactlyAtAnyBorder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		keys := rapid.SliceOfN(rapid.Uint16Range(0, ring.Slots-1), 0, 4)
		at := bucketSlots * rapid.Uint16Range(1, buckets-1).Draw(t, "border")
		b := NewBorders(Period)
		var s Sampler
		var all, upper, crossing int64
		for _, slots := range rapid.SliceOfN(keys, 0, 50).Draw(t, "requests") {
			if s.Due() {
				b.Note(0, &s, spanOf(slots...), 1)
			}
			below, above := false, false
			for _, slot := range slots {
				below, above = below || slot < at, above || slot >= at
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
		w := b.Window(0, 1)
		got := [3]int64{w.Requests(0, ring.Slots-1), w.Requests(at, ring.Slots-1), w.Crossing(at)}
		if want := [3]int64{all, upper, crossing}; got != want {
			t.Fatalf("all, upper and crossing requests: %v, want %v", got, want)
		}
	})
}

func TestBorders_EstimateManyRequestsFromFewWhateverTheirRhythm(t *testing.T) {
	const requests = 1_000_000
	b, samples := NewBorders(Period), 0
	var s Sampler
	for i := range requests {
		if !s.Due() {
			continue
		}
		samples++
		if i%4 == 0 {
			b.Note(0, &s, spanOf(100, 9000), 1)
		} else {
			b.Note(0, &s, spanOf(100), 1)
		}
	}
	w := b.Window(0, 1)
	all, crossing := w.Requests(0, ring.Slots-1), w.Crossing(8192)
	if all < requests-2*meanSkip || all > requests || crossing < all*23/100 || crossing > all*27/100 {
		t.Errorf("%d requests, %d of them cross", all, crossing)
	}
	if samples > requests/50 {
		t.Errorf("%d samples", samples)
	}
}

func TestBorders_ForgetRequestsThatAreOlderThanTheWindow(t *testing.T) {
	b := NewBorders(Period)
	b.Note(9*time.Second, new(Sampler), spanOf(1), 1)
	for _, tc := range []struct {
		now           time.Duration
		recent, whole int64
	}{{19 * time.Second, 1, 1}, {20 * time.Second, 0, 1}, {69 * time.Second, 0, 1}, {70 * time.Second, 0, 0}} {
		recent, whole := b.Window(tc.now, 1).Requests(0, 15), b.Window(tc.now, Minute).Requests(0, 15)
		if recent != tc.recent || whole != tc.whole {
			t.Errorf("at %v: %d recent requests, %d in the minute", tc.now, recent, whole)
		}
	}
	b.Note(70*time.Second, new(Sampler), spanOf(1), 5) // it takes the place of the first period
	if got := b.Window(70*time.Second, Minute).Requests(0, 15); got != 5 {
		t.Errorf("%d requests, want 5", got)
	}
}

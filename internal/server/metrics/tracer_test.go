package metrics

import (
	"testing"
)

// The test submits 100 calls in groups of 1 and 3. Sampling counts calls rather than groups, so a
// ratio of 10 must produce 10 spans.
func TestTracer_SamplesAtTheConfiguredRatio(t *testing.T) {
	// Sample one call in 10. ShouldTrace takes the client's trace context (nil here), the number of
	// calls that were executed together, and their duration.
	tr := Tracer{every: 10}
	traced := 0
	for range 25 {
		for _, calls := range []uint64{1, 3} {
			if tr.ShouldTrace(nil, calls, 0) {
				traced++
			}
		}
	}
	// A command that takes longer than SlowAfter is traced regardless of the ratio.
	if traced != 10 || !tr.ShouldTrace(nil, 1, 2*SlowAfter) {
		t.Errorf("traced %d of 100 fast commands, want 10, and want every slow command traced", traced)
	}
	// A nil Tracer means that tracing is disabled, even for slow commands.
	if off := (*Tracer)(nil); off.ShouldTrace(nil, 1, 2*SlowAfter) {
		t.Error("ShouldTrace() on a nil Tracer = true, want false")
	}
}

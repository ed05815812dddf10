package metrics

import (
	"strings"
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

// sampledContext is a valid W3C traceparent value: the version, trace ID, parent span ID and flags.
// Flag 01 means that the trace is sampled.
const sampledContext = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

// The invalid trace contexts are, in order: empty, truncated, version 00 with an extra field, a
// non-hexadecimal digit, the reserved version ff, a zero parent ID and a zero trace ID.
func TestParseParent_RejectsInvalidTraceContexts(t *testing.T) {
	for _, text := range []string{
		"", "00", sampledContext + "-", strings.ToUpper(sampledContext[:3]) + "x" + sampledContext[4:],
		"ff" + sampledContext[2:], strings.Replace(sampledContext, "00f067aa0ba902b7", "0000000000000000", 1),
		"00-00000000000000000000000000000000-00f067aa0ba902b7-01",
	} {
		if p, err := ParseParent(text); err == nil {
			t.Errorf("ParseParent(%q) = %+v, want an error", text, p)
		}
	}
	// Unlike version 00, later versions may have extra fields.
	if p, err := ParseParent("01" + sampledContext[2:] + "-later"); err != nil || !p.Sampled {
		t.Errorf("ParseParent with version 01 and an extra field = %+v, %v, want a sampled parent", p, err)
	}
}

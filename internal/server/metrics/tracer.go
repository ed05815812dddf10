package metrics

import (
	"context"
	"net/netip"
	"sync/atomic"
	"time"
)

// A SpanExporter sends spans to a collector. Package otlp implements it, and is kept behind this
// interface so that only programs that export traces link OpenTelemetry.
type SpanExporter interface {
	// Export queues a span for commands that have just finished. It must not block.
	Export(c Traced)
	// Close sends the queued spans. If ctx is done first, it discards them.
	Close(ctx context.Context)
}

// Tracer exports trace spans for commands. It traces slow commands, commands for which the client
// supplied a trace context with VEGA TRACE, and a sample of all other commands. A nil Tracer is
// valid and traces nothing. A Tracer is safe for concurrent use.
type Tracer struct {
	exporter SpanExporter
	every    uint64 // sampling ratio; 0 disables sampling
	calls    atomic.Uint64
}

// NewTracer returns a Tracer that sends spans to exporter. The every parameter is the sampling
// ratio: 100 traces one command in 100, and 0 disables sampling.
func NewTracer(exporter SpanExporter, every int) *Tracer {
	return &Tracer{exporter: exporter, every: uint64(every)}
}

// Traced describes a finished command, or several commands that were executed together.
type Traced struct {
	Client netip.Addr
	Name   string
	Calls  uint64
	Took   time.Duration
	Synced time.Duration // part of Took spent only waiting for the disk; 0 if unknown
	Failed bool
	Parent *Parent
}

// ShouldTrace reports whether the caller should emit a span for a group of calls, given their
// elapsed time. If the client supplied a trace context, its sampling decision takes precedence.
func (t *Tracer) ShouldTrace(parent *Parent, calls uint64, elapsed time.Duration) bool {
	if t == nil {
		return false
	}
	// A slow command is always traced, unless the client's trace context says not to sample it.
	if elapsed > SlowAfter || parent != nil {
		return parent == nil || parent.Sampled
	}
	// Sample the group if it takes the running total to or past a multiple of the ratio.
	total := t.calls.Add(calls)
	return t.every > 0 && total/t.every != (total-calls)/t.every
}

// Trace exports a span for commands that have just finished.
func (t *Tracer) Trace(c Traced) { t.exporter.Export(c) }

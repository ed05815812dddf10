package metrics

import (
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// Tracer exports trace spans for commands. It traces slow commands, commands for which the client
// supplied a trace context with VEGA TRACE, and a sample of all other commands. A nil Tracer is
// valid and traces nothing. A Tracer is safe for concurrent use.
type Tracer struct {
	exporter *otlp.Exporter
	every    uint64 // sampling ratio; 0 disables sampling
	calls    atomic.Uint64
}

// NewTracer returns a Tracer that sends spans to exporter. The every parameter is the sampling
// ratio: 100 traces one command in 100, and 0 disables sampling.
func NewTracer(exporter *otlp.Exporter, every int) *Tracer {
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
	Parent *otlp.Parent
}

// ShouldTrace reports whether the caller should emit a span for a group of calls, given their
// elapsed time. If the client supplied a trace context, its sampling decision takes precedence.
func (t *Tracer) ShouldTrace(parent *otlp.Parent, calls uint64, elapsed time.Duration) bool {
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
func (t *Tracer) Trace(c Traced) {
	end := time.Now()
	name := strings.ToUpper(c.Name)
	span := otlp.Span{Name: name, Parent: c.Parent, Start: end.Add(-c.Took), End: end}
	add := func(key, value string) {
		span.Attributes = append(span.Attributes, otlp.Attribute{Key: key, Value: value})
	}
	add("db.system.name", "vegadb")
	add("db.operation.name", name)
	add("client.address", c.Client.Unmap().String())
	if c.Calls > 1 {
		add("db.operation.batch.size", strconv.FormatUint(c.Calls, 10))
	}
	if c.Synced > 0 {
		add("vegadb.sync.duration", c.Synced.String())
	}
	if c.Failed {
		span.Error = "the reply is an error"
	}
	t.exporter.Add(span)
}

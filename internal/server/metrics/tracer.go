package metrics

import (
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// Tracer turns commands into spans: slow ones, those for which the client has sent a trace context
// (VEGA TRACE), and a sample of the others. A nil Tracer wants no spans. It is safe for concurrent use.
type Tracer struct {
	exporter *otlp.Exporter
	every    uint64 // 0: no others
	calls    atomic.Uint64
}

// NewTracer returns a Tracer that samples one in every commands; 0: none.
func NewTracer(exporter *otlp.Exporter, every int) *Tracer {
	return &Tracer{exporter: exporter, every: uint64(every)}
}

// Traced is a finished command, or several that were executed together.
type Traced struct {
	Client netip.Addr
	Name   string
	Calls  uint64
	Took   time.Duration
	Synced time.Duration // part of Took in which only the disk was busy; 0: unknown
	Failed bool
	Parent *otlp.Parent
}

// Wants reports whether there must be a span for commands.
func (t *Tracer) Wants(parent *otlp.Parent, calls uint64, took time.Duration) bool {
	if t == nil {
		return false
	}
	if took > SlowAfter || parent != nil {
		return parent == nil || parent.Sampled
	}
	now := t.calls.Add(calls)
	return t.every > 0 && now/t.every != (now-calls)/t.every
}

// Trace sends a span for commands that end now.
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

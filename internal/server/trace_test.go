//go:build integration || long

package server_test

import (
	"context"
	"encoding/hex"
	"testing"

	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// spanQueue is a fake metrics.SpanExporter.
type spanQueue chan metrics.Traced

func (q spanQueue) Export(c metrics.Traced) {
	if c.Parent != nil { // on a busy machine, any command may be slow enough to be traced
		q <- c
	}
}

func (spanQueue) Close(context.Context) {}

// VEGA TRACE with a W3C traceparent value turns tracing on for a connection, and VEGA TRACE without
// an argument turns it off. Only the command in between must be exported, as a span with the
// client's trace ID and parent span ID.
func TestTracing_CommandsOfATracedClientBecomeSpans(t *testing.T) {
	traces := make(spanQueue, 10)
	h := harness.New(t, harness.Options{Server: func(o *server.Options) { o.Traces = traces }})
	listen(h, "loops")
	// Send one pipeline over TCP. Want takes the expected reply and then the command, and a
	// trailing "..." matches by prefix. A traceparent has the form
	// version-traceID-parentSpanID-flags, where the flags 01 mean "sampled".
	dialRESP(h).Pipelined(func(p *resptest.Pipeline) {
		p.Want(nil, "GET before")
		p.Want("+OK", "VEGA TRACE 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
		p.Want("+OK", "SET a 1")
		p.Want("+OK", "VEGA TRACE")
		p.Want(nil, "GET after")
		p.Want("-ERR invalid trace context...", "VEGA TRACE x")
	})
	span := <-traces
	ids := hex.EncodeToString(span.Parent.Trace[:]) + "-" + hex.EncodeToString(span.Parent.Span[:])
	if span.Name != "set" || ids != "4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7" || len(traces) > 0 {
		t.Errorf("exported %q with the parent %s and %d more spans, want only SET with the client's IDs", span.Name, ids, len(traces))
	}
}

//go:build integration || long

package server_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// VEGA TRACE with a W3C traceparent value turns tracing on for a connection, and VEGA TRACE without
// an argument turns it off. Only the command in between must reach the fake OpenTelemetry
// collector, as a span with the client's trace ID and parent span ID.
func TestTracing_CommandsOfATracedClientBecomeSpans(t *testing.T) {
	type span struct{ TraceID, ParentSpanID, Name string }
	got := make(chan []span, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var request struct {
			ResourceSpans []struct{ ScopeSpans []struct{ Spans []span } }
		}
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			t.Error(err)
			return
		}
		got <- request.ResourceSpans[0].ScopeSpans[0].Spans
	}))
	defer collector.Close()
	traces, err := otlp.New(otlp.Options{Endpoint: collector.URL, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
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
	// Close flushes the buffered spans to the collector.
	traces.Close(t.Context())
	want := span{"4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7", "SET"}
	if spans := <-got; len(spans) != 1 || spans[0] != want {
		t.Errorf("spans = %+v, want only %+v", spans, want)
	}
}

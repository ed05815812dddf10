//go:build integration || long

package server

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

func TestTracing_CommandsOfATracedClientBecomeSpans(t *testing.T) {
	type span struct{ TraceID, ParentSpanID, Name string }
	got := make(chan []span, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var q struct {
			ResourceSpans []struct{ ScopeSpans []struct{ Spans []span } }
		}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
			return
		}
		got <- q.ResourceSpans[0].ScopeSpans[0].Spans
	}))
	defer collector.Close()
	traces, err := otlp.New(otlp.Options{Endpoint: collector.URL, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	h := newHarness(t, harnessOptions{server: func(o *Options) { o.Traces = traces }})
	h.listen("loops")
	h.talker(t).asks("GET before\r\nVEGA TRACE 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01\r\nSET a 1\r\nVEGA TRACE\r\nGET after\r\nVEGA TRACE x\r\n",
		"$-1", "+OK", "+OK", "+OK", "$-1", "-ERR not a trace context")
	traces.Close(t.Context())
	want := span{"4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7", "SET"}
	if spans := <-got; len(spans) != 1 || spans[0] != want {
		t.Errorf("%+v, want %+v", spans, want)
	}
}

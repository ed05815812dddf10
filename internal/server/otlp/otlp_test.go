package otlp

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// sampledContext is a valid W3C traceparent value: the version, trace ID, parent span ID and flags.
// Flag 01 means that the trace is sampled.
const sampledContext = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

// request holds the fields of an OTLP message that the tests check. Most fields can omit a tag,
// because encoding/json matches names case-insensitively.
type request struct {
	ResourceSpans []struct {
		Resource   struct{ Attributes []keyValue }
		ScopeSpans []struct{ Spans []span }
	}
}

type span struct {
	TraceID, SpanID string
	ParentID        string `json:"parentSpanId"`
	Start           string `json:"startTimeUnixNano"`
	End             string `json:"endTimeUnixNano"`
	Attributes      []keyValue
	Status          *struct{ Message string }
}

type keyValue struct {
	Value struct {
		String string `json:"stringValue"`
	}
}

// The test exports two spans to a fake collector. SET continues a client's trace and has failed,
// while GET starts a new trace and has succeeded.
func TestExporter_SpansReachTheCollector(t *testing.T) {
	got := make(chan request, 2) // on a busy machine, the spans may be sent separately
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(r.Body)
		var q request
		if err != nil || json.Unmarshal(text, &q) != nil || r.URL.Path != "/v1/traces" || r.Header.Get("Content-Type") != "application/json" {
			t.Errorf("the collector received %s %v %s, want JSON at /v1/traces", r.URL, r.Header, text)
		}
		got <- q
	}))
	defer collector.Close()
	e, err := New(Options{Endpoint: collector.URL + "/", Service: "vegadb", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	parent, err := ParseParent(sampledContext)
	if err != nil || !parent.Sampled {
		t.Fatalf("ParseParent(%q) = %+v, %v, want a sampled parent", sampledContext, parent, err)
	}
	start := time.Unix(1, 5)
	e.Add(Span{Name: "SET", Parent: parent, Start: start, End: start.Add(time.Millisecond), Attributes: []Attribute{{"client.address", "::1"}}, Error: "OOM"})
	e.Add(Span{Name: "GET", Start: start, End: start})
	// Close sends the queued spans without waiting for the next interval.
	e.Close(t.Context())
	all := (<-got).ResourceSpans[0]
	spans := all.ScopeSpans[0].Spans
	if len(spans) == 1 {
		spans = append(spans, (<-got).ResourceSpans[0].ScopeSpans[0].Spans...)
	}
	set := spans[0]
	get := spans[1]
	// SET inherits its trace ID and parent ID from sampledContext. The times are in Unix
	// nanoseconds: 1 s + 5 ns, and one millisecond later.
	if set.TraceID != "4bf92f3577b34da6a3ce929d0e0e4736" || set.ParentID != "00f067aa0ba902b7" || set.Start != "1000000005" || set.End != "1001000005" ||
		set.Status.Message != "OOM" || set.Attributes[0].Value.String != "::1" || all.Resource.Attributes[0].Value.String != "vegadb" {
		t.Errorf("the exported spans are %+v, want SET with its parent, times, error and attributes", all)
	}
	// GET has new IDs of 16 and 8 bytes, written in hexadecimal.
	if len(get.TraceID) != 32 || get.TraceID == set.TraceID || len(get.SpanID) != 16 || get.ParentID != "" || get.Status != nil {
		t.Errorf("the span of GET is %+v, want a new trace without a parent or a status", get)
	}
}

func TestExporter_UnresponsiveCollectorDoesNotBlockCallers(t *testing.T) {
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	defer collector.Close()
	e, err := New(Options{Endpoint: collector.URL, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	// The collector never replies. Add more spans than the queue and the stuck request can hold
	// together.
	for range queueLength + 2*maxSpansPerPost {
		e.Add(Span{})
	}
	if e.dropped.Load() == 0 {
		t.Error("no spans were dropped although the collector hangs, want the overflow to be dropped")
	}
	// With a canceled context, Close must abandon the stuck request and return.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	e.Close(ctx)
}

// The invalid trace contexts are, in order: empty, truncated, version 00 with an extra field, a
// non-hexadecimal digit, the reserved version ff, a zero parent ID and a zero trace ID.
func TestExporter_ValidatesTraceContextsAndEndpoints(t *testing.T) {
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
	if _, err := New(Options{Endpoint: "127.0.0.1:4318"}); err == nil {
		t.Error("New accepted an endpoint without a scheme, want an error")
	}
}

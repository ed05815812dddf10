package opentelemetry_test

import (
	"testing"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/examples/opentelemetry"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Each request must produce a span in the caller's trace. A missing key does not mark its span as
// failed, but a type error does.
func TestObserver_RecordsSpansInTheCallersTrace(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	metrics := metric.NewManualReader()
	traces := trace.NewTracerProvider(trace.WithSpanProcessor(spans))
	observer, err := opentelemetry.New(traces, metric.NewMeterProvider(metric.WithReader(metrics)))
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.Open(t.Context(), client.Options{Addresses: []string{vegadbtest.Start(t).Addr()}, Observer: observer})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	ctx, caller := traces.Tracer("shop").Start(t.Context(), "checkout")
	c.Get(ctx, "none")
	c.Hash("cart").Set(ctx, "tea", "2")
	c.List("cart").Len(ctx) // fails because the key holds a hash
	caller.End()

	// Spans are listed in the order in which they ended, so the caller's comes last. codes.Unset
	// means that the span did not fail.
	want := []struct {
		name string
		code codes.Code
	}{{"GET", codes.Unset}, {"HSET", codes.Unset}, {"LLEN", codes.Error}, {"checkout", codes.Unset}}
	ended := spans.Ended()
	if len(ended) != len(want) {
		t.Fatalf("recorded %d spans, want %d", len(ended), len(want))
	}
	for i, span := range ended {
		if span.Name() != want[i].name || span.Status().Code != want[i].code || span.SpanContext().TraceID() != caller.SpanContext().TraceID() {
			t.Errorf("span %d = %s with status %v, want %v in the caller's trace",
				i, span.Name(), span.Status(), want[i])
		}
	}
	var data metricdata.ResourceMetrics
	if err := metrics.Collect(t.Context(), &data); err != nil || len(data.ScopeMetrics) != 1 {
		t.Errorf("Collect() = %+v, %v; want metrics for one scope", data, err)
	}
}

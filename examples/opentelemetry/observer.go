// Package opentelemetry is an example of instrumenting the VegaDB Go client with OpenTelemetry. It
// records a span and a duration for every request. To use it, copy observer.go into your
// application. It is kept outside the client so that the client does not depend on the
// OpenTelemetry libraries.
//
//	observer, err := opentelemetry.New(otel.GetTracerProvider(), otel.GetMeterProvider())
//	…
//	c, err := client.Open(ctx, client.Options{Addresses: addresses, Observer: observer})
package opentelemetry

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/prakashpandey/vegadb/client"
)

// Observer implements client.Observer. Its metric and attribute names follow OpenTelemetry's
// semantic conventions for databases.
type Observer struct {
	tracer   trace.Tracer
	duration metric.Float64Histogram
}

// New returns an Observer that reports to the given providers.
func New(traces trace.TracerProvider, metrics metric.MeterProvider) (*Observer, error) {
	const name = "github.com/prakashpandey/vegadb/client"
	duration, err := metrics.Meter(name).Float64Histogram("db.client.operation.duration", metric.WithUnit("s"),
		metric.WithDescription("Duration of database client operations."))
	return &Observer{tracer: traces.Tracer(name), duration: duration}, err
}

// Begin implements client.Observer. It does not report keys, because they can contain personal data.
func (o *Observer) Begin(ctx context.Context, operation, _ string) func(client.Outcome) {
	attrs := []attribute.KeyValue{
		attribute.String("db.system.name", "vegadb"), attribute.String("db.operation.name", operation),
	}
	began := time.Now()
	ctx, span := o.tracer.Start(ctx, operation, trace.WithSpanKind(trace.SpanKindClient),
		trace.WithAttributes(attrs...))
	return func(outcome client.Outcome) {
		attrs = append(attrs, attribute.String("server.address", outcome.Node))
		if err := new(client.Error); errors.As(outcome.Err, &err) {
			attrs = append(attrs, attribute.String("error.type", err.Status.String()))
			if !expected(err) {
				span.SetStatus(codes.Error, err.Status.String())
			}
		}
		span.SetAttributes(attrs...)
		span.End()
		o.duration.Record(ctx, time.Since(began).Seconds(), metric.WithAttributes(attrs...))
	}
}

// expected reports whether err is a normal outcome, such as a missing key, that should not mark the
// span as failed.
func expected(err error) bool {
	for _, target := range []error{
		client.ErrNotFound, client.ErrAlreadyExists, client.ErrConditionFailed, client.ErrVersionMismatch,
	} {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

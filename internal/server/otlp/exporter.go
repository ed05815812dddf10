package otlp

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

const (
	// sendEvery is the default interval at which queued spans are sent.
	sendEvery = time.Second
	// retryFor is how long a request is retried. The first pause is about firstRetryPause, unless
	// the collector asks for a longer one.
	retryFor        = 30 * time.Second
	firstRetryPause = time.Second
	// closeTimeout limits how long an unreachable collector can delay a shutdown.
	closeTimeout = 2 * time.Second
	// warnEvery is the minimum interval between warnings about the collector.
	warnEvery = time.Minute
)

// exporter implements metrics.SpanExporter. It is safe for concurrent use.
type exporter struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
	sender   *sender
}

// Start starts an exporter for the collector that otlp-endpoint names, or else the environment. It
// returns nil if there is none. The exporter does not connect until it has a span to send.
//
// A problem with a collector that only the environment names is logged instead of returned, because
// the variables may be meant for other programs.
func Start(settings *config.Server, logger *slog.Logger) (metrics.SpanExporter, error) {
	var e metrics.SpanExporter
	if settings.OTLPEndpoint != "" {
		endpoint, err := parseEndpoint(settings.OTLPEndpoint, tracesPath)
		if err == nil {
			e, err = start(endpoint, settings, logger)
		}
		if err != nil {
			return nil, fmt.Errorf("otlp-endpoint: %w", err)
		}
		return e, nil
	}
	endpoint, err := endpointFromEnvironment()
	if endpoint != nil {
		e, err = start(endpoint, settings, logger)
	}
	if err != nil {
		logger.Warn("tracing is disabled because of the OTEL_EXPORTER_OTLP_* variables", "err", err)
	}
	return e, nil
}

func start(endpoint *url.URL, settings *config.Server, logger *slog.Logger) (metrics.SpanExporter, error) {
	ctx := context.Background()
	// The environment comes last, so that OTEL_SERVICE_NAME overrides the default.
	service, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", "vegadb"),
		attribute.String("service.version", version.Build()),
		attribute.String("service.instance.id", cmp.Or(settings.AdvertiseAddr, settings.Addr)),
	), resource.WithFromEnv())
	if err != nil { // the valid attributes are still used
		logger.Warn("OTEL_RESOURCE_ATTRIBUTES is invalid", "err", err)
	}
	retry := otlptracehttp.WithRetry(otlptracehttp.RetryConfig{
		Enabled: true, InitialInterval: firstRetryPause, MaxInterval: retryFor / 4, MaxElapsedTime: retryFor,
	})
	options := append(endpointOptions(endpoint), retry)
	// The library's timeout covers all attempts together, and its default is shorter than retryFor.
	if exporterVariable("TIMEOUT") == "" {
		options = append(options, otlptracehttp.WithTimeout(retryFor))
	}
	client, err := otlptracehttp.New(ctx, options...)
	if err != nil {
		return nil, err
	}
	var batching []sdk.BatchSpanProcessorOption
	if os.Getenv("OTEL_BSP_SCHEDULE_DELAY") == "" {
		batching = append(batching, sdk.WithBatchTimeout(sendEvery))
	}
	s := &sender{SpanExporter: client, logger: logger.With("endpoint", endpoint.Redacted())}
	// metrics.Tracer has already sampled the commands.
	provider := sdk.NewTracerProvider(
		sdk.WithBatcher(s, batching...), sdk.WithResource(service), sdk.WithSampler(sdk.AlwaysSample()))
	return &exporter{provider: provider, tracer: provider.Tracer("vegadb"), sender: s}, nil
}

// Export implements metrics.SpanExporter. The names of the attributes follow OpenTelemetry's
// semantic conventions where one applies.
func (e *exporter) Export(c metrics.Traced) {
	end := time.Now()
	name := strings.ToUpper(c.Name)
	attributes := []attribute.KeyValue{
		attribute.String("db.system.name", "vegadb"),
		attribute.String("db.operation.name", name),
		attribute.String("client.address", c.Client.Unmap().String()),
	}
	if c.Calls > 1 {
		attributes = append(attributes, attribute.Int64("db.operation.batch.size", int64(c.Calls)))
	}
	if c.Synced > 0 {
		attributes = append(attributes, attribute.String("vegadb.sync.duration", c.Synced.String()))
	}
	ctx := context.Background()
	if p := c.Parent; p != nil {
		parent := trace.SpanContextConfig{TraceID: p.Trace, SpanID: p.Span, TraceFlags: trace.FlagsSampled}
		ctx = trace.ContextWithRemoteSpanContext(ctx, trace.NewSpanContext(parent))
	}
	_, span := e.tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer),
		trace.WithTimestamp(end.Add(-c.Took)), trace.WithAttributes(attributes...))
	if c.Failed {
		span.SetStatus(codes.Error, "the reply is an error")
	}
	span.End(trace.WithTimestamp(end))
}

// Close implements metrics.SpanExporter.
func (e *exporter) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	// Given ctx, the provider would return early and leave its goroutine running. Stopping the sender
	// instead cancels the requests that it is waiting for. The sender has logged any failure.
	stop := context.AfterFunc(ctx, func() { _ = e.sender.Shutdown(context.Background()) })
	defer stop()
	_ = e.provider.Shutdown(context.Background())
}

// A sender sends batches of spans, and reports failures and partial successes in the node's log.
// The SDK never calls ExportSpans concurrently.
type sender struct {
	sdk.SpanExporter
	logger   *slog.Logger
	warnings timeutil.Throttle
	failures int // number of batches that have failed since the last warning
}

// ExportSpans always returns nil, because the SDK would pass an error to the global handler.
func (s *sender) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	err := s.SpanExporter.ExportSpans(ctx, spans)
	if err == nil {
		return nil
	}
	s.failures++
	if s.warnings.Allow(warnEvery) {
		// The error includes the body of the collector's response, which can be long.
		s.logger.Warn("cannot deliver all traces to the OpenTelemetry collector",
			"err", fmt.Sprintf("%.512s", err), "batches", s.failures)
		s.failures = 0
	}
	return nil
}

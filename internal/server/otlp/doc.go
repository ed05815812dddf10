// Package otlp exports the spans of a node's commands with OpenTelemetry's exporter for OTLP over
// HTTP.
//
//	exporter, err := otlp.Start(settings, logger) // nil if no collector is configured
//	exporter.Export(metrics.Traced{Name: "set", Calls: 1, Took: took})
//	exporter.Close(ctx)
//
// The library batches the spans, retries failed requests, and reads headers, certificates and its
// other options from the standard OTEL_* environment variables. This package chooses the endpoint,
// describes the spans and logs failures. Package metrics decides which commands are traced.
//
// Tracing must not affect the commands being traced, so Export never blocks. If the collector is
// slow or unreachable, the queue fills up and further spans are dropped.
//
// The package does not use OpenTelemetry's global provider or error handler, which belong to the
// program that embeds the node. It does not export metrics, since collectors can scrape /metrics.
package otlp

// Package otlp exports trace spans to an OpenTelemetry collector, using OTLP over HTTP with JSON
// encoding.
//
//	e, err := otlp.New(otlp.Options{Endpoint: "http://127.0.0.1:4318", Service: "vegadb"})
//	e.Add(otlp.Span{Name: "SET", Start: began, End: time.Now()})
//	e.Close(ctx)
//
// Tracing must not affect the commands being traced, so the exporter guarantees the following:
//
//   - Add never blocks. If the collector is slow or unreachable, spans are dropped and counted.
//   - At most queueLength spans are queued, in addition to those being sent.
//
// The package implements the protocol directly, because the official OpenTelemetry packages would
// add 7 MB to the binary (see docs/design/tools.md). It does not export metrics, since
// collectors can scrape /metrics.
package otlp

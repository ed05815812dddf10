// Package otlp sends spans to an OpenTelemetry collector, by OTLP over HTTP with JSON.
//
//	e, err := otlp.New(otlp.Options{Endpoint: "http://127.0.0.1:4318", Service: "vegadb"})
//	e.Add(otlp.Span{Name: "SET", Start: began, End: time.Now()})
//	e.Close(ctx)
//
// Invariants:
//
//   - Add never waits. If the collector is slow or gone, spans are dropped and counted; commands do not notice.
//   - At most queueLength spans are in memory.
//
// It is written by hand, because OpenTelemetry's own packages would add 7 MB to the program:
// docs/decisions/0035-traces.md. Metrics are not sent: collectors read /metrics.
package otlp

// Package vegadbotel lets an embedded node export traces to an OpenTelemetry collector:
//
//	config := vegadb.DefaultConfig()
//	config.OTLPEndpoint = "http://127.0.0.1:4318"
//	vegadbotel.Enable(&config)
//	node, err := vegadb.Start(config)
//
// It is separate from package vegadb because OpenTelemetry's exporter adds about 14 MB to a program,
// and its dependency golang.org/x/net/trace adds /debug/requests and /debug/events to
// http.DefaultServeMux.
package vegadbotel

import (
	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// Enable makes the node send spans to c.OTLPEndpoint or, if that is empty, to the collector that
// the environment variable OTEL_EXPORTER_OTLP_ENDPOINT names. The other standard OTEL_* variables
// apply in both cases.
func Enable(c *vegadb.Config) { c.StartTraces = otlp.Start }

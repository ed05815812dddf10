package app

import (
	"cmp"
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// startTraces starts the OpenTelemetry trace exporter if otlp-endpoint is set.
func (n *Node) startTraces() (err error) {
	if n.cfg.OTLPEndpoint == "" {
		return nil
	}
	n.traces, err = otlp.New(otlp.Options{
		Endpoint: n.cfg.OTLPEndpoint,
		Service:  "vegadb",
		Version:  version.Build(),
		Instance: cmp.Or(n.cfg.AdvertiseAddr, n.cfg.Addr),
		Logger:   n.logger,
	})
	if err != nil {
		return fmt.Errorf("otlp-endpoint: %w", err)
	}
	return nil
}

// stopTraces flushes the remaining spans and stops the exporter. ctx limits how long it waits.
func (n *Node) stopTraces(ctx context.Context) {
	if n.traces != nil {
		n.traces.Close(ctx)
	}
}

package app

import (
	"context"
	"errors"
)

// startTraces starts the trace exporter, if the program has one and a collector is configured.
func (n *Node) startTraces() (err error) {
	if n.cfg.StartTraces != nil {
		n.traces, err = n.cfg.StartTraces(&n.cfg.Server, n.logger)
	} else if n.cfg.OTLPEndpoint != "" {
		err = errors.New("otlp-endpoint: this program does not include the trace exporter; call vegadbotel.Enable")
	}
	return err
}

// stopTraces flushes the remaining spans and stops the exporter. ctx limits how long it waits.
func (n *Node) stopTraces(ctx context.Context) {
	if n.traces != nil {
		n.traces.Close(ctx)
	}
}

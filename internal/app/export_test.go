//go:build integration || long

package app

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// This file exposes the internals of a Router, the proxy in front of a cluster, to the tests in
// package app_test.

// RouterTo returns options for a router that connects to its cluster by calling open, which lets a
// test substitute a fake cluster. If open is nil, the router dials the addresses in its settings.
// poll is the interval at which the router refreshes the cluster's topology and users.
func RouterTo(open func(context.Context) (proxy.Client, error), poll time.Duration) RouterOptions {
	return RouterOptions{open: open, poll: poll}
}

// Server returns the side of the router that serves clients, and Proxy returns the side that
// forwards their requests to the cluster.
func (r *Router) Server() *server.Server { return r.server }
func (r *Router) Proxy() *proxy.Cluster  { return r.proxy }

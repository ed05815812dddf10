//go:build integration || long

package app

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// RouterTo returns options for a router that connects to its cluster by calling open and polls it
// at the given interval.
func RouterTo(open func(context.Context) (proxy.Client, error), poll time.Duration) RouterOptions {
	return RouterOptions{open: open, poll: poll}
}

func (r *Router) Server() *server.Server { return r.server }
func (r *Router) Proxy() *proxy.Cluster  { return r.proxy }

//go:build integration || long

package app

import (
	"log/slog"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// A node forwards requests for keys that it does not serve to other nodes through a proxy. This
// test checks that the proxy takes its request timeout from the node's proxy-timeout setting.
func TestProxy_UsesConfiguredTimeout(t *testing.T) {
	// The proxy does not connect until it forwards a request, so the node needs only its settings
	// and does not have to be started.
	n := &Node{cfg: Config{Server: config.Default(), Logger: slog.New(slog.DiscardHandler)}}
	n.cfg.ProxyTimeout = time.Minute
	// The proxy reads the timeout from n.live, the settings that can change at run time.
	n.live = config.NewLive(n.cfg.Server)
	// The argument tracks the cluster's version during upgrades, which this test does not need.
	cluster := n.newProxy(nil)
	defer cluster.Close()
	if got := cluster.RequestTimeout(); got != time.Minute {
		t.Errorf("RequestTimeout() = %v, want 1m0s", got)
	}
}

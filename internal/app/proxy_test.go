//go:build integration || long

package app

import (
	"log/slog"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

func TestProxy_UsesConfiguredTimeout(t *testing.T) {
	n := &Node{cfg: Config{Server: config.Default(), Logger: slog.New(slog.DiscardHandler)}}
	n.cfg.ProxyTimeout = time.Minute
	n.live = config.NewLive(n.cfg.Server)
	cluster := n.newProxy(nil)
	defer cluster.Close()
	if got := cluster.RequestTimeout(); got != time.Minute {
		t.Errorf("RequestTimeout() = %v, want 1m0s", got)
	}
}

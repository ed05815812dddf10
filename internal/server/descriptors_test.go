//go:build integration || long

package server_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Each connection uses a file descriptor, so the process's limit on open files caps the number of
// clients, regardless of the max-connections setting. DivideDescriptors reserves part of the limit
// for other uses. The reserve is normally at least 64 descriptors but never more than half of the
// limit, so a limit of 20 leaves 10 for clients.
func TestMaxConnections_StaysWithinTheLimitOnOpenFiles(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Server.Connections.Descriptors = netloop.DivideDescriptors(20)
	for range 10 {
		h.Connect()
	}
	if got := h.Server.Connections.MaxConnections(h.Server.Live.Current()); got != 10 {
		t.Errorf("MaxConnections() = %d, want 10", got)
	}
}

// Every connection counts toward buffer-limit, the memory budget for all clients. With a budget of
// only 32 MiB, the server cannot hold as many connections as max-connections allows. It must warn
// about that only if the operator has changed the setting from its default.
func TestMaxConnections_DefaultCausesNoWarningWithLittleMemory(t *testing.T) {
	c := config.Default()
	c.BufferLimit = 32 << 20
	for limit, want := range map[int]string{c.MaxConnections: "", 5000: "level=WARN"} {
		// An empty want means that nothing may be logged.
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		shared := session.NewShared(session.Options{Commands: types.Table(), Live: config.NewLive(c), Logger: logger}, "")
		defer shared.Cancel()
		shared.Connections.UseDriver(nil)
		c.MaxConnections = limit
		shared.Connections.CheckConnections(&c)
		if !strings.Contains(log.String(), want) || (want == "" && log.Len() > 0) {
			t.Errorf("with max-connections %d, log = %q, want %q", limit, log.String(), want)
		}
	}
}

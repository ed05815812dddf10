//go:build integration || long

package embedded

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/console"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// BenchmarkFacts measures the cost of sampling a node's statistics with Node.Facts. The web console
// takes a sample every second while a page is open, and every 5 seconds otherwise.
func BenchmarkFacts(b *testing.B) {
	node := vegadbtest.Start(b)
	b.ReportAllocs()
	for b.Loop() {
		_ = node.Facts()
	}
}

// BenchmarkLive measures the cost of the request that an open page sends every second.
func BenchmarkLive(b *testing.B) {
	node := vegadbtest.Start(b, func(c *vegadb.Config) { c.Partitions = 64 })
	c := console.New(console.Options{Commands: types.Table(), Source: node, ErrorTexts: func() []metrics.ErrorText { return nil },
		Audited: new(metrics.Events).Since,
		Access:  func() string { return config.ConsoleRead }, Logger: slog.New(slog.DiscardHandler)})
	defer c.Close()
	user := auth.Everybody()
	id := node.Facts().Node.NodeID
	b.ReportAllocs()
	for i := uint32(0); b.Loop(); i++ {
		// The far-future timestamp asks for no old samples, like a page that is up to date.
		r := httptest.NewRequest("GET", "/console/live?"+id+"=9999999999999", nil)
		// Vary the client address, because the console limits the request rate of each address.
		r.RemoteAddr = fmt.Sprintf("10.%d.%d.%d:1", byte(i>>16), byte(i>>8), byte(i))
		c.ServeUser(httptest.NewRecorder(), r, user)
	}
}

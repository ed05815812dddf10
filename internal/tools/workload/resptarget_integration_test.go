//go:build integration || long

package workload

import (
	"context"
	"testing"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// Each case runs a YCSB mix ("a" to "f") with six concurrent callers and with verification on. The
// callers share the given number of connections, or use one each if that number is 0.
func TestRESP_MixesRunOverRESP(t *testing.T) {
	for _, c := range []struct {
		name        string
		mix         string
		batch, pipe int
		connections int
	}{
		// The columns are name, mix, batch size, pipeline depth and connections. For example,
		// "inserts" runs mix d without batching, in pipelines of 4 requests, over one shared
		// connection.
		{"single", "a", 1, 1, 0}, {"pipeline", "f", 1, 16, 0}, {"batch", "b", 20, 1, 0},
		{"shared", "a", 1, 1, 2}, {"shared pipelines of scans", "e", 1, 8, 2}, {"inserts", "d", 1, 4, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := startRESPServer(t)
			cfg := testConfig(t, c.mix)
			cfg.Batch = c.batch
			cfg.Pipeline = c.pipe
			cfg.Verify = true
			cfg.Callers = 6
			target := NewRESP(redis.Server{Address: server.listener.Addr().String()}, c.connections, cfg.Callers)
			defer target.Close()
			report, err := Run(context.Background(), target, cfg)
			if err != nil {
				t.Fatal(err)
			}
			if report.Run.Ops != 4000 || len(report.Run.Errors) != 0 || report.Violations.Count != 0 || report.Run.Misses != 0 {
				t.Fatalf("got %d requests, errors %v, violations %+v and %d misses; want 4000 requests and "+
					"no errors, violations or misses",
					report.Run.Ops, report.Run.Errors, report.Violations, report.Run.Misses)
			}
			server.mu.Lock()
			defer server.mu.Unlock()
			if want := orDefault(c.connections, 6); server.accepted != want {
				t.Fatalf("server accepted %d connections, want %d", server.accepted, want)
			}
		})
	}
}

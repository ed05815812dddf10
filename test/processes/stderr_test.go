//go:build unix && (integration || long)

package processes

import (
	"os"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

func TestServer_OutlivesItsLogCollector(t *testing.T) {
	t.Parallel()
	for _, fate := range []string{"hangs", "exits"} {
		t.Run(fate, func(t *testing.T) {
			collector, stderr, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer collector.Close()
			defer stderr.Close()
			p := startLoggingTo(t, stderr, clustertest.Server(t), "--in-memory")
			if fate == "exits" {
				collector.Close()
			}
			// Each of these commands is logged, and together they overfill the pipe.
			c := resptest.Dial(t, p.addr)
			for range 2000 {
				c.Want("+OK", "CONFIG SET slowlog-max-len 100")
			}
			if err := p.stop(t, syscall.SIGTERM); err != nil {
				t.Errorf("exit after SIGTERM = %v, want status 0", err)
			}
		})
	}
}

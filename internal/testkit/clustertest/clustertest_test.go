//go:build unix && (integration || long)

package clustertest

import (
	"os"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

func TestMain(m *testing.M) {
	// The network namespace test re-executes this binary as an echo server or client, selected by
	// an environment variable. In that case, this call never returns.
	runHelperIfRequested()
	// Main runs the tests and then deletes the server binaries that were built for them.
	os.Exit(Main(m))
}

// This is a smoke test of the test kit itself. Torment runs a workload against a single server
// while a Nemesis injects two faults, each of which kills or pauses the server. It fails the test
// if the recorded operations are inconsistent. The one-minute duration is only an upper limit.
func TestTorment_FindsNoViolationInAHealthyNode(t *testing.T) {
	t.Parallel()
	// The zero Options start one standalone server process. Each fault below lasts about 50 ms,
	// after which the server is restarted or resumed.
	c := Start(t, Options{})
	n := Nemesis{Seed: 1, Count: 2, Faults: []Fault{Kill(AnyNode, 50*time.Millisecond), Pause(AnyNode, 50*time.Millisecond)}}
	c.Torment(t, lincheck.Workload{Seed: 1, Pause: time.Millisecond}, time.Minute, n)
}

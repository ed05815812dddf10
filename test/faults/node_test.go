//go:build unix && (integration || long)

package faults

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// These tests inject faults into a single server process.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
// It injects count faults drawn at random from the list, with a pause of interval between them.

// The node is killed with SIGKILL or shut down gracefully, and restarted 50 ms later.
func TestNode_StaysConsistentWhenKilledUnderLoad(t *testing.T) {
	t.Parallel()
	scenario{
		faults: []clustertest.Fault{
			clustertest.Kill(clustertest.AnyNode, 50*time.Millisecond),
			clustertest.Terminate(clustertest.AnyNode, 50*time.Millisecond),
		},
		count: 4,
	}.run(t)
}

// The node is suspended with SIGSTOP for 300 ms (Pause), or suspended and resumed every 20 ms for
// 500 ms (Stutter). The clients read at every consistency level.
func TestNode_StaysConsistentWhenPausedUnderLoad(t *testing.T) {
	t.Parallel()
	scenario{
		workload: lincheck.Workload{Levels: []lincheck.Level{lincheck.Linearizable, lincheck.Session, lincheck.Bounded, lincheck.Local, lincheck.Lease}},
		faults: []clustertest.Fault{
			clustertest.Pause(clustertest.AnyNode, 300*time.Millisecond),
			clustertest.Stutter(clustertest.AnyNode, 500*time.Millisecond, 20*time.Millisecond),
		},
		count: 3, interval: 200 * time.Millisecond,
	}.run(t)
}

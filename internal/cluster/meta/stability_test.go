//go:build integration || long

package meta

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This test runs the controller, which assigns replicas and leaders to nodes, against simulated
// Raft groups (see sim_test.go). s.run(n) simulates n seconds with one controller pass in each, and
// runToConvergence fails the test unless all replicas reach their assigned nodes. suite.Size
// selects its first argument in normal test runs and its second in long ones.

// While the controller waits for a node that is down, it must not keep changing the state, even if
// the placement is not ideal. A preferred leader that changed on every pass would keep the whole
// cluster busy.
func TestController_IsStableWhileANodeIsDown(t *testing.T) {
	for nodes := 3; nodes <= suite.Size(4, 6); nodes++ {
		for down := range nodes {
			// Build a cluster of 24 partitions with 3 replicas each. The grace period of 600
			// seconds outlasts the one-second ticks below, so the stopped node is never replaced.
			s := growInOneZone(t, nodes, 24, 3)
			s.graceMs = 600_000
			s.up[nodeID(down)] = false
			s.run(20)
			s.joinNext()
			s.run(50)
			// The controller has had time to react to the failure and to the new node. Epoch is the
			// version of the cluster topology, so any further change would advance it.
			epoch := s.Epoch
			s.run(50)
			if s.Epoch != epoch {
				t.Errorf("with node %d of %d down and a new node joined, the state changed %d times in "+
					"50 passes, want 0", down, nodes, s.Epoch-epoch)
			}
			s.up[nodeID(down)] = true
			s.runToConvergence()
		}
	}
}

package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/killtest"
)

// TestMain lets the test binary double as a database node. The tests start copies of the binary
// with an environment variable set, and in those copies killtest.Main runs the step's main function
// instead of the tests.
func TestMain(m *testing.M) { killtest.Main(m, main) }

// This test runs a cluster of three real processes under concurrent reads and writes. It kills and
// restarts a leader, then another node, and finally all three. Every acknowledged write must
// survive, and the recorded requests and replies must be linearizable.
func TestCluster_LosesNothingAndIsLinearizableWhileNodesAreKilled(t *testing.T) {
	t.Parallel()
	killtest.KillNodes(t)
}

// This test shows that the checks of the previous test are able to fail. It kills all three nodes,
// deletes their data directories and restarts them. Both the check for lost writes and the
// linearizability check must then report the loss.
func TestCluster_ChecksDetectErasedDisks(t *testing.T) {
	t.Parallel()
	killtest.EraseDisks(t)
}

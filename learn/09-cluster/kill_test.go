package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/killtest"
)

func TestMain(m *testing.M) { killtest.Main(m, main) }

// This test runs the step's main function as three real processes, and kills them under load. See
// package killtest.
func TestCluster_LosesNothingAndIsLinearizableWhileNodesAreKilled(t *testing.T) {
	t.Parallel()
	killtest.KillNodes(t)
}

// This test erases all data, to show that the checks of the previous test are able to fail.
func TestCluster_ChecksDetectErasedDisks(t *testing.T) {
	t.Parallel()
	killtest.EraseDisks(t)
}

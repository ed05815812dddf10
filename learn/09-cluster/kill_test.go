package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/killtest"
)

func TestMain(m *testing.M) { killtest.Main(m, main) }

func TestCluster_LosesNothingAndIsLinearizableWhileNodesAreKilled(t *testing.T) {
	t.Parallel()
	killtest.KillNodes(t)
}

func TestCluster_ChecksDetectErasedDisks(t *testing.T) {
	t.Parallel()
	killtest.EraseDisks(t)
}

package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/13-raft-store/store"
	"github.com/prakashpandey/vegadb/learn/killtest"
	"github.com/prakashpandey/vegadb/learn/raftgrader"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

func TestMain(m *testing.M) { killtest.Main(m, main) }

// The simulator runs first, because it explains a bug far better than a test with real processes
// can.
func TestStore_FollowsTheRulesAndIsLinearizableWhileProcessesAreKilled(t *testing.T) {
	simulated := t.Run("simulator", func(t *testing.T) {
		simulator.Report(t, raftgrader.Grade(store.Parts()))
	})
	if simulated {
		t.Run("processes", killtest.KillNodes)
	}
}

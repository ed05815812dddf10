package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/13-raft-store/store"
	"github.com/prakashpandey/vegadb/learn/killtest"
	"github.com/prakashpandey/vegadb/learn/raftgrader"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// TestMain lets the test binary double as a database node. The tests start copies of the binary
// with an environment variable set, and in those copies killtest.Main runs the step's main function
// instead of the tests.
func TestMain(m *testing.M) { killtest.Main(m, main) }

// This test checks the student's complete Raft implementation, store.Parts, in two stages. First, a
// simulator injects crashes and network partitions, and checks Raft's rules after every tick and
// message. Then three real processes are killed and restarted under load. They must lose no
// acknowledged write, and their replies must be linearizable.
//
// The second stage runs only if the first one passes, because the simulator explains a bug far
// better than real processes can.
func TestStore_FollowsTheRulesAndIsLinearizableWhileProcessesAreKilled(t *testing.T) {
	simulated := t.Run("simulator", func(t *testing.T) {
		simulator.Report(t, raftgrader.Grade(store.Parts(), simulator.Longest))
	})
	if simulated {
		t.Run("processes", killtest.KillNodes)
	}
}

package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/raftgrader"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// TestMain runs the tests under a watchdog. If the student's code loops forever or deadlocks, the
// watchdog prints where it is stuck and exits, instead of waiting for the test timeout.
func TestMain(m *testing.M) { hang.Main(m) }

// This test grades the student's snapshot code, which parts (in main.go) supplies. raftgrader.Grade
// runs a cluster of such nodes through simulated crashes and network partitions, and checks Raft's
// rules after every tick and message. One such rule is that a node compacts only entries that it
// has applied. simulator.Report fails the test if a rule was broken, and writes a diagram of that
// run to failure.html.
func TestSnapshots_FollowTheRulesThroughCrashesAndPartitions(t *testing.T) {
	simulator.Report(t, raftgrader.Grade(parts(), simulator.Longest))
}

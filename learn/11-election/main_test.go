package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/raftgrader"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

func TestMain(m *testing.M) { hang.Main(m) }

// This test grades the student's election code. Package raftgrader runs it in the simulator and
// reports the first rule that it breaks.
func TestElection_FollowsTheRulesThroughCrashesAndPartitions(t *testing.T) {
	simulator.Report(t, raftgrader.Grade(parts()))
}

package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/raftgrader"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

func TestMain(m *testing.M) { hang.Main(m) }

func TestSnapshots_FollowTheRulesThroughCrashesAndPartitions(t *testing.T) {
	simulator.Report(t, raftgrader.Grade(parts()))
}

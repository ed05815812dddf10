package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/learn/19-transactions/grader"
	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// TestMain runs the tests under a watchdog. If the student's code loops forever or deadlocks, the
// watchdog prints where it is stuck and exits, instead of waiting for the test timeout.
func TestMain(m *testing.M) { hang.Main(m) }

// This test grades the student's two-phase commit in package txn. grader.Grade simulates lost,
// delayed and duplicated messages as well as crashes, and checks the rules in README.md, such as
// that the first decision to commit or abort is final. simulator.Report fails the test if a rule
// was broken, and writes a diagram of that run to failure.html.
//
// Besides scripted runs, each stage of grading has 15 random runs. suite.Size raises that number to
// 300 in the long test suite.
func TestTransactions_FollowTheRules(t *testing.T) {
	simulator.Report(t, grader.Grade(grader.Student(), suite.Size(15, 300), simulator.Longest))
}

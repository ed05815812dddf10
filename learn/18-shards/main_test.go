package main

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/learn/18-shards/grader"
	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

func TestMain(m *testing.M) { hang.Main(m) }

// This test grades the student's code in package shards. Each part of grading includes 15 random
// runs, or 300 in the long test suite.
func TestShards_FollowTheRules(t *testing.T) {
	simulator.Report(t, grader.Grade(grader.Student(), suite.Size(15, 300)))
}

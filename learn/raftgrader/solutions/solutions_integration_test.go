//go:build integration || long

package solutions

import (
	"testing"

	grader "github.com/prakashpandey/vegadb/learn/raftgrader"
)

// This file continues solutions_test.go with tests that are too slow to run by default.

func TestGrade_NamesTheRuleThatAWrongSolutionBreaks(t *testing.T) {
	for _, mistake := range mistakes {
		t.Run(string(mistake.is), func(t *testing.T) {
			t.Parallel()
			failure := grader.Grade(mistake.is.parts(mistake.step), longest)
			if failure == nil {
				t.Fatalf("the grader accepted this incorrect solution, want the rule: %s", mistake.rule)
			}
			if failure.Rule != mistake.rule || failure.Story(1) == "" {
				t.Fatalf("the grader reported: %s\n%s\n%swant a nonempty trace and the rule: %s",
					failure.Rule, failure.Detail, failure.Story(15), mistake.rule)
			}
			t.Logf("seed %d, %d events: %s", failure.Plan.Seed, len(failure.Plan.Events), failure.Detail)
		})
	}
}

func TestGrade_AcceptsSolutionsThatAreWrittenDifferently(t *testing.T) {
	for _, correct := range []struct {
		step int
		is   variant
	}{
		{11, "correct"},
		{11, "asks for votes again"},
		{11, "has only three different timeouts"},
		{11, "resets its timer on any message from its leader"},
		{12, "correct"},
		{12, "appends an empty entry when elected"},
		{12, "commits only on its timer"},
		{13, "correct"},
		{16, "correct"},
		{17, "correct"},
	} {
		t.Run(string(correct.is), func(t *testing.T) {
			t.Parallel()
			if failure := grader.Grade(correct.is.parts(correct.step), longest); failure != nil {
				t.Errorf("step %d: the grader rejected a correct solution: %s\n%s\n%s",
					correct.step, failure.Rule, failure.Detail, failure.Story(30))
			}
		})
	}
}

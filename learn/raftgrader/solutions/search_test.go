//go:build long

package solutions

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/13-raft-store/store"
	reference16 "github.com/prakashpandey/vegadb/learn/16-raft-snapshots/snapshots"
	reference17 "github.com/prakashpandey/vegadb/learn/17-membership/membership"
	"github.com/prakashpandey/vegadb/learn/raft"
	grader "github.com/prakashpandey/vegadb/learn/raftgrader"
)

// These tests check that the Raft grader never rejects a correct solution. A solution is a
// raft.Parts, with one constructor for each piece that students write: elections, replication,
// storage and reads in steps 11 to 13 of the course, snapshots in step 16, and membership changes
// in step 17. This package contains a second solution besides the course's reference one. A variant
// names a version of it, and variant.parts(step) returns its pieces up to that step. grader.Grade
// simulates them under faults, and returns the first broken rule or nil.

// The rules for steps 11 to 13 of the course leave some design choices open. The graders for steps
// 16 and 17 must accept each of those choices too. Each variant below is a correct solution that
// makes one such choice.
func TestGrade_LaterStepsAcceptAllCorrectVariants(t *testing.T) {
	for _, is := range []variant{
		"asks for votes again", "has only three different timeouts", "resets its timer on any message " +
			"from its leader",
		"appends an empty entry when elected", "commits only on its timer", "compacts eagerly",
	} {
		for _, step := range []int{16, 17} {
			if failure := grader.Grade(is.parts(step), longest); failure != nil {
				t.Errorf("step %d: the grader rejected a correct solution that %s: %s\n%s\n%s",
					step, is, failure.Rule, failure.Detail, failure.Story(30))
			}
		}
	}
}

// This test combines the parts of both correct solutions in every way. A failure indicates either a
// bug in the framework or a false positive in the grader, which a student would eventually run
// into.
func TestSearch_AcceptsEveryCombinationOfCorrectSolutions(t *testing.T) {
	second := variant("correct").parts(17)
	first := store.Parts()
	first.Snapshots = reference16.New
	first.Membership = reference17.New
	names := []string{"first", "second"}
	// earlier supplies the parts for steps 11 to 13, and later those for steps 16 and 17. "first"
	// is the reference solution, and "second" is the one in this package.
	for i, earlier := range []raft.Parts{first, second} {
		for j, later := range []raft.Parts{first, second} {
			t.Run(names[j]+" on "+names[i], func(t *testing.T) {
				parts := earlier
				parts.Snapshots = later.Snapshots
				// Without a Membership part, the grader tests step 16. With one, it tests step 17.
				for _, parts.Membership = range []func(*raft.Core, func(raft.Command)) raft.Membership{
					nil, later.Membership,
				} {
					failure := grader.Grade(parts, longest)
					if failure == nil {
						// Try 200 random runs, which is more than Grade does.
						failure = grader.Search(parts, 200)
					}
					if failure != nil {
						t.Errorf("seed %d: the grader rejected a correct solution: %s\n%s\n%s",
							failure.Plan.Seed, failure.Rule, failure.Detail, failure.Story(30))
					}
				}
			})
		}
	}
}

//go:build integration || long

package grader

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/learn/19-transactions/txn"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// The solutions in this file behave like the second solution in solutions_test.go until they reach a
// threshold.

// groupFunc is a Group whose Apply method is a function.
type groupFunc func(txn.Op) txn.Reply

func (f groupFunc) Apply(op txn.Op) txn.Reply { return f(op) }

// forgetful returns a solution whose groups call forget for the first transactions once they have
// applied more than limit operations.
func forgetful(limit int, forget func(g *sharingGroup, id int)) Solution {
	s := bug("").solution()
	newGroup := s.NewGroup
	s.NewGroup = func() Group {
		g := newGroup().(*sharingGroup)
		count := 0
		return groupFunc(func(op txn.Op) txn.Reply {
			count++
			for id := 1; id <= 5 && count == limit; id++ {
				forget(g, id)
			}
			return g.Apply(op)
		})
	}
	return s
}

// impatientDriver stops sending operations of one kind after limit attempts. If assumed has a
// status, it then acts as if it had received that reply.
type impatientDriver struct {
	*serialDriver
	kind         txn.Kind
	limit, count int
	assumed      txn.Reply
}

func (d *impatientDriver) Tick(send func(int, txn.Op)) {
	d.serialDriver.Tick(func(group int, op txn.Op) {
		if op.Kind == d.kind {
			d.count++
		}
		if op.Kind != d.kind || d.count <= d.limit {
			send(group, op)
		} else if d.assumed.Status != 0 {
			d.Receive(group, op, d.assumed)
		}
	})
}

func impatientCoordinator(kind txn.Kind, limit int, assumed txn.Reply) Solution {
	s := bug("").solution()
	newCoordinator := s.NewCoordinator
	s.NewCoordinator = func(t txn.Transaction) Coordinator {
		driver := newCoordinator(t).(*serialDriver)
		return &impatientDriver{serialDriver: driver, kind: kind, limit: limit, assumed: assumed}
	}
	return s
}

func impatientRecovery(kind txn.Kind, limit int, assumed txn.Reply) Solution {
	s := bug("").solution()
	newRecovery := s.NewRecovery
	s.NewRecovery = func(id int, participants []int) Driver {
		driver := newRecovery(id, participants).(*serialDriver)
		return &impatientDriver{serialDriver: driver, kind: kind, limit: limit, assumed: assumed}
	}
	return s
}

func TestGrade_CatchesSolutionsThatGiveUpOrForget(t *testing.T) {
	aborted := txn.Reply{Status: txn.OK, Outcome: txn.Aborted}
	for _, length := range suite.Size([]int{simulator.Long}, simulator.Lengths(simulator.Longest)) {
		limit := length * 5 / 6
		for _, c := range []struct {
			name     string
			solution Solution
			plans    func(length int) []simulator.Plan
			rule     string
		}{
			{"forgets finished transactions",
				forgetful(limit, func(g *sharingGroup, id int) { delete(g.closed, id) }),
				groupEndurance, RuleLatePrepare},
			{"forgets decisions",
				forgetful(limit, func(g *sharingGroup, id int) { delete(g.decisions, id) }),
				groupEndurance, RuleDecision},
			{"lets locks expire",
				forgetful(limit, func(g *sharingGroup, id int) { delete(g.pending, id) }), groupEndurance, RuleTimeout},
			{"assumes an abort", impatientCoordinator(txn.Decide, limit, aborted), coordinatorEndurance, RuleReport},
			{"stops sending Finish",
				impatientCoordinator(txn.Finish, limit, txn.Reply{}), coordinatorEndurance, RuleEnds},
			{"recovery assumes an abort", impatientRecovery(txn.Decide, limit, aborted), recoveryEndurance, RuleObey},
			{"recovery stops sending Finish",
				impatientRecovery(txn.Finish, limit, txn.Reply{}), recoveryEndurance, RuleRecover},
		} {
			t.Run(fmt.Sprint(c.name, " after ", limit), func(t *testing.T) {
				plans := c.plans(length)
				for i := range plans {
					// Shrinking would take most of this test's time.
					plans[i].Fixed = true
				}
				result := simulator.Find(plans, c.solution.Build)
				if result == nil {
					t.Fatal("the grader accepted this incorrect solution")
				}
				if result.Rule != c.rule {
					t.Errorf("the grader reported %q (%s), want %q", result.Rule, result.Detail, c.rule)
				}
				if rows := strings.Count(result.Story(1000), "\n"); rows == 0 || rows > 70 {
					t.Errorf("the diagram has %d rows; want 1 to 70. It ends with:\n%s", rows, result.Story(12))
				}
			})
		}
	}
}

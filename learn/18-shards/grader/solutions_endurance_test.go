//go:build integration || long

package grader

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/learn/18-shards/shards"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// The solutions in this file behave like the alternative solution in solutions_test.go until they
// reach a threshold, or until they see the same text twice.

// groupFunc is a Group whose Apply method is a function.
type groupFunc func(shards.Op) shards.Reply

func (f groupFunc) Apply(op shards.Op) shards.Reply { return f(op) }

// sabotaged returns a solution whose groups call damage before each operation. count is the number
// of operations that the group has applied.
func sabotaged(damage func(g *flatGroup, op shards.Op, count int)) Solution {
	s := bug("").solution()
	newGroup := s.NewGroup
	s.NewGroup = func(owned []int) Group {
		g := newGroup(owned).(*flatGroup)
		count := 0
		return groupFunc(func(op shards.Op) shards.Reply {
			count++
			damage(g, op, count)
			return g.Apply(op)
		})
	}
	return s
}

// impatience filters the operations of a driver. After limit consecutive operations of one kind, it
// stops sending them. If assumesOK is set, it also makes up the reply.
type impatience struct {
	kind         shards.Kind
	limit, count int
	assumesOK    bool
}

func (i *impatience) tick(d Driver, send func(int, shards.Op)) {
	d.Tick(func(group int, op shards.Op) {
		i.count++
		if op.Kind != i.kind {
			i.count = 0
		}
		if i.count <= i.limit {
			send(group, op)
		} else if i.assumesOK {
			d.Receive(group, op, shards.Reply{Status: shards.OK})
		}
	})
}

type impatientMover struct {
	Mover
	impatience
}

func (m *impatientMover) Tick(send func(int, shards.Op)) { m.tick(m.Mover, send) }

type impatientClient struct {
	Client
	impatience
}

func (c *impatientClient) Tick(send func(int, shards.Op)) { c.tick(c.Client, send) }

// solution returns a solution in which the driver that sends i.kind is impatient.
func (i impatience) solution() Solution {
	s := bug("").solution()
	newMover, newClient := s.NewMover, s.NewClient
	s.NewMover = func(r shards.Register) Mover { return &impatientMover{newMover(r), i} }
	s.NewClient = func(id int, r shards.Register) Client { return &impatientClient{newClient(id, r), i} }
	return s
}

func TestGrade_CatchesSolutionsThatGiveUpOrForget(t *testing.T) {
	// The drivers send on every third Tick, so they reach a given number of retries three times later.
	for _, length := range suite.Size([]int{simulator.Long}, simulator.Lengths(simulator.Longer)) {
		limit := length / 4
		for _, c := range []struct {
			name     string
			solution Solution
			plans    func(length int) []simulator.Plan
			rule     string
		}{
			{"evicts sessions", sabotaged(func(g *flatGroup, _ shards.Op, _ int) {
				if len(g.sessions) > limit {
					delete(g.sessions, [2]int{0, 1})
				}
			}), groupEndurance, RuleOnce},
			{"thaws a frozen shard", sabotaged(func(g *flatGroup, _ shards.Op, count int) {
				if _, frozen := g.outbox[0]; frozen && count > limit && len(g.sessions) < 3 {
					g.owns[0] = true
				}
			}), groupEndurance, RuleFreeze},
			{"forgets old moves", sabotaged(func(g *flatGroup, op shards.Op, _ int) {
				delete(g.seen, [2]int{op.Move - limit, int(shards.Install)})
			}), groupEndurance, RuleRepeat},
			{"stops sending Freeze",
				impatience{kind: shards.Freeze, limit: limit}.solution(), moverEndurance, RuleSucceed},
			{"assumes that Install has committed",
				impatience{kind: shards.Install, limit: limit, assumesOK: true}.solution(), moverEndurance, RuleComplete},
			{"assumes that Drop has committed",
				impatience{kind: shards.Drop, limit: limit, assumesOK: true}.solution(), moverEndurance, RuleComplete},
			{"stops sending Get", impatience{kind: shards.Get, limit: limit}.solution(), clientEndurance, RuleProgress},
			{"assumes that Append has committed",
				impatience{kind: shards.Append, limit: limit, assumesOK: true}.solution(),
				clientEndurance, RuleLinearizable},
		} {
			t.Run(fmt.Sprint(c.name, " after ", limit), func(t *testing.T) {
				plans := c.plans(length)
				for i := range plans {
					// Shrinking would take most of this test's time.
					plans[i].Fixed = true
				}
				result := simulator.Find(plans, c.solution.Build)
				if result == nil || result.Rule != c.rule {
					t.Fatalf("Find() = %+v, want the rule %q", result, c.rule)
				}
				if rows := strings.Count(result.Story(1000), "\n"); rows == 0 || rows > 60 {
					t.Errorf("the diagram has %d rows; want 1 to 60. It ends with:\n%s", rows, result.Story(12))
				}
			})
		}
	}
}

func TestGrade_CatchesAGroupThatRecognizesARetryByItsText(t *testing.T) {
	s := sabotaged(func(g *flatGroup, op shards.Op, _ int) {
		id := [2]int{shards.ShardOf(op.Key + "a"), op.Client}
		isNew := op.Kind == shards.Append && op.Seq > g.sessions[id].Seq
		// Spare the grader's probes, so that a plan has to repeat a text.
		if isNew && op.Value != "<0>" && strings.HasSuffix(g.values[op.Key], op.Value) {
			g.sessions[id] = shards.Session{Seq: op.Seq, Value: g.values[op.Key]}
		}
	})
	if result := simulator.Find(slices.Concat(parts(0, 0)...), s.Build); result == nil || result.Rule != RuleOnce {
		t.Errorf("Find() = %+v, want the rule %q", result, RuleOnce)
	}
}

//go:build integration || long

package solutions

import (
	"testing"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
	grader "github.com/prakashpandey/vegadb/learn/raftgrader"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// The solutions in this file behave like the correct variant until they reach a threshold, or until
// they see the same data twice. Each type wraps one part, and calls a function before one of its
// methods.

// threshold is below the length of the shortest endurance runs.
const threshold = simulator.Short * 5 / 6

// streak counts how many times in a row a condition has held.
type streak int

// exceeds reports whether the condition has held more than threshold times in a row.
func (s *streak) exceeds(condition bool) bool {
	*s++
	if !condition {
		*s = 0
	}
	return *s > threshold
}

type tickingElection struct {
	*election
	streak
	beforeTick func(*tickingElection)
}

func (e *tickingElection) Tick() {
	e.beforeTick(e)
	e.election.Tick()
}

func withElection(beforeTick func(*tickingElection)) raft.Parts {
	parts := variant("correct").parts(11)
	build := parts.Election
	parts.Election = func(core *raft.Core) raft.Election {
		return &tickingElection{election: build(core).(*election), beforeTick: beforeTick}
	}
	return parts
}

type tickingReplication struct {
	*replication
	streak
	beforeTick func(*tickingReplication)
}

func (r *tickingReplication) Tick() {
	r.beforeTick(r)
	r.replication.Tick()
}

func withReplication(step int, beforeTick func(*tickingReplication)) raft.Parts {
	parts := variant("correct").parts(step)
	build := parts.Replication
	parts.Replication = func(core *raft.Core) raft.Replication {
		return &tickingReplication{replication: build(core).(*replication), beforeTick: beforeTick}
	}
	return parts
}

type tickingMembership struct {
	*membership
	streak
	beforeAdvance func(*tickingMembership)
}

func (m *tickingMembership) Advance() {
	m.beforeAdvance(m)
	m.membership.Advance()
}

func withMembership(beforeAdvance func(*tickingMembership)) raft.Parts {
	parts := variant("correct").parts(17)
	build := parts.Membership
	parts.Membership = func(core *raft.Core, propose func(raft.Command)) raft.Membership {
		return &tickingMembership{membership: build(core, propose).(*membership), beforeAdvance: beforeAdvance}
	}
	return parts
}

// sessionsFunc is a raft.Sessions whose Apply method is a function.
type sessionsFunc func(raft.Command, func() protocol.Reply) protocol.Reply

func (f sessionsFunc) Apply(command raft.Command, execute func() protocol.Reply) protocol.Reply {
	return f(command, execute)
}

// withSessions returns parts whose sessions are a table of at most limit replies.
func withSessions(limit int, key func(raft.Command) raft.Command) raft.Parts {
	parts := variant("correct").parts(13)
	parts.Sessions = func() raft.Sessions {
		replies := map[raft.Command]protocol.Reply{}
		return sessionsFunc(func(command raft.Command, execute func() protocol.Reply) protocol.Reply {
			if len(replies) > limit {
				clear(replies)
			}
			if _, seen := replies[key(command)]; !seen {
				replies[key(command)] = execute()
			}
			return replies[key(command)]
		})
	}
	return parts
}

func wholeCommand(c raft.Command) raft.Command { return c }

func withoutSeq(c raft.Command) raft.Command {
	c.Seq = 0
	return c
}

// smallSnapshots leaves the sessions out of a snapshot if there are many of them.
type smallSnapshots struct{ *snapshots }

func (s smallSnapshots) Compact(applied int, table func() string) (raft.Snapshot, bool) {
	snapshot, taken := s.snapshots.Compact(applied, table)
	if len(s.replies) > threshold {
		snapshot.Sessions = ""
	}
	return snapshot, taken
}

func withSmallSnapshots() raft.Parts {
	parts := variant("correct").parts(16)
	build := parts.Snapshots
	parts.Snapshots = func(core *raft.Core) raft.Snapshots { return smallSnapshots{build(core).(*snapshots)} }
	return parts
}

func TestEndure_CatchesSolutionsThatGiveUpOrForget(t *testing.T) {
	for _, c := range []struct {
		name, rule string
		parts      raft.Parts
	}{
		{"stops campaigning", grader.RuleTimeout, withElection(func(e *tickingElection) {
			if e.exceeds(e.Role == raft.Candidate) {
				e.elapsed = 0
			}
		})},
		{"steps down after a long term", grader.RuleKeepLeading, withElection(func(e *tickingElection) {
			if e.exceeds(e.Role == raft.Leader) {
				e.Role = raft.Follower
			}
		})},
		{"assumes a commit", grader.RuleCommitMajority, withReplication(12, func(r *tickingReplication) {
			if r.exceeds(r.Role == raft.Leader && r.Commit < r.LastIndex()) {
				r.Commit = r.LastIndex()
			}
		})},
		{"resends only recent entries", grader.RuleReplicate, withReplication(12, func(r *tickingReplication) {
			for id := range r.next {
				r.next[id] = max(r.next[id], r.LastIndex()-threshold)
			}
		})},
		{"remembers only recent writes", grader.RuleOnce, withSessions(threshold, wholeCommand)},
		{"recognizes a retry by its data", grader.RuleExecute, withSessions(simulator.Longest, withoutSeq)},
		{"limits the sessions in a snapshot", grader.RuleKeepSessions, withSmallSnapshots()},
		{"stops waiting for a learner", grader.RuleCatchUp, withMembership(func(m *tickingMembership) {
			if p := m.current(); m.exceeds(p.Next != 0 && !p.Joint) {
				m.matched[5] = m.LastIndex()
			}
		})},
		{"stops waiting for its removal to commit", grader.RuleStepDown, withMembership(func(m *tickingMembership) {
			if m.exceeds(!m.current().voters().Has(m.ID)) {
				m.Role = raft.Follower
				m.Leader = 0
			}
		})},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			failure := grader.Endure(c.parts, simulator.Short)
			if failure == nil {
				t.Fatalf("the grader accepted this incorrect solution, want the rule: %s", c.rule)
			}
			if failure.Rule != c.rule {
				t.Errorf("the grader reported: %s\n%s\nwant the rule: %s", failure.Rule, failure.Detail, c.rule)
			}
		})
	}
}

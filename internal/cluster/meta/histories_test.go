//go:build integration || long

package meta

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests run the controller through random histories of failures and operator commands, using
// the simulated Raft groups in sim_test.go.

var seeds = flag.Int("seeds", suite.Size(15, 150), "number of random cluster histories to simulate")

func TestController_ConvergesAfterRandomEvents(t *testing.T) {
	for seed := range *seeds {
		runRandomHistory(labeled{t, fmt.Sprintf("seed %d: ", seed)}, seeded(uint64(seed)))
	}
}

// Nodes fail, stay down for longer than replace-after, and come back, without any operator action.
// No group may lose a voter along the way, except that the meta group may shrink to three voters
// if the members that have not been replaced cannot safely provide five (see desiredMetaVoters).
func TestController_NeverRemovesAVoterWithoutAReplacement(t *testing.T) {
	for seed := range *seeds {
		t := labeled{t, fmt.Sprintf("seed %d: ", seed)}
		draw := seeded(uint64(seed))
		s := grow(t, draw, 2+draw(6), 1+draw(6), 1+draw(5))
		var before []int
		for _, g := range s.groups {
			before = append(before, len(votersOf(g.config)))
		}
		allowShrinking := func() {
			remaining := 0
			inZone := map[string]int{}
			for _, m := range s.Members {
				if m.Up() || s.hostedPartition(m.ID) >= 0 {
					remaining++
					inZone[m.Zone]++
				}
			}
			if remaining < manyVoters || fewVotersSafer(inZone) {
				before[0] = min(before[0], fewVoters)
			}
		}
		s.check = func() {
			allowShrinking()
			for group, g := range s.groups {
				if voters := votersOf(g.config); len(voters) < before[group] {
					t.Fatalf("group %d had %d voters, and now has only %v", group, before[group], voters)
				}
			}
		}
		for range 30 {
			s.up[s.Members[draw(len(s.Members))].ID] = draw(5) < 3
			// Half of the time, skip a whole grace period, so that nodes that are down count as
			// dead.
			s.nowMs += int64(draw(2)) * s.graceMs
			// A member can return between the decision to shrink and the configuration change.
			for range draw(30) {
				allowShrinking()
				s.run(1)
			}
			allowShrinking()
		}
		for id := range s.up {
			s.up[id] = true
		}
		s.runToConvergence()
	}
}

// Nodes die one after another and are never removed. As long as enough nodes remain to hold all
// replicas, the dead ones must count toward no majority. They must count again once they return.
func TestController_ExcludesReplacedMembersUntilTheyReturn(t *testing.T) {
	for seed := range *seeds {
		t := labeled{t, fmt.Sprintf("seed %d: ", seed)}
		draw := seeded(uint64(seed))
		nodes := 4 + draw(5)
		s := grow(t, draw, nodes, 1+draw(6), 3)
		settle := func() {
			s.run(150)
			for _, m := range s.Members {
				if up := s.up[m.ID]; m.Excluded == up || (!up && s.remainingRole(m.ID) != "") {
					t.Fatalf("node %v has up = %v, excluded = %v and the role %q, want only dead nodes excluded",
						m.ID, up, m.Excluded, s.remainingRole(m.ID))
				}
			}
		}
		for n := range nodes - 3 {
			s.up[nodeID(n)] = false
			settle()
		}
		for id := range s.up {
			s.up[id] = true
		}
		settle()
		s.runToConvergence()
	}
}

// labeled prefixes fatal failure messages with a label, to show which seed failed.
type labeled struct {
	*testing.T
	label string
}

func (l labeled) Fatalf(format string, args ...any) {
	l.Helper()
	l.T.Fatalf(l.label+format, args...)
}

// runRandomHistory subjects a cluster to random events, and checks that it converges afterward.
func runRandomHistory(t tb, draw func(int) int) {
	s := newSim(t, draw, 1+draw(12), 1+draw(5))
	s.rules.Auto = draw(2) == 0
	for range draw(80) {
		s.randomEvent()
		for range draw(12) {
			s.tick()
			s.control()
		}
	}
	// Restart every node that has not been removed, so that the controller has nothing to wait for.
	for id := range s.up {
		s.up[id] = !s.Tombstoned(id)
	}
	if s.lostGroup() {
		return
	}
	s.must(t, &Resume{})
	s.runToConvergence()
}

// lostGroup reports whether some group has no live majority. Once all nodes have been restarted,
// that can only be the result of an operator's forced removals.
func (s *sim) lostGroup() bool {
	return slices.ContainsFunc(s.groups, func(g *simGroup) bool { return !s.liveMajority(g.config) })
}

// randomEvent performs one random action, such as a node failure, a restart or an operator command.
func (s *sim) randomEvent() {
	id := s.Members[s.randN(len(s.Members))].ID
	if !s.liveMajority(s.groups[0].config) {
		s.up[id] = !s.Tombstoned(id) // no progress is possible until a node returns
		return
	}
	switch s.randN(14) {
	case 0, 1:
		if s.nextNode < 9 {
			s.joinNext()
		}
	case 2, 3:
		s.up[id] = false
	case 4, 5:
		s.up[id] = !s.Tombstoned(id)
	case 6:
		s.do(s.t, &Drain{id})
	case 7:
		s.do(s.t, &Undrain{id})
	case 8:
		s.do(s.t, &Remove{Node: id})
	case 9:
		if !s.up[id] {
			s.do(s.t, &Remove{Node: id, Force: true})
		}
	case 10:
		s.do(s.t, &Pause{})
	case 11:
		s.do(s.t, &Resume{})
	case 12:
		s.do(s.t, &SetReplicas{1 + s.randN(5)})
	case 13:
		s.nowMs += s.graceMs
	}
}

package meta

import "testing"

// These tests check that the controller, which assigns replicas to nodes, spreads each Raft group's
// voters across failure zones, even in the intermediate steps of a move. Group 0 is the meta group,
// which stores the cluster's metadata and has three voters (fewVoters) or five (manyVoters). The
// other groups are partitions.
//
// The tests use the simulator in sim_test.go, which calls s.check after every configuration change.
// grow(t, random, nodes, partitions, replicas) returns a settled cluster, and s.grow(n) extends it
// to n nodes. New nodes are assigned to three zones in rotation, unless s.zone is set.

// checkZones fails the test if the loss of a single zone would leave any group without a majority.
func (s *sim) checkZones() {
	s.t.Helper()
	for g, group := range s.groups {
		voters := votersOf(group.config)
		inZone := map[string]int{}
		if g == 0 && len(voters) == fewVoters+1 {
			// The meta group passes through four voters on its way between three and five. With
			// three zones, one zone must then hold half of them.
			continue
		}
		for _, r := range voters {
			zone := s.Member(r.Node).Zone
			if inZone[zone]++; 2*inZone[zone] >= len(voters) {
				s.t.Fatalf("group %d would lose its majority without %s: %v", g, zone, group.config)
			}
		}
	}
}

// With four of six nodes in one zone, five voters would have a majority there, so the meta group
// must keep three. It may grow to five once the other zones have more nodes.
func TestZones_MetaGroupSurvivesTheLossOfAnyZone(t *testing.T) {
	s := grow(t, seeded(1), 3, 2, 3)
	s.zone = func(int) string { return "zone 0" }
	s.check = s.checkZones
	s.grow(6)
	s.zone = nil
	if s.grow(9); len(votersOf(s.Meta.Actual)) != manyVoters {
		t.Errorf("with several nodes in each zone, the voters are %v, want 5", votersOf(s.Meta.Actual))
	}
}

//go:build integration || long

package meta

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// These tests cover View.LeadersTogether, which places partition leaders on the node that leads
// partition 0 and therefore coordinates cross-partition transactions. They run the controller
// against simulated Raft groups (see sim_test.go).
//
// growInOneZone(t, nodes, partitions, replicas) returns a balanced cluster, and s.together sets the
// option. runToConvergence runs the controller until it has nothing left to change. A placement's
// Target lists the replicas that the controller has chosen for a partition, with the preferred
// leader first.

// checkTogether checks that every partition with a replica on the coordinator's node prefers the
// same nodes as partition 0, in the same order. It returns the coordinator's node.
//
// For example, if partition 0 prefers the nodes A, B, C, then a partition on A, C and D must prefer
// A, C, D. A partition without a replica on A may use any order.
func (s *sim) checkTogether() (coordinator ring.NodeID) {
	s.t.Helper()
	// A target lists its replicas in order of leader preference, so order[0] is the coordinator.
	order := nodesOf(s.Placements[0].Target)
	for i := range s.Placements {
		nodes := nodesOf(s.Placements[i].Target)
		shared := slices.DeleteFunc(slices.Clone(order), func(id ring.NodeID) bool { return !slices.Contains(nodes, id) })
		if slices.Contains(nodes, order[0]) && !slices.Equal(nodes[:len(shared)], shared) {
			s.t.Fatalf("partition %d has the leader order %v, want it to follow partition 0's order %v",
				i, nodes, order)
		}
	}
	return order[0]
}

// Turning LeadersTogether on and off again must change only the leader preferences, without
// creating any replicas.
func TestPlan_LeadersAreColocatedAndSpreadWithoutAMove(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		// The cluster has 15 partitions with 3 replicas each, so leaders divide evenly among 3 or 5
		// nodes.
		s := growInOneZone(t, nodes, 15, 3)
		before := s.Clone()
		s.together = true
		s.runToConvergence()
		coordinator := s.checkTogether()
		for i := range s.Placements {
			old := before.Placements[i].Target
			if (i == 0 || !onNode(old, coordinator)) && !slices.Equal(old, s.Placements[i].Target) {
				t.Errorf("%d nodes: partition %d was reordered unnecessarily", nodes, i)
			}
		}
		s.together = false
		s.runToConvergence()
		if leads, _ := s.countByNode(); leads[coordinator] != 15/nodes || s.created > 0 {
			t.Errorf("%d nodes: after spreading, the coordinator leads %d partitions and %d replicas were "+
				"created, want %d and 0",
				nodes, leads[coordinator], s.created, 15/nodes)
		}
	}
}

func TestPlan_LeadersStayTogetherWhenTheMembersChange(t *testing.T) {
	for name, c := range map[string]struct {
		event func(s *sim, coordinator ring.NodeID)
		// leaves is true if the event must make the coordinator's node give up all leadership.
		leaves bool
	}{
		"drain":  {func(s *sim, id ring.NodeID) { s.must(s.t, &Drain{id}) }, true},
		"remove": {func(s *sim, id ring.NodeID) { s.must(s.t, &Remove{Node: id}) }, true},
		"death":  {func(s *sim, id ring.NodeID) { s.up[id] = false }, true},
		"join":   {func(s *sim, _ ring.NodeID) { s.joinNext() }, false},
	} {
		for _, nodes := range []int{3, 5} {
			s := growInOneZone(t, nodes, 12, 3)
			s.together = true
			s.runToConvergence()
			old := s.checkTogether()
			c.event(s, old)
			s.run(30) // long enough for a silent node to be declared dead
			s.runToConvergence()
			coordinator := s.checkTogether()
			if leads, _ := s.countByNode(); c.leaves && (coordinator == old || leads[old] > 0) {
				t.Errorf("%s, %d nodes: the old coordinator is the preferred leader of %d partitions, want 0",
					name, nodes, leads[old])
			}
		}
	}
}

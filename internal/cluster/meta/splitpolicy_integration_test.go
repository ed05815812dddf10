//go:build integration || long

package meta

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues splitpolicy_test.go with tests that are too slow to run by default.
//
// The tests run the policy in a simulated cluster (see sim_test.go). growInOneZone(t, nodes,
// partitions, replicas) creates the cluster, and s.grow(n) adds nodes until there are n and waits
// for all splits and moves to finish.

func TestSplitPolicy_EveryNodeOfAGrowingClusterLeadsAndHasItsShare(t *testing.T) {
	s := growInOneZone(t, 1, 1, 3)
	s.rules.Auto = true
	// Each pair is a number of nodes and the expected number of partitions.
	for _, step := range [][2]int{{3, 1}, {4, 8}, {7, 16}, {12, 16}, {20, 32}, {24, 32}}[:suite.Size(3, 6)] {
		nodes := step[0]
		partitions := step[1]
		if s.grow(nodes); len(s.Placements) != partitions {
			t.Fatalf("%d nodes have %d partitions, want %d", nodes, len(s.Placements), partitions)
		}
		leads, holds := s.countByNode()
		for id, replicas := range holds { // all partitions have the same size
			share := float64(replicas*nodes) / float64(3*partitions)
			if len(holds) != nodes || share < 0.75 || share > 1.25 || (leads[id] == 0 && nodes > 3) {
				t.Errorf("%d nodes: one of the %d nodes with replicas holds %.2f of the mean and leads %d "+
					"partitions, want all nodes to hold 0.75 to 1.25 and to lead",
					nodes, len(holds), share, leads[id])
			}
		}
	}
}

// A split copies the data that it moves, so a nearly full node can split off only freeSlots slots
// at a time. Even so, after growing from three nodes to five, each node must hold close to its fair
// share: three replicas of every slot, divided by five.
func TestSplitPolicy_NearlyFullNodesSpreadTheirDataEvenly(t *testing.T) {
	for _, freeSlots := range []int{ring.Slots / 3, ring.Slots / 6, ring.Slots / 11, ring.Slots / 20} {
		s := growInOneZone(t, 3, 1, 3)
		s.rules.Auto = true
		s.freeSlots = freeSlots
		s.grow(5)
		held := map[ring.NodeID]int{}
		for i, pl := range s.Placements {
			first, last := s.Slots().Range(i)
			for _, r := range pl.Target {
				held[r.Node] += int(last-first) + 1
			}
		}
		for _, slots := range held {
			if share := float64(5*slots) / (3 * ring.Slots); len(held) != 5 || share < 0.8 || share > 1.25 {
				t.Errorf("with memory for %d slots, one of %d nodes has %.2f of the mean in %d partitions, want 0.8 to 1.25",
					freeSlots, len(held), share, len(s.Placements))
			}
		}
	}
}

// With PerNode set to 3, five nodes need 15 partitions, and no partition may be left much wider
// than the rest.
func TestSplitPolicy_PartitionsPerNodeAreReachedFromAnyNumber(t *testing.T) {
	for _, initial := range []int{1, 12} {
		s := newSim(t, seeded(1), initial, 2)
		s.rules.PerNode = 3
		if s.grow(5); len(s.Placements) != 15 {
			t.Errorf("a cluster that started with %d partitions has %d, want 15", initial, len(s.Placements))
		}
		for i := range s.Placements {
			if first, last := s.Slots().Range(i); last-first >= ring.Slots/8 {
				t.Errorf("partition %d has the slots %d to %d, want at most an eighth of all slots", i, first, last)
			}
		}
	}
}

//go:build integration || long

package meta

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues splitpolicy_test.go with tests that are too slow to run by default.
//
// The tests run the policy in a simulated cluster (see sim_test.go). growInOneZone(t, nodes,
// partitions, replicas) creates the cluster, and s.grow(n) adds nodes until there are n and waits
// for all splits and moves to finish.

// slotsByNode returns the number of slots that each node stores.
func (s *sim) slotsByNode() map[ring.NodeID]int {
	held := map[ring.NodeID]int{}
	for i, pl := range s.Placements {
		first, last := s.Slots().Range(i)
		for _, r := range pl.Target {
			held[r.Node] += int(last-first) + 1
		}
	}
	return held
}

// checkSpread fails the test unless every node stores between 0.75 and 1.25 times the mean.
func (s *sim) checkSpread() {
	held := s.slotsByNode()
	for _, m := range s.Members {
		if share := float64(held[m.ID]*len(s.Members)) / (3 * ring.Slots); share < 0.75 || share > 1.25 {
			s.t.Fatalf("one of %d nodes holds %.2f of the mean in %d partitions, want 0.75 to 1.25",
				len(s.Members), share, len(s.Placements))
		}
	}
}

func TestSplitPolicy_GrowingClusterSplitsOnlyAsFarAsBalanceNeeds(t *testing.T) {
	sizes := []int{6, 12, 20}
	for _, tc := range []struct {
		zones, oneByOne bool
		want            []int // partitions at each size
	}{
		{false, false, []int{2, 4, 16}},
		{true, false, []int{2, 4, 16}},
		{false, true, []int{4, 16, 16}},
		{true, true, []int{2, 8, 16}},
	} {
		s := withAutoSplits(t, seeded(1), tc.zones)
		for i, nodes := range sizes {
			for tc.oneByOne && s.nextNode < nodes {
				s.grow(s.nextNode + 1)
			}
			if s.grow(nodes); len(s.Placements) != tc.want[i] {
				t.Errorf("%+v: %d nodes have %d partitions, want %d", tc, nodes, len(s.Placements), tc.want[i])
			}
			s.checkSpread()
		}
	}
}

// However the cluster gets there, its data must be spread evenly at 6, 12 and 20 nodes.
func TestSplitPolicy_DataSpreadsEvenlyAfterAnyGrowth(t *testing.T) {
	for seed := range uint64(suite.Size(4, 100)) {
		draw := seeded(seed)
		s := withAutoSplits(t, draw, seed%2 == 0)
		for _, nodes := range []int{6, 12, 20} {
			for s.nextNode < nodes {
				s.grow(s.nextNode + 1 + draw(nodes-s.nextNode))
			}
			s.checkSpread()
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
		held := s.slotsByNode()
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

// A replacement leaves the cluster as large as it was, so it must not cause a split. Without zones,
// adding the new node first looks like growth, unless the cluster is paused.
func TestSplitPolicy_ReplacingANodeCausesNoSplit(t *testing.T) {
	for seed := range uint64(suite.Size(12, 300)) {
		draw := seeded(seed)
		zones := draw(2) == 0
		s := withAutoSplits(t, draw, zones)
		s.graceMs = DefaultGraceMs
		nodes := 3 * (1 + draw(4))
		procedures := []string{"pause add remove resume", "kill add force"}
		if nodes > 3 {
			procedures = append(procedures, "remove add", "kill force add")
		}
		if zones {
			procedures = append(procedures, "add remove")
		}
		before := len(s.grow(nodes).Placements)
		steps := procedures[draw(len(procedures))]
		s.replaceNode(nodeID(draw(nodes)), steps)
		if len(s.Placements) != before || len(s.Members) != nodes {
			t.Fatalf("seed %d: after %q, %d nodes have %d partitions, want %d and %d as before",
				seed, steps, len(s.Members), len(s.Placements), nodes, before)
		}
	}
}

// Whichever partitions are busy, no node may lead two of them while a replica of one of the two leads
// none. The leaders must then stay in place while the load comes and goes.
func TestPlan_SpreadsTheLeadersOfBusyPartitionsWithoutFlapping(t *testing.T) {
	for seed := range uint64(suite.Size(12, 300)) {
		draw := seeded(seed)
		nodes := 3 + draw(4)
		partitions := 2 + draw(11)
		s := growInOneZone(t, nodes, partitions, 3)
		s.losesSettings = false
		busy := rand.New(rand.NewPCG(seed, 0)).Perm(partitions)[:2+draw(min(nodes, partitions)-1)]
		leadersUnder := func(load int64) (leaders []ring.NodeID) {
			s.busy = map[int]int64{}
			for _, p := range busy {
				s.busy[p] = load
			}
			s.runToConvergence()
			for _, pl := range s.Placements {
				leaders = append(leaders, pl.Target[0].Node)
			}
			return leaders
		}
		leaders := leadersUnder(oneCore / 4)
		leadsBusy := map[ring.NodeID]int{}
		for _, p := range busy {
			leadsBusy[leaders[p]]++
		}
		for _, p := range busy {
			idle := slices.ContainsFunc(s.Placements[p].Target, func(r Replica) bool { return leadsBusy[r.Node] == 0 })
			if idle && leadsBusy[leaders[p]] > 1 {
				t.Fatalf("seed %d: the leader of partition %d leads %d busy partitions although a replica is idle",
					seed, p, leadsBusy[leaders[p]])
			}
		}
		if !Forecast(s.State, ViewOf(s.State)).KeepsTargets {
			t.Fatal("KeepsTargets = false after the leaders have moved, want true")
		}
		for _, load := range []int64{minBusy / 2, oneCore, 0, oneCore / 4} {
			if got := leadersUnder(load); !slices.Equal(got, leaders) {
				t.Fatalf("at a load of %v, the leaders changed from %v to %v", load, leaders, got)
			}
		}
	}
}

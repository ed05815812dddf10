package meta

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover the policy that decides when to split a partition, which owns a range of hash
// slots, in two. The reasons to split are balance (too few partitions to use all nodes evenly),
// size and load. An obstacle postpones the split, for example if memory is short or if many
// requests would then span two partitions.
//
// The first test calls the policy directly. The others run it in a simulated cluster (see
// sim_test.go). growInOneZone(t, nodes, partitions, replicas) creates the cluster, and s.grow(n)
// adds nodes until there are n and waits for all splits and moves to finish.

// spread returns the slots of 64 evenly distributed keys in a partition of the given width that
// starts at slot 0.
func spread(width int) (slots []uint16) {
	for i := range 64 {
		slots = append(slots, uint16(i*width/64))
	}
	return slots
}

// Each case judges a partition that owns the first width slots, in a cluster with three replicas
// per partition. By default, the partition is idle and holds 600 evenly spread bytes. It counts as
// large from 1000 bytes, and as hot from 100 requests per second. A request "crosses" if it has
// keys in both halves of the partition. The expected verdict consists of the reason, the obstacle
// and the slot at which to split.
func TestSplitPolicy_SplitsOnlyWhereItHelps(t *testing.T) {
	const all, half, eighth = ring.Slots, ring.Slots / 2, ring.Slots / 8
	rules := SplitRules{Auto: true, Bytes: 1000, PerSecond: 100}
	// busy is one minute of requests at the hot threshold, half of them for the upper half of the
	// slots.
	busy := Requests{All: 6000, PerSecond: 100, Upper: 3000}
	load := func(r Requests) func(*Usage) { return func(u *Usage) { u.Recent, u.Minute = r, r } }
	crossPartition := func(n int64) func(*Usage) { return load(Requests{All: 100, Upper: 20, CrossPartition: n}) }
	large := func(u *Usage) { u.Bytes = 1000 }
	largeIn := func(slots ...uint16) func(*Usage) { return func(u *Usage) { u.Bytes, u.Slots = 1000, slots } }
	// hugeInUpperHalf puts half of the data into one huge collection in slot 15000. It exceeds what
	// the memory limit allows a split to copy (FreeBytes), so the verdict depends on spare, the
	// memory left in the process budget.
	hugeInUpperHalf := func(spare int64) func(*Usage) {
		return func(u *Usage) {
			u.Shared = slices.Repeat([]uint16{15000}, 64)
			u.Slots = append(u.Slots, u.Shared...)
			u.FreeBytes = 250
			u.SpareBytes = spare
		}
	}
	for _, tc := range []struct {
		name         string
		nodes, width int
		others       int64 // requests per second to other partitions
		change       func(*Usage)
		want         SplitVerdict
	}{
		// The columns are name, nodes, width, others, change and want. An empty verdict means that
		// there is no reason to split. For example, with "a fourth node", one partition with three
		// replicas cannot use every node, so it is split in half for balance.
		{"every node has all data", 3, all, 0, nil, SplitVerdict{}},
		{"a fourth node", 4, all, 0, nil, SplitVerdict{ForBalance, NoObstacle, half}},
		{"20 nodes, 16 partitions", 20, all / 16, 0, nil, SplitVerdict{ForBalance, NoObstacle, all / 32}},
		{"20 nodes, 32 partitions", 20, all / 32, 0, nil, SplitVerdict{}},
		{"7 nodes, 8 partitions", 7, all / 8, 0, nil, SplitVerdict{ForBalance, NoObstacle, all / 16}},
		// Crossing requests prevent an optional split once they make up 40% of all requests.
		{"some requests cross", 5, all, 0, crossPartition(39), SplitVerdict{ForBalance, NoObstacle, half}},
		{"many requests cross", 5, all, 0, crossPartition(40), SplitVerdict{ForBalance, RequestsCross, 0}},
		{"not observed yet", 5, all, 0, func(u *Usage) { u.Observed = false }, SplitVerdict{ForBalance, Unobserved, 0}},
		{"never used", 5, all, 0, func(u *Usage) { *u = Usage{} }, SplitVerdict{ForBalance, NoObstacle, half}},
		// The upper half (300 bytes) does not fit in the free memory, so only the top quarter is
		// split off.
		{"a quarter fits", 5, all, 0, func(u *Usage) { u.FreeBytes = 200 },
			SplitVerdict{ForBalance, NoObstacle, all * 3 / 4}},
		{"no free memory", 5, all, 0, func(u *Usage) { u.FreeBytes = -1 }, SplitVerdict{ForBalance, NoMemory, 0}},
		{"the remainder of such a split", 5, all * 3 / 4, 0, nil, SplitVerdict{ForBalance, NoObstacle, half}},
		{"large, on every node", 3, all, 0, large, SplitVerdict{}},
		{"near its capacity", 3, all, 0, func(u *Usage) { u.Capacity = 2400 }, SplitVerdict{ForSize, NoObstacle, half}},
		{"large", 5, eighth, 0, large, SplitVerdict{ForSize, NoObstacle, eighth / 2}},
		{"large, not measured yet", 5, eighth, 0, largeIn(), SplitVerdict{ForSize, Unobserved, 0}},
		{"large, and requests cross", 5, all, 0, func(u *Usage) { crossPartition(100)(u); large(u) },
			SplitVerdict{ForSize, NoObstacle, half}},
		// Five of the six samples are in slot 7, and a split cannot divide a slot.
		{"large, one huge key", 5, eighth, 0, largeIn(7, 7, 7, 7, 7, 2000), SplitVerdict{}},
		{"large, no memory for a huge key", 5, eighth, 0, func(u *Usage) { largeIn(7, 7, 7, 7, 7, 7, 1030, 1030, 1030, 1030, 1030, 1030)(u); u.FreeBytes = 400 },
			SplitVerdict{ForSize, NoMemory, 0}},
		{"a huge collection exceeds the limit", 5, all, 0, hugeInUpperHalf(1000),
			SplitVerdict{ForBalance, NoObstacle, half}},
		{"a huge collection exceeds the budget", 5, all, 0, hugeInUpperHalf(400),
			SplitVerdict{ForBalance, NoMemory, 0}},
		{"large, few slots", 5, 16, 0, large, SplitVerdict{}},
		{"hot, on every node", 3, all, 0, load(busy), SplitVerdict{}},
		{"hot, leaders spread", 3, all, 0, load(busy), SplitVerdict{ForLoad, NoObstacle, half}},
		{"hot", 5, eighth, 0, load(busy), SplitVerdict{ForLoad, NoObstacle, eighth / 2}},
		{"hot for seconds", 5, eighth, 0, func(u *Usage) { u.Recent = busy }, SplitVerdict{}},
		{"hot key", 5, eighth, 0, load(Requests{All: 6000, PerSecond: 100, Upper: 5900}), SplitVerdict{}},
		{"all nodes are as hot", 5, eighth, 400, load(busy), SplitVerdict{}},
		// The fields of Requests are All, PerSecond, Upper and CrossPartition, so half of the
		// requests cross.
		{"hot, and requests cross", 5, eighth, 0, load(Requests{6000, 100, 1500, 3000}),
			SplitVerdict{ForLoad, RequestsCross, 0}},
	} {
		u := Usage{Bytes: 600, Slots: spread(tc.width), FreeBytes: math.MaxInt64, Observed: true}
		if tc.change != nil {
			tc.change(&u)
		}
		rules.SpreadLeaders = strings.HasSuffix(tc.name, "leaders spread")
		// The fields are the rules, nodes, replicas, partitions, total request rate and widest
		// partition.
		policy := splitPolicy{rules, tc.nodes, 3, all / tc.width, u.Minute.PerSecond + tc.others, tc.width}
		if got := policy.judge(0, uint16(tc.width-1), &u, false); got != tc.want {
			t.Errorf("%s: judge() = %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

// Once a partition has been marked because its requests use both halves, idle or ambiguous periods
// must not clear the mark. Only substantial traffic that rarely crosses may do so.
func TestSplitPolicy_RemembersCrossPartitionRequestsUntilOthersReplaceThem(t *testing.T) {
	s := growInOneZone(t, 3, 1, 3)
	s.rules.Auto = true
	partitionsAfter := func(r Requests) int {
		for range 2 {
			v := s.view()
			v.Usage[0] = &Usage{FreeBytes: math.MaxInt64, Observed: true, Recent: r, Minute: r}
			for _, op := range Plan(s.State, v).Commands {
				s.must(t, op)
			}
		}
		return len(s.Placements)
	}
	// Three quarters of the requests cross, which marks the partition. The fourth node would
	// otherwise cause a split.
	partitionsAfter(Requests{All: 200, CrossPartition: 150})
	s.joinNext()
	// None of these may clear the mark: no traffic, too few requests to judge, and 30% crossing.
	for _, r := range []Requests{{}, {All: unmarkThreshold - 1}, {All: 2000, CrossPartition: 600}} {
		if partitionsAfter(r) != 1 {
			t.Fatalf("the marked partition was split after the requests %+v, want no split", r)
		}
	}
	if partitionsAfter(Requests{All: 2000, CrossPartition: 100}) != 2 {
		t.Error("the partition was not split although few requests cross now, want a split")
	}
}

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

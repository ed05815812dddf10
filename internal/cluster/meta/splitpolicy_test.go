package meta

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// These tests cover the policy that decides when to split a partition, which owns a range of hash
// slots, in two. The reasons to split are balance (too few partitions to use all nodes evenly),
// size and load. An obstacle postpones the split, for example if memory is short or if many
// requests would then span two partitions.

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
// large from 1000 bytes, and as hot from 50% of a core. A request "crosses" if it has
// keys in both halves of the partition. The expected verdict consists of the reason, the obstacle
// and the slot at which to split.
func TestSplitPolicy_SplitsOnlyWhereItHelps(t *testing.T) {
	const all, half, eighth = ring.Slots, ring.Slots / 2, ring.Slots / 8
	rules := SplitRules{Auto: true, Bytes: 1000, BusyPercent: 50}
	// busy is one minute of requests at the hot threshold, half of them for the upper half of the
	// slots.
	busy := Requests{All: 6000, Upper: 3000, Busy: oneCore / 2, BusyUpper: oneCore / 4}
	load := func(r Requests) func(*Usage) { return func(u *Usage) { u.Recent, u.Minute = r, r } }
	busyBut := func(change func(*Requests)) func(*Usage) {
		r := busy
		change(&r)
		return load(r)
	}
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
		others       int64 // Requests.Busy of the other partitions
		change       func(*Usage)
		want         SplitVerdict
	}{
		// The columns are name, nodes, width, others, change and want. An empty verdict means that
		// there is no reason to split. For example, with "a fourth node", one partition with three
		// replicas cannot use every node, so it is split in half for balance.
		{"every node has all data", 3, all, 0, nil, SplitVerdict{}},
		{"a fourth node", 4, all, 0, nil, SplitVerdict{ForBalance, NoObstacle, half}},
		{"a fourth node, in three zones", 4, all, 0, nil, SplitVerdict{}},
		{"large, in three zones", 4, all, 0, large, SplitVerdict{}},
		{"6 nodes, 2 partitions", 6, half, 0, nil, SplitVerdict{}},
		{"9 nodes, 4 partitions", 9, all / 4, 0, nil, SplitVerdict{ForBalance, NoObstacle, eighth}},
		{"12 nodes, 4 partitions", 12, all / 4, 0, nil, SplitVerdict{}},
		{"20 nodes, 8 partitions", 20, eighth, 0, nil, SplitVerdict{ForBalance, NoObstacle, all / 16}},
		{"20 nodes, 16 partitions", 20, all / 16, 0, nil, SplitVerdict{}},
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
		{"hot, on every node", 3, all, 0, load(busy), SplitVerdict{ForLoad, OneLeader, 0}},
		{"hot, in three zones", 4, all, 0, load(busy), SplitVerdict{ForLoad, OneLeader, 0}},
		{"hot, leaders spread", 3, all, 0, load(busy), SplitVerdict{ForLoad, NoObstacle, half}},
		{"hot, leaders together", 5, eighth, 0, load(busy), SplitVerdict{ForLoad, OneLeader, 0}},
		{"hot", 5, eighth, 0, load(busy), SplitVerdict{ForLoad, NoObstacle, eighth / 2}},
		{"hot for seconds", 5, eighth, 0, func(u *Usage) { u.Recent = busy }, SplitVerdict{}},
		{"many cheap requests", 5, eighth, 0, busyBut(func(r *Requests) { r.Busy-- }), SplitVerdict{}},
		// The requests are spread evenly, but the time that they take is not.
		{"hot key", 5, eighth, 0, busyBut(func(r *Requests) { r.BusyUpper = r.Busy / 10 }), SplitVerdict{ForLoad, OneHalf, 0}},
		{"all nodes are as hot", 5, eighth, 2 * oneCore, load(busy), SplitVerdict{ForLoad, NoIdleNode, 0}},
		{"hot, and a tenth of the requests cross", 5, eighth, 0, busyBut(func(r *Requests) { r.CrossPartition = 600 }),
			SplitVerdict{ForLoad, RequestsCross, 0}},
		{"hot, and a few slow requests cross", 5, eighth, 0, busyBut(func(r *Requests) { r.BusyCross = r.Busy / 5 }),
			SplitVerdict{ForLoad, RequestsCross, 0}},
	} {
		u := Usage{Bytes: 600, Slots: spread(tc.width), FreeBytes: math.MaxInt64, Observed: true}
		if tc.change != nil {
			tc.change(&u)
		}
		rules.SpreadLeaders = strings.HasSuffix(tc.name, "leaders spread")
		rules.LeadersTogether = strings.HasSuffix(tc.name, "leaders together")
		s := newSim(t, seeded(1), all/tc.width, 3)
		if !strings.HasSuffix(tc.name, "in three zones") {
			s.withoutZones()
		}
		for s.nextNode < tc.nodes {
			s.joinNext()
		}
		policy := newSplitPolicy(s.State, rules)
		policy.widest = tc.width
		policy.busy = u.Minute.Busy + tc.others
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

// replaceNode replaces one of the nodes with a new node in the same zone, in the given order of
// steps. It lets the cluster converge after each step.
func (s *sim) replaceNode(old ring.NodeID, steps string) {
	zoneOf := s.zone
	zone := s.Member(old).Zone
	s.zone = func(int) string { return zone }
	for _, step := range strings.Fields(steps) {
		switch step {
		case "add":
			s.joinNext()
		case "remove":
			s.must(s.t, &Remove{Node: old})
		case "kill":
			s.up[old] = false
		case "force":
			s.must(s.t, &Remove{Node: old, Force: true})
		case "pause":
			s.must(s.t, &Pause{})
		case "resume":
			s.must(s.t, &Resume{})
		}
		for range 50 {
			s.tick()
			s.control()
		}
	}
	s.zone = zoneOf
	s.runToConvergence()
}

// withAutoSplits returns a cluster of one node that splits its partitions automatically.
func withAutoSplits(t tb, draw func(int) int, zones bool) *sim {
	s := newSim(t, draw, 1, 3)
	s.rules.Auto = true
	s.losesSettings = false
	if !zones {
		s.withoutZones()
	}
	return s
}

// With 4 partitions, one of 11 nodes holds twice as much as the others. That is tolerated only for
// as long as the cluster would wait for a failed node.
func TestSplitPolicy_SmallerClusterIsRebalancedAfterTheGracePeriod(t *testing.T) {
	s := withAutoSplits(t, seeded(1), false)
	s.graceMs = DefaultGraceMs
	s.grow(12).replaceNode(nodeID(5), "remove")
	if got, want := JudgeSplits(s.State, s.rules, nil)[0], (SplitVerdict{ForBalance, NodeMissing, 0}); got != want {
		t.Errorf("verdict after the removal = %+v, want %+v", got, want)
	}
	s.nowMs += s.graceMs
	if s.runToConvergence(); len(s.Placements) != 16 {
		t.Errorf("11 nodes have %d partitions after the grace period, want 16", len(s.Placements))
	}
}

func TestSplitPolicy_WaitsWhileNodesAreJoining(t *testing.T) {
	s := withAutoSplits(t, seeded(1), false).grow(3)
	s.joinNext()
	for _, changing := range []bool{true, false} {
		v := s.view()
		v.MembersChanging = changing
		if splits := Plan(s.State, v).SplitReason == ForBalance; splits == changing {
			t.Errorf("with MembersChanging = %v, Plan() splits = %v", changing, splits)
		}
	}
}

package meta

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// These tests cover partition splits. A partition owns a range of hash slots. Split{partition, at}
// moves the slots from at upward to a new partition, which takes the next unused number and starts
// on the same nodes.
//
// Each partition is a Raft group with a placement, in which Target lists the replicas that it
// should have and Actual those that it last reported. The positional literals are
// GroupReport{group, log index, replicas} and Replica{node, replica ID, role}. The helpers are in
// harness_test.go: must applies a command that has to succeed, mustReject applies one that has to
// fail with the given code, target builds a command that sets a group's Target, and converge
// reports that all groups have reached theirs.

// replicated returns a two-node cluster in which both nodes hold a replica of every partition.
func replicated(t tb, partitions int) *machine {
	m := boot(partitions, 2)
	m.join(t, 1)
	for g := range uint64(partitions) {
		m.must(t, m.target(g+1, m.Placements[g].Target[0], Replica{nodeID(1), 2, Voter}))
	}
	m.converge(t)
	return m
}

// The Split command only reserves a placement for the new partition. Until the new group reports
// its configuration, the slot table must stay unchanged, and neither partition may be moved or
// split. Group p+1 is partition p.
func TestSplit_ReservesAPlaceUntilTheNewGroupReports(t *testing.T) {
	m := replicated(t, 3)
	m.join(t, 2)
	old := m.Slots()
	first, last := old.Range(1)
	// Split partition 1 at slot first+100. This reserves partition 3 for the upper part.
	m.must(t, &Split{1, first + 100})
	if q := m.Placements[3]; !q.AwaitsSplit() || !slices.Equal(q.Target, m.Placements[1].Actual) || q.NextID != m.Placements[1].NextID {
		t.Fatalf("the reserved placement = %+v, want it awaiting the split with the parent's replicas and NextID", q)
	}
	if got := m.Slots(); got.Len() != 3 || got.OfSlot(last) != 1 {
		t.Fatal("Slots() changed before the split completed")
	}
	// Neither the parent (group 2) nor the reserved partition (group 4) may be split or moved now.
	m.mustReject(t, NotNow, &Split{1, first + 1})
	m.mustReject(t, NotNow, &Split{3, last})
	for _, g := range []uint64{2, 4} {
		m.mustReject(t, NotNow,
			m.target(g, append(slices.Clone(m.Placements[3].Target), Replica{nodeID(2), 3, Voter})...))
	}
	if moves := Moves(m.State); len(moves) != 0 {
		t.Errorf("Moves() during a split = %+v, want none", moves)
	}
	// The first report from group 4, at the arbitrary log index 77, completes the split.
	m.must(t, &Report{[]GroupReport{{4, 77, m.Placements[1].Actual}}})
	slots := m.Slots()
	if slots.OfSlot(first+99) != 1 || slots.OfSlot(first+100) != 3 || slots.OfSlot(last) != 3 || slots.Len() != 4 {
		t.Errorf("after the split, the first slots are %v, want partition 3 to start at %d",
			slots.Firsts(), first+100)
	}
	m.must(t, &Split{3, last}) // the new partition can be split in turn
	// A joining node is still checked against the initial number of partitions.
	m.must(t, &Join{Cluster: testCluster, Partitions: 3, Node: describe(5)})
}

// Replacing a corrupt replica does not require a new target, so it can happen while a split is
// reserved. The new partition's target must then adopt the replacement's ID.
func TestSplit_TargetAdoptsTheInitialReplicaIDs(t *testing.T) {
	m := replicated(t, 1)
	m.must(t, &Split{0, 8000})
	initial := slices.Clone(m.Placements[0].Actual)
	initial[1].ID = 9
	m.must(t, &Report{[]GroupReport{{2, 77, initial}}})
	if q := m.Placements[1]; !q.Converged() || q.NextID != 10 {
		t.Errorf("the new placement = %+v, want it converged with NextID 10", q)
	}
}

func TestSplit_RejectsInvalidRequests(t *testing.T) {
	m := replicated(t, 3)
	first, last := m.Slots().Range(1)
	// Each case is {partition, slot}. The first two partitions do not exist. The other slots would
	// leave the lower part empty or are outside of partition 1.
	for _, c := range []Split{{-1, 5}, {3, 5}, {1, first}, {1, last + 1}, {1, 0}} {
		m.mustReject(t, Invalid, &c)
	}
	m.must(t, m.target(2, m.Placements[1].Target[0]))
	m.mustReject(t, NotNow, &Split{1, last}) // the partition is moving
	m.converge(t)
	m.mustReject(t, NotNow, &Split{1, last}) // the partition has only one replica
	m = replicated(t, 1)
	m.Placements = slices.Repeat(m.Placements, ring.MaxPartitions)
	m.mustReject(t, LimitReached, &Split{0, 1})
}

// The controller must not move a partition's replicas while it is being split, and must resume
// afterward.
func TestSplit_MovesWaitForSplits(t *testing.T) {
	m := replicated(t, 1)
	m.must(t, &Split{0, 8000})
	m.must(t, &SetReplicas{3})
	m.join(t, 2)
	v := &View{Alive: map[ring.NodeID]bool{nodeID(0): true, nodeID(1): true, nodeID(2): true}, MetaCaughtUp: map[uint64]bool{1: true}}
	targets := func() (groups []uint64) {
		for _, op := range Plan(m.State, v).Commands {
			if set, ok := op.(*SetTargets); ok {
				for _, g := range set.Groups {
					if g.Group > 0 {
						groups = append(groups, g.Group)
					}
				}
			}
		}
		return groups
	}
	if got := targets(); len(got) != 0 {
		t.Errorf("during the split, Plan() moves the groups %v, want none", got)
	}
	m.must(t, &Report{[]GroupReport{{2, 5, m.Placements[0].Actual}}})
	if got := targets(); len(got) != 2 {
		t.Errorf("after the split, Plan() moves the groups %v, want both partitions", got)
	}
}

func TestSplit_ReachesMaxPartitions(t *testing.T) {
	for _, initial := range []int{1, 12, 64} {
		m := replicated(t, initial)
		if got := m.MaxPartitions(); got != ring.MaxPartitions {
			t.Errorf("with %d initial partitions, MaxPartitions() = %d, want %d", initial, got, ring.MaxPartitions)
		}
		m.must(t, &Split{0, 1})
	}
}

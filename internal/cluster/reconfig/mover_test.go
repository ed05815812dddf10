package reconfig

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// fixture holds a Mover and its inputs for a group led by replica 1. A test modifies the inputs to
// set up a situation, and then calls expect to check which step the Mover chooses.
type fixture struct {
	m         *Mover
	st        raftgroup.Status
	pl        meta.Placement
	followers []raftgroup.Progress
	v         View
	now       time.Time
	declining map[ring.NodeID]bool
	silent    map[ring.NodeID]bool // nodes for which View.Heard returns false
}

func node(i int) ring.NodeID { return ring.NodeID{byte(i)} }

// target returns a list of voters with the given IDs, placing replica i on node i.
func target(ids ...int) (list []meta.Replica) {
	for _, id := range ids {
		list = append(list, meta.Replica{Node: node(id), ID: uint64(id)})
	}
	return list
}

// newFixture returns a fixture for a group with the given voters and learners, all of which are
// active and caught up. The target consists of the voters and has revision 3. The configuration has
// index 7 and has already been reported to the meta group.
func newFixture(voters []int, learners ...int) *fixture {
	s := &fixture{m: New(4), now: time.Unix(1_000_000, 0), declining: map[ring.NodeID]bool{},
		silent: map[ring.NodeID]bool{}}
	var list []raftgroup.Replica
	for _, id := range voters {
		list = append(list, raftgroup.Replica{ID: uint64(id), Node: node(id)})
	}
	for _, id := range learners {
		list = append(list, raftgroup.Replica{ID: uint64(id), Node: node(id), Role: raftgroup.Learner})
	}
	conf := raftgroup.Among(list...)
	conf.Index = 7
	conf.Revision = 3
	s.st = raftgroup.Status{Group: 1, Replica: 1, Leads: true, Sealed: true, Conf: conf}
	s.pl = meta.Placement{Target: target(voters...), Revision: 3, ActualIndex: 7}
	for _, r := range list[1:] {
		s.followers = append(s.followers,
			raftgroup.Progress{ID: r.ID, Active: true, CaughtUp: true, Learner: r.Role == raftgroup.Learner})
	}
	s.v = View{
		PeerReluctance: func(ring.NodeID) int { return 0 },
		Returning:      func(ring.NodeID) bool { return false },
		Progress: func(_ uint32, f func(raftgroup.Progress)) {
			for _, p := range s.followers {
				f(p)
			}
		},
		PeerDeclines: func(n ring.NodeID) bool { return s.declining[n] },
		Heard:        func(n ring.NodeID) bool { return !s.silent[n] },
	}
	return s
}

func (s *fixture) drive() Action { return s.m.Drive(&s.st, &s.pl, &s.v, s.now) }

func (s *fixture) progress(id uint64) *raftgroup.Progress {
	i := slices.IndexFunc(s.followers, func(p raftgroup.Progress) bool { return p.ID == id })
	return &s.followers[i]
}

// expect calls Drive and fails the test unless it returns want. situation labels the failure.
func (s *fixture) expect(t *testing.T, situation string, want Action) {
	t.Helper()
	if got := s.drive(); !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: Drive() = %+v (change %+v), want %+v (change %+v)", situation, got, got.Change, want, want.Change)
	}
}

// change returns an Action that proposes c for revision 4 of the target, which retarget sets.
func change(c raftgroup.Change) Action {
	c.Revision = 4
	return Action{Change: &c}
}

// retarget replaces the group's target and advances its revision.
func (s *fixture) retarget(ids ...int) { s.pl.Target, s.pl.Revision = target(ids...), 4 }

func TestMover_ConfigurationIsReportedOnceBeforeAnythingElse(t *testing.T) {
	s := newFixture([]int{1, 2}, 3)
	s.retarget(1, 2, 3)
	// The meta state holds the configuration from index 5, while the group is at index 7.
	s.pl.ActualIndex = 5
	report := Action{Report: &meta.GroupReport{Group: 1, Index: 7, Replicas: []meta.Replica{
		{Node: node(1), ID: 1}, {Node: node(2), ID: 2}, {Node: node(3), ID: 3, Role: meta.Learner},
	}}}
	s.expect(t, "meta state is behind", report)
	s.expect(t, "already reported", Action{})
	s.m.NotReported(1)
	s.expect(t, "report was lost", report)
	s.pl.ActualIndex = 7
	s.expect(t, "meta state has caught up", change(raftgroup.Change{Promote: []uint64{3}}))
	s.pl.ActualIndex = 9
	s.expect(t, "meta state is ahead of the leader", Action{})
}

func TestMover_NothingIsChangedAtTheWrongTime(t *testing.T) {
	// Replica 3 is missing, but each case gives the Mover a reason not to add it:
	//   - joint, transferring: the previous step is still in progress.
	//   - not sealed: a crash of all nodes could still undo the current configuration.
	//   - older target: the configuration reflects revision 5, but the target has revision 4.
	//   - resting: both nodes decline leadership, so the leader can neither act nor hand over.
	for name, setUp := range map[string]func(*fixture){
		"joint":        func(s *fixture) { s.st.Conf.Outgoing = []uint64{1} },
		"not sealed":   func(s *fixture) { s.st.Sealed = false },
		"transferring": func(s *fixture) { s.st.Transferring = true },
		"older target": func(s *fixture) { s.st.Conf.Revision = 5 },
		"resting":      func(s *fixture) { s.v.Declines, s.declining[node(2)] = true, true },
	} {
		s := newFixture([]int{1, 2})
		s.retarget(1, 2, 3)
		setUp(s)
		s.expect(t, name, Action{})
	}
}

func TestMover_PromotesALearnerOnlyAfterItCatchesUp(t *testing.T) {
	s := newFixture([]int{1, 2, 3})
	s.retarget(1, 2, 4)
	s.expect(t, "new replica is missing", change(raftgroup.Change{Add: []raftgroup.Replica{{ID: 4, Node: node(4)}}}))
	s.expect(t, "change in flight", Action{})
	s.now = s.now.Add(stepTimeout)
	s.expect(t, "change timed out", change(raftgroup.Change{Add: []raftgroup.Replica{{ID: 4, Node: node(4)}}}))

	s = newFixture([]int{1, 2, 3}, 4)
	s.retarget(1, 2, 4)
	s.progress(4).CaughtUp = false
	s.expect(t, "learner has not caught up", Action{})
	s.progress(4).CaughtUp = true
	s.progress(2).Loading = true
	s.expect(t, "a remaining voter is loading a snapshot", Action{})
	s.progress(2).Loading = false
	s.expect(t, "all replicas are ready", change(raftgroup.Change{Promote: []uint64{4}, Remove: []uint64{3}}))
}

func TestMover_RequiresAMajorityOfTheTarget(t *testing.T) {
	s := newFixture([]int{1, 2, 3})
	s.retarget(1, 2)
	s.progress(2).Active = false
	s.expect(t, "one of two target voters active", Action{})
	s.progress(2).Active = true
	s.expect(t, "both", change(raftgroup.Change{Remove: []uint64{3}}))
}

func TestMover_LeaderNeverRemovesOrDemotesItself(t *testing.T) {
	s := newFixture([]int{1, 2, 3})
	// The leader transfers leadership instead, and leaves its removal to its successor.
	s.retarget(2, 3)
	s.expect(t, "leader is not in the target", Action{Transfer: 2})
	s = newFixture([]int{1, 2})
	s.pl.Target = []meta.Replica{{Node: node(1), ID: 1, Role: meta.Learner}, {Node: node(2), ID: 2}}
	s.st.Group = 0
	s.expect(t, "leader is a learner in the target", Action{Transfer: 2})
}

func TestMover_RateLimitsRebalancingButNotRepairs(t *testing.T) {
	s := newFixture([]int{1, 2, 3})
	s.retarget(1, 2, 4)
	add := change(raftgroup.Change{Add: []raftgroup.Replica{{ID: 4, Node: node(4)}}})
	s.expect(t, "first rebalancing move", add)
	s.st.Group = 2
	s.expect(t, "second rebalancing move at the same time", Action{})
	s.progress(3).Active = false
	s.expect(t, "move that replaces an inactive voter", add)
	s.progress(3).Active = true
	// Changing the group number presents another group to the same Mover. All groups share one rate
	// limit.
	s.st.Group, s.now = 3, s.now.Add(maxMoveInterval)
	s.expect(t, "rebalancing move after the interval", add)
}

func TestMover_LeadershipGoesToThePreferredReplica(t *testing.T) {
	s := newFixture([]int{1, 2, 3})
	// The order of the target is the order of preference: replica 2, then 3, then the current
	// leader.
	s.pl.Target = target(2, 3, 1)
	s.declining[node(2)] = true
	s.progress(3).CaughtUp = false
	s.expect(t, "no preferred replica can lead", Action{})
	s.progress(3).CaughtUp = true
	s.m.PinLeader(1, s.now.Add(time.Minute))
	s.expect(t, "leader is pinned", Action{})
	s.m.PinLeader(1, time.Time{})
	s.m.KeepLeaders = true
	s.expect(t, "KeepLeaders is set", Action{})
	s.m.KeepLeaders = false
	s.expect(t, "only the second choice can lead", Action{Transfer: 3})
	s.expect(t, "transfer in flight", Action{})
	delete(s.declining, node(2))
	s.now = s.now.Add(TransferInterval)
	s.expect(t, "first choice can lead", Action{Transfer: 2})
	s.now = s.now.Add(TransferInterval)
	s.st.Group = 0
	s.expect(t, "meta group", Action{})
	s.pl.Target = target(1, 2, 3)
	s.st.Group = 1
	s.expect(t, "leader is already the first choice", Action{})
	s.v.Declines = true
	s.expect(t, "node declines leadership", Action{Transfer: 2})
}

func TestMover_StalledLeaderFallsBackToAnImpededPeer(t *testing.T) {
	s := newFixture([]int{1, 2, 3})
	onlyImpeded := map[ring.NodeID]bool{node(2): true, node(3): true}
	s.v.PeerOnlyImpeded = func(n ring.NodeID) bool { return onlyImpeded[n] }
	s.v.Declines = true
	s.declining[node(2)] = true
	s.declining[node(3)] = true
	s.expect(t, "all nodes are impeded", Action{})
	s.v.DiskStalled = true
	s.expect(t, "leader's disk is stalled too", Action{Transfer: 2})
	s.progress(2).CaughtUp = false
	s.expect(t, "first impeded peer is behind", Action{Transfer: 3})
	s.progress(2).CaughtUp = true
	delete(onlyImpeded, node(3))
	delete(s.declining, node(3))
	s.expect(t, "a later peer does not decline", Action{Transfer: 3})
	s.declining[node(3)] = true
	delete(onlyImpeded, node(2))
	s.expect(t, "both peers decline for other reasons", Action{})
}

func TestMover_EmptyPartitionsGetTheirLeadersWithoutSpacing(t *testing.T) {
	s := newFixture([]int{1, 2, 3})
	s.pl.Target = target(2, 1, 3)
	s.expect(t, "first partition", Action{Transfer: 2})
	s.st.Group = 2
	s.expect(t, "second partition, with keys", Action{})
	s.v.Empty = func(uint32) bool { return true }
	s.expect(t, "second partition, empty", Action{Transfer: 2})
}

func TestMover_RemovesAnInactiveLearnerOnALiveNode(t *testing.T) {
	s := newFixture([]int{1, 2}, 3)
	s.retarget(1, 2, 3)
	s.progress(3).Active = false
	s.progress(3).CaughtUp = false
	s.expect(t, "learner has just become inactive", Action{})
	// The node goes silent just before the timeout, which restarts the timer.
	s.now = s.now.Add(defaultLearnerTimeout - 1)
	s.silent[node(3)] = true
	s.expect(t, "learner's node is silent", Action{})
	delete(s.silent, node(3))
	s.expect(t, "learner's node is responsive again", Action{})
	s.now = s.now.Add(defaultLearnerTimeout)
	want := change(raftgroup.Change{Remove: []uint64{3}})
	want.Lost = 3
	s.expect(t, "node was responsive for the whole timeout", want)
}

func TestMover_NodeKeepsAndCreatesOnlyAssignedReplicas(t *testing.T) {
	s := newFixture([]int{1, 2})
	s.pl.Actual = target(1)
	s.pl.Target = target(2)
	// The index is the replica ID, and index 0 is unused. Replica 1 is in the reported
	// configuration, replica 2 is in the target, and replica 3 is in neither.
	for i, unwanted := range []bool{1: false, 2: false, 3: true} {
		s.st.Replica = uint64(i)
		if got := Unwanted(&s.st, &s.pl, node(i)); i > 0 && got != unwanted {
			t.Errorf("Unwanted(replica %d) = %v, want %v", i, got, unwanted)
		}
	}
	s.st.Replica = 2
	if !Unwanted(&s.st, &s.pl, node(3)) {
		t.Error("Unwanted = false for a replica that the target places on another node, want true")
	}
	if s.st.Installing = true; Unwanted(&s.st, &s.pl, node(3)) {
		t.Error("Unwanted = true for a replica that is installing a snapshot, want false")
	}
	// The last two arguments are the replica's ID and the highest ID that the node has deleted.
	if !ShouldCreate(&s.pl, node(2), 2, 1) || ShouldCreate(&s.pl, node(2), 2, 2) || ShouldCreate(&s.pl, node(3), 2, 0) || ShouldCreate(&s.pl, node(1), 1, 0) {
		t.Error("ShouldCreate must be true only for a replica that the target places on the node and that " +
			"was not deleted before")
	}
}

func TestMover_HeldLeaderHandsOverOnlyToALessReluctantNode(t *testing.T) {
	for name, c := range map[string]struct {
		reluctance [3]int // of the leader and its two followers
		returning  int
		declines   bool
		outvoted   []uint64
		want       uint64
	}{
		"first fit node":                 {reluctance: [3]int{2, 0, 0}, want: 2},
		"least reluctant node":           {reluctance: [3]int{4, 2, 1}, want: 3},
		"nobody is less reluctant":       {reluctance: [3]int{2, 2, 3}},
		"agreeing before outvoted":       {reluctance: [3]int{2, 0, 1}, outvoted: []uint64{2}, want: 3},
		"never to the outvoted":          {reluctance: [3]int{2, 0, 2}, outvoted: []uint64{2}},
		"settled before returning":       {reluctance: [3]int{2, 0, 0}, returning: 2, want: 3},
		"returning before held":          {reluctance: [3]int{3, 2, 0}, returning: 3, want: 3},
		"declining settles for the held": {reluctance: [3]int{0, 4, 3}, declines: true, want: 3},
	} {
		s := newFixture([]int{1, 2, 3})
		s.m.PinLeader(1, s.now.Add(time.Minute))
		s.v.Paused = true
		s.v.Declines = c.declines
		s.pl.Verification.Suspects = c.outvoted
		s.v.Reluctance = c.reluctance[0]
		peers := map[ring.NodeID]int{node(2): c.reluctance[1], node(3): c.reluctance[2]}
		s.v.PeerReluctance = func(n ring.NodeID) int { return peers[n] }
		s.v.Returning = func(n ring.NodeID) bool { return n == node(c.returning) }
		s.expect(t, name, Action{Transfer: c.want})
		if !c.declines {
			s.expect(t, name+", right after the attempt", Action{})
		}
	}
}

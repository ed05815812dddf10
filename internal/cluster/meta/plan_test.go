package meta

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// These tests run the controller, Plan, against simulated Raft groups (see sim_test.go). Plan sets
// each group's Target, the replicas that it should have, with the preferred leader first. The group
// moves toward it and reports its Actual replicas. Group 0 is the meta group, and group p+1 is
// partition p.
//
// A test builds a balanced cluster with grow or growInOneZone, whose last three arguments are the
// numbers of nodes, partitions and replicas. It injects an event, such as a join (joinNext), a
// command that must succeed (must) or a node failure (s.up[id] = false), and then advances the
// simulation with run or runToConvergence. s.created counts the replicas created since grow.
// s.graceMs is how long a node may be down before it counts as dead and its replicas are replaced.

// countByNode returns, for each node, the number of partitions for which it is the preferred leader
// (leads) and the number of replicas that the targets assign to it (holds).
func (s *sim) countByNode() (leads, holds map[ring.NodeID]int) {
	leads = map[ring.NodeID]int{}
	holds = map[ring.NodeID]int{}
	for i := range s.Placements {
		for j, r := range s.Placements[i].Target {
			holds[r.Node]++
			if j == 0 {
				leads[r.Node]++
			}
		}
	}
	return leads, holds
}

// run advances the simulation by the given number of one-second ticks, and runs the controller
// after each.
func (s *sim) run(ticks int) {
	s.t.Helper()
	for range ticks {
		s.tick()
		s.control()
	}
}

func TestPlan_NodeThatIsRemovedIsEmptiedAndThenForgotten(t *testing.T) {
	s := growInOneZone(t, 5, 20, 3)
	_, holds := s.countByNode()
	leaving := nodeID(2)
	s.must(t, &Remove{Node: leaving})
	s.runToConvergence()
	if s.Member(leaving) != nil || !s.Tombstoned(leaving) || onNode(s.groups[0].config, leaving) {
		t.Fatal("the removed node is still a member, has no tombstone, or is still in the meta group")
	}
	if s.created > holds[leaving]+2 {
		t.Fatalf("removing a node with %d replicas created %d new replicas, want at most 2 extra",
			holds[leaving], s.created)
	}
	s.mustReject(t, RemovedNode, &Join{Cluster: testCluster, Node: describe(2)})
}

func TestPlan_NodeThatIsDrainedIsEmptiedAndStays(t *testing.T) {
	s := growInOneZone(t, 4, 12, 3)
	id := nodeID(1)
	s.must(t, &Drain{id})
	for range 500 {
		s.tick()
		before := s.Clone()
		s.control()
		for i := range s.Placements {
			if onNode(s.Placements[i].Target, id) && !onNode(before.Placements[i].Target, id) {
				t.Fatalf("partition %d was assigned to a node that is being drained", i)
			}
		}
	}
	s.runToConvergence()
	if leads, holds := s.countByNode(); s.Member(id).State != Draining || holds[id] != 0 || leads[id] != 0 {
		t.Fatalf("the drained member %v holds %d replicas, want it draining with none", s.Member(id), holds[id])
	}
	if !slices.ContainsFunc(s.Meta.Actual, func(r Replica) bool { return r.Node == id && r.Role == Learner }) {
		t.Fatal("the drained node is not a learner in the meta group, want it to remain one")
	}
	s.must(t, &Undrain{id})
	s.runToConvergence()
	if _, holds := s.countByNode(); holds[id] != 9 {
		t.Fatalf("after Undrain, the node holds %d replicas, want 9 (a quarter of 12 partitions "+
			"times 3 replicas)",
			holds[id])
	}
}

func TestPlan_DeadNodeIsReplacedOnlyAfterTheGracePeriod(t *testing.T) {
	s := grow(t, seeded(1), 5, 10, 3)
	s.graceMs = 600_000
	id := nodeID(3)
	_, before := s.countByNode()
	s.up[id] = false
	// Each tick is one second, so this stops just before the 600-second grace period ends.
	s.run(590)
	if s.created != 0 || s.Member(id).Up() {
		t.Fatalf("during the grace period, %d replicas were created and the member is %+v, want none and "+
			"the member marked down", s.created, s.Member(id))
	}
	s.run(400)
	if _, after := s.countByNode(); after[id] != 0 || s.created != before[id] {
		t.Fatalf("after the grace period, the dead node has %d replicas and %d were created, want 0 and %d",
			after[id], s.created, before[id])
	}
	if v := votersOf(s.Meta.Target); len(v) != 3 {
		t.Fatalf("the meta group has the voters %v, want three, because no node can take the fifth vote", v)
	}
	// When the node comes back, it receives its share of replicas again.
	s.up[id] = true
	s.runToConvergence()
	if _, after := s.countByNode(); after[id] != before[id] {
		t.Fatalf("after returning, the node holds %d replicas, want %d", after[id], before[id])
	}
}

// The leader's wall clock jumps forward, or is ahead of the previous leader's clock. A node that
// has only just gone down must not be declared dead as a result.
func TestPlan_ClockJumpDoesNotShortenTheGracePeriod(t *testing.T) {
	s := grow(t, seeded(1), 5, 10, 3)
	s.graceMs = 600_000
	s.up[nodeID(3)] = false
	s.run(5)
	if s.Member(nodeID(3)).Up() {
		t.Fatal("the stopped node was not marked as down")
	}
	s.nowMs += 3_600_000
	view := s.view()
	// The wall clock has jumped by an hour, but the leader has observed only 5 seconds of silence.
	view.SilentMs = map[ring.NodeID]int64{nodeID(3): 5_000}
	for _, op := range Plan(s.State, view).Commands {
		if set, ok := op.(*SetTargets); ok {
			t.Errorf("after 5 seconds of silence, Plan() changed the targets %+v, want no change", set.Groups)
		}
	}
	view.SilentMs[nodeID(3)] = 600_000
	if len(Plan(s.State, view).Commands) == 0 {
		t.Error("after the full grace period, Plan() returned no commands, want the node replaced")
	}
}

// The clocks were ahead and have been corrected, so the log's time is in the future.
func TestPlan_CorrectedClockNeitherExtendsNorShortensTheGracePeriod(t *testing.T) {
	s := grow(t, seeded(1), 5, 10, 3)
	s.graceMs = 600_000
	s.nowMs += 3_600_000
	s.up[nodeID(3)] = false
	s.run(5)
	s.nowMs -= 3_600_000
	view := s.view()
	for silentMs, want := range map[int64]bool{5_000: false, 600_000: true} {
		view.SilentMs[nodeID(3)] = silentMs
		if got := Forecast(s.State, view).Waiting > 0; got != want {
			t.Errorf("after %d ms of silence, the node is being replaced: %v, want %v", silentMs, got, want)
		}
	}
}

func TestPlan_ForcedRemovalReplacesImmediatelyEvenWhenPaused(t *testing.T) {
	s := grow(t, seeded(1), 5, 10, 3)
	s.graceMs = 1 << 40
	id := nodeID(3)
	s.up[id] = false
	s.run(5)
	s.must(t, &Pause{})
	s.joinNext()
	s.must(t, &Remove{Node: id, Force: true})
	s.run(300)
	if s.Member(id) != nil {
		t.Fatalf("the forcibly removed node is still a member; pending commands: %v",
			Plan(s.State, s.view()).Commands)
	}
	for g := range s.groups {
		if onNode(s.groups[g].config, id) || len(votersOf(s.groups[g].config)) < 3 {
			t.Fatalf("group %d has the configuration %v, want at least 3 voters and no replica on the removed node",
				g, s.groups[g].config)
		}
	}
	// Only the repair ignores the pause. Moves that merely improve the balance must still wait.
	createdBefore := s.created
	s.run(50)
	if s.created != createdBefore {
		t.Fatal("more replicas were created while moves were paused, want none")
	}
}

func TestPlan_NothingMovesWhilePaused(t *testing.T) {
	s := grow(t, seeded(1), 4, 8, 3)
	s.must(t, &Pause{})
	s.joinNext()
	s.must(t, &Drain{nodeID(1)})
	s.run(100)
	if s.created != 0 {
		t.Fatalf("%d replicas were created while paused, want 0", s.created)
	}
	s.must(t, &Resume{})
	s.runToConvergence()
	if s.created == 0 {
		t.Fatal("no replicas were created after Resume, want some")
	}
}

func TestPlan_ReplicasWithoutAReplacementAreKept(t *testing.T) {
	s := grow(t, seeded(1), 3, 6, 3)
	id := nodeID(1)
	s.up[id] = false
	s.run(100)
	if _, holds := s.countByNode(); holds[id] != 6 || s.created != 0 {
		t.Fatalf("with one dead node of three, that node has %d replicas and %d were created, want 6 and 0",
			holds[id], s.created)
	}
	if leads, _ := s.countByNode(); leads[id] != 0 {
		t.Fatalf("the dead node is the preferred leader of %d partitions, want 0", leads[id])
	}

	if voters := votersOf(s.Meta.Actual); len(voters) != 3 {
		t.Fatalf("with one dead node of three, the meta group has the voters %v, want all three", voters)
	}

	// With five voters of which two are dead, the group can survive losing any two others once the
	// dead ones return. If it shrank to three voters, it could not.
	s = grow(t, seeded(1), 5, 6, 5)
	s.up[nodeID(1)] = false
	s.up[nodeID(2)] = false
	s.run(200)
	for group, g := range s.groups {
		if voters := votersOf(g.config); len(voters) != 5 {
			t.Fatalf("with two dead nodes of five, group %d has the voters %v, want all five", group, voters)
		}
	}
}

func TestPlan_PartitionWithoutALiveMajorityIsLeftAlone(t *testing.T) {
	s := grow(t, seeded(1), 5, 5, 3)
	lost := s.Placements[2].Actual
	for _, r := range lost[:2] {
		s.up[r.Node] = false
	}
	s.run(3)
	if !s.liveMajority(s.groups[0].config) {
		t.Skip("the meta group lost its majority too")
	}
	s.run(100)
	if !reflect.DeepEqual(s.Placements[2].Actual, lost) || !s.Placements[2].Converged() {
		t.Fatalf("the replicas changed from %v to %v with the target %v, want no change",
			lost, s.Placements[2].Actual, s.Placements[2].Target)
	}
}

func TestPlan_ChoosesTheVotersOfTheMetaGroup(t *testing.T) {
	s := newSim(t, seeded(1), 2, 3)
	// The list gives the expected number of voters for 1 to 7 nodes. The other nodes are learners.
	for n, want := range []int{1, 2, 3, 3, 5, 5, 5} {
		if n > 0 {
			s.joinNext()
		}
		s.runToConvergence() // also checks the spread across zones
		if got := len(votersOf(s.Meta.Actual)); got != want || len(s.Meta.Actual) != n+1 {
			t.Fatalf("%d nodes: %d voters of %d replicas, want %d", n+1, got, len(s.Meta.Actual), want)
		}
	}
	// A learner that has not caught up must not be promoted.
	v := s.view()
	v.MetaCaughtUp = nil
	voter := votersOf(s.Meta.Target)[0].Node
	s.must(t, &Drain{voter})
	for _, op := range Plan(s.State, v).Commands {
		if set, ok := op.(*SetTargets); ok {
			for _, g := range set.Groups {
				for _, r := range g.Replicas {
					if g.Group == 0 && r.Role == Voter && !slices.Contains(s.Meta.Target, r) {
						t.Fatalf("Plan() promoted %v before it had caught up", r)
					}
				}
			}
		}
	}
	s.runToConvergence()
	if v := votersOf(s.Meta.Actual); onNode(v, voter) || len(v) != 5 {
		t.Fatalf("after the drain, the voters are %v, want 5 without the drained node", v)
	}
}

func TestController_MarksNodesDownAndUp(t *testing.T) {
	s := grow(t, seeded(1), 3, 1, 3)
	v := s.view()
	if d := Plan(s.State, v); len(d.Commands) != 0 {
		t.Fatalf("Plan() for a converged cluster = %v, want no commands", d.Commands)
	}
	v.Alive[nodeID(1)] = false
	if d := Plan(s.State, v); !reflect.DeepEqual(d.Commands, []Op{&MarkDown{nodeID(1), describe(1).Boot}}) {
		t.Fatalf("Plan() with a silent node = %v, want only MarkDown", d.Commands)
	}
	s.must(t, &MarkDown{nodeID(1), describe(1).Boot})
	if d := Plan(s.State, v); len(d.Commands) != 0 {
		t.Fatalf("Plan() after MarkDown = %v, want no command", d.Commands)
	}
	v.Alive[nodeID(1)] = true
	if d := Plan(s.State, v); !reflect.DeepEqual(d.Commands, []Op{&MarkUp{nodeID(1), describe(1).Boot}}) {
		t.Fatalf("Plan() after the node's return = %v, want only MarkUp", d.Commands)
	}
}

func TestPlan_IsAFunctionOfItsArguments(t *testing.T) {
	s := grow(t, seeded(1), 4, 12, 3)
	s.joinNext()
	s.must(t, &Drain{nodeID(2)})
	s.run(3)
	before := string(s.Encode())
	first := Plan(s.State, s.view())
	for range 5 {
		if again := Plan(s.State.Clone(), s.view()); !reflect.DeepEqual(first, again) {
			t.Fatalf("Plan() = %v and then %v for the same input, want identical results", first, again)
		}
	}
	if string(s.Encode()) != before {
		t.Fatal("Plan() modified the state")
	}
}

func TestPlan_MovesReportTheirProgress(t *testing.T) {
	m := boot(2, 2)
	m.join(t, 1)
	m.converge(t)
	if got := Moves(m.State); len(got) != 0 {
		t.Fatalf("Moves() of a converged cluster = %v, want none", got)
	}
	r0 := Replica{nodeID(0), 1, Voter}
	r1 := Replica{nodeID(1), 2, Voter}
	// Move partition 1 (group 2) from node 0 to node 1. The reports below, at log indexes 5 to 7,
	// show the new replica as a learner, as a voter, and finally as the only replica.
	m.must(t, m.target(2, r1))
	want := func(step Step, from, to ring.NodeID) {
		t.Helper()
		if got := Moves(m.State); len(got) != 1 || got[0] != (Move{1, from, to, step}) {
			t.Fatalf("Moves() = %v, want only %v", got, Move{1, from, to, step})
		}
	}
	want(Adding, nodeID(0), nodeID(1))
	m.must(t, &Report{[]GroupReport{{2, 5, []Replica{r0, {nodeID(1), 2, Learner}}}}})
	want(Copying, nodeID(0), nodeID(1))
	m.must(t, &Report{[]GroupReport{{2, 6, []Replica{r0, r1}}}})
	want(Removing, nodeID(0), ring.NodeID{})
	m.must(t, &Report{[]GroupReport{{2, 7, []Replica{r1}}}})
	if got := Moves(m.State); len(got) != 0 {
		t.Fatalf("Moves() after the last report = %v, want none", got)
	}
}

func BenchmarkPlan(b *testing.B) {
	for _, c := range []struct{ nodes, partitions int }{{5, 64}, {20, 1024}} {
		s := Bootstrap(testCluster, member(0), c.partitions, 3)
		v := &View{Alive: map[ring.NodeID]bool{nodeID(0): true}}
		for n := 1; n < c.nodes; n++ {
			if _, err := s.Apply(uint64(n), 0, mustEncode(RequestID{byte(n)}, &Join{Cluster: testCluster, Node: describe(n)})); err != nil {
				b.Fatal(err)
			}
			v.Alive[nodeID(n)] = true
		}
		b.Run(fmt.Sprintf("nodes=%d/partitions=%d", c.nodes, c.partitions), func(b *testing.B) {
			for b.Loop() {
				Plan(s, v)
			}
		})
	}
}

func TestPlan_NothingIsPutOnANodeThatIsDown(t *testing.T) {
	s := growInOneZone(t, 3, 6, 3)
	s.graceMs = 1 << 40
	id := s.joinNext()
	s.up[id] = false
	s.run(50)
	if s.created != 0 {
		t.Fatalf("%d replicas were created on a node that is down, want 0", s.created)
	}
	s.up[id] = true
	s.runToConvergence()
	if s.created == 0 {
		t.Fatal("no replicas were created after the node came up, want some")
	}
}

func TestPlan_BalanceWaitsUntilAllReplicasOfAPartitionAreUp(t *testing.T) {
	s := growInOneZone(t, 4, 12, 3)
	s.graceMs = 1 << 40
	id := nodeID(2)
	s.up[id] = false
	before := s.Clone()
	s.joinNext()
	s.run(200)
	for i := range s.Placements {
		// NextID grows whenever the partition is assigned a new replica.
		if pl := &s.Placements[i]; onNode(pl.Actual, id) && pl.NextID > before.Placements[i].NextID {
			t.Fatalf("partition %d was moved although one of its replicas is down: %+v", i, pl)
		}
	}
	if s.created == 0 {
		t.Fatal("no partition moved, want those whose replicas are all up to move")
	}
}

// A move must be canceled if its destination node dies or is itself drained.
func TestPlan_ObsoleteMoveIsCanceled(t *testing.T) {
	for name, event := range map[string]func(s *sim, to ring.NodeID){
		"dead":    func(s *sim, to ring.NodeID) { s.up[to] = false; s.nowMs += s.graceMs },
		"drained": func(s *sim, to ring.NodeID) { s.must(t, &Drain{to}) },
	} {
		s := growInOneZone(t, 3, 1, 3)
		to := s.joinNext()
		s.must(t, &Drain{nodeID(1)})
		for len(Moves(s.State)) == 0 {
			s.nowMs += 1000
			s.control()
		}
		if m := Moves(s.State)[0]; m.To != to || m.From != nodeID(1) {
			t.Fatalf("the first move is %+v, want one from %v to %v", m, nodeID(1), to)
		}
		event(s, to)
		s.run(100)
		if pl := &s.Placements[0]; onNode(pl.Target, to) || !s.liveMajority(pl.Actual) || len(Moves(s.State)) > 0 {
			t.Errorf("%s: target = %v and actual = %v, want the move canceled", name, pl.Target, pl.Actual)
		}
	}
}

func TestPlan_DeadVoterOfTheMetaGroupIsReplacedBeforeItGrows(t *testing.T) {
	s := grow(t, seeded(1), 3, 1, 1)
	s.up[nodeID(2)] = false
	s.run(3)
	for range 4 {
		s.joinNext() // the group should now grow to five voters
	}
	for len(s.Meta.Actual) < 7 { // until all new nodes are learners
		s.drive(0)
	}
	s.nowMs += s.graceMs
	for _, op := range Plan(s.State, s.view()).Commands {
		if set, ok := op.(*SetTargets); ok && set.Groups[0].Group == 0 {
			voters := votersOf(set.Groups[0].Replicas)
			if len(voters) != 3 || onNode(voters, nodeID(2)) {
				t.Fatalf("planned voters = %v, want 3 without the dead node", voters)
			}
			return
		}
	}
	t.Fatal("Plan() did not change the meta group's voters, want the dead voter replaced")
}

func TestPlan_PermanentlyLostReplicaIsDroppedWithoutAReplacement(t *testing.T) {
	s := growInOneZone(t, 4, 8, 3)
	s.graceMs = 1 << 40
	s.up[nodeID(2)] = false
	s.run(3)
	s.must(t, &Remove{Node: nodeID(2), Force: true})
	s.up[nodeID(3)] = false // two of the four nodes remain, and a third may come back
	s.run(200)
	for i := range s.Placements {
		if pl := &s.Placements[i]; s.liveMajority(pl.Actual) && onNode(pl.Target, nodeID(2)) {
			t.Fatalf("partition %d has the target %v, want no replica on the removed node", i, pl.Target)
		}
	}
}

// A departing voter must stay until a learner is ready to replace it. With only two voters, the
// loss of either would make the whole cluster unavailable.
func TestPlan_MetaGroupKeepsAVoterUntilAnotherCanTakeItsPlace(t *testing.T) {
	s := grow(t, seeded(1), 4, 1, 1)
	leaving := votersOf(s.Meta.Target)[0].Node
	s.must(t, &Remove{Node: leaving})
	v := s.view()
	var learner uint64
	for _, r := range s.Meta.Actual {
		if r.Role == Learner {
			learner = r.ID
		}
	}
	planned := func() []Replica {
		for _, op := range Plan(s.State, v).Commands {
			if set, ok := op.(*SetTargets); ok && set.Groups[len(set.Groups)-1].Group == 0 {
				return votersOf(set.Groups[len(set.Groups)-1].Replicas)
			}
		}
		return votersOf(s.Meta.Target)
	}
	v.MetaCaughtUp[learner] = false
	if voters := planned(); len(voters) != 3 || !onNode(voters, leaving) {
		t.Fatalf("with no learner caught up, planned voters = %v, want 3 including the departing node", voters)
	}
	v.MetaCaughtUp[learner] = true
	if voters := planned(); len(voters) != 3 || onNode(voters, leaving) {
		t.Fatalf("with a learner caught up, planned voters = %v, want 3 without the departing node", voters)
	}
}

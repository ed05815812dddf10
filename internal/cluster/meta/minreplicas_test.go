package meta

import (
	"fmt"
	"strings"
	"testing"
)

// These tests cover min-replicas, the number of voters that a partition needs in order to accept
// writes, and the replacement of a member without losing a voter. They run the controller, which
// places replicas on nodes, against simulated Raft groups (see sim_test.go).
//
// grow(t, random, nodes, partitions, replicas) returns a settled cluster, and newSim(t, random,
// partitions, replicas) returns one with a single node. run(n) simulates n seconds, and
// runToConvergence runs until no replica needs to move. must applies a command that has to succeed,
// and mustReject one that has to fail with the given code. In s.groups, element 0 is the meta
// group, and the rest are partitions.

func (s *sim) wantMinReplicas(when string, want int) {
	s.t.Helper()
	if got := s.MinReplicas(); got != want {
		s.t.Fatalf("%s, MinReplicas() = %d, want %d", when, got, want)
	}
}

// A cluster that is created from a list of nodes is "forming", and rejects writes, until every
// group has enough voters. Each case gives the number of listed nodes and the replica count,
// followed by the expected number of required voters and the expected min-replicas. The requirement
// is capped at three voters. It is 0 if a partition can have only one voter, because there is then
// nothing to wait for.
func TestForming_LastsUntilEveryGroupHasItsVoters(t *testing.T) {
	for _, c := range []struct{ listed, replicas, voters, minimum int }{
		{listed: 1, replicas: 3, voters: 0, minimum: 1},
		{listed: 2, replicas: 3, voters: 2, minimum: 2},
		{listed: 3, replicas: 1, voters: 0, minimum: 1},
		{listed: 3, replicas: 2, voters: 2, minimum: 2},
		{listed: 3, replicas: 3, voters: 3, minimum: 2},
		{listed: 5, replicas: 5, voters: 3, minimum: 2},
	} {
		t.Run(fmt.Sprintf("%d nodes and %d replicas", c.listed, c.replicas), func(t *testing.T) {
			s := newSim(t, seeded(1), 4, c.replicas)
			s.Settings = FoundingSettings(c.listed, c.replicas)
			s.wantMinReplicas("at the start", c.minimum)
			for s.nextNode < c.voters {
				s.runToConvergence()
				if got := s.Forming(); got != c.voters {
					t.Fatalf("with %d nodes, Forming() = %d, want %d", s.nextNode, got, c.voters)
				}
				s.joinNext()
			}
			s.runToConvergence()
			if s.Forming() != 0 || s.Setting(settingForming) != "" {
				t.Fatalf("with %d nodes, the cluster is still forming: %v", s.nextNode, s.Settings)
			}
		})
	}
}

func TestForming_EndsWhenAnOperatorLowersTheMinimum(t *testing.T) {
	s := newSim(t, seeded(1), 1, 3)
	s.Settings = FoundingSettings(3, 3)
	s.must(t, &SetSetting{SettingMinReplicas, "2"})
	if got := s.Forming(); got != 3 {
		t.Fatalf("with an unchanged minimum, Forming() = %d, want 3", got)
	}
	s.must(t, &SetSetting{SettingMinReplicas, "1"})
	if got := s.Forming(); got != 0 {
		t.Fatalf("Forming() = %d, want 0", got)
	}
	s.wantMinReplicas("afterwards", 1)
}

func TestMinReplicas_RisesWithTheThirdVoter(t *testing.T) {
	s := grow(t, seeded(1), 2, 4, 3)
	s.wantMinReplicas("with two nodes", 1)
	s.grow(3).wantMinReplicas("with three nodes", 2)
}

func TestMinReplicas_BlocksADrainUntilItIsLowered(t *testing.T) {
	s := grow(t, seeded(1), 3, 4, 3)
	s.must(t, &Drain{nodeID(2)})
	// The minimum is 2 and only two active nodes remain, so neither of them may leave.
	for _, op := range []Op{&Drain{nodeID(1)}, &Remove{Node: nodeID(1)}, &Remove{Node: nodeID(1), Force: true}} {
		if text := s.mustReject(t, NotNow, op); !strings.HasSuffix(text, "settings min-replicas 1") {
			t.Errorf("%s was rejected with %q, want a hint with the command that lowers the minimum",
				OpName(op), text)
		}
	}
	s.runToConvergence()
	// With two voters, replacing one of them or raising the minimum would also block writes.
	s.mustReject(t, NotNow, &ReplaceReplica{Node: nodeID(1), Force: true})
	s.mustReject(t, NotNow, &SetSetting{SettingMinReplicas, "3"})

	s.must(t, &Undrain{nodeID(2)})
	s.must(t, &SetSetting{SettingMinReplicas, "1"})
	s.runToConvergence()
	s.wantMinReplicas("after the operator has lowered it", 1)
	// The cluster may now shrink to one node. Growing back to three must restore the default
	// minimum.
	s.must(t, &Drain{nodeID(1)})
	s.must(t, &Drain{nodeID(2)})
	s.runToConvergence()
	s.must(t, &Undrain{nodeID(1)})
	s.must(t, &Undrain{nodeID(2)})
	s.runToConvergence()
	s.wantMinReplicas("after the cluster has shrunk and grown again", 2)
}

// joinSuccessor stops node 2 and joins a new node at the same address. It returns the new node's
// description.
func (s *sim) joinSuccessor() NodeInfo {
	old := describe(2)
	successor := describe(s.nextNode)
	successor.Addr = old.Addr
	successor.PeerAddr = old.PeerAddr
	successor.Zone = old.Zone
	// Make the grace period so long that node 2 is never replaced merely for being down.
	s.graceMs = 600_000_000
	s.up[old.ID] = false
	s.run(10)
	s.must(s.t, &Join{Cluster: testCluster, Node: successor})
	s.up[successor.ID] = true
	return successor
}

func TestPlan_NewNodeReplacesDownMemberAtSameAddress(t *testing.T) {
	s := grow(t, seeded(1), 3, 4, 3)
	s.check = func() {
		for group, g := range s.groups {
			if voters := votersOf(g.config); len(voters) < 3 {
				t.Fatalf("group %d has the voters %v, want at least 3", group, voters)
			}
		}
	}
	successor := s.joinSuccessor()
	s.run(200)
	if s.Member(nodeID(2)) != nil || !onNode(votersOf(s.Meta.Actual), successor.ID) {
		t.Fatalf("the members are %v, and the meta group is %v; want the successor instead of node 2",
			s.Members, s.Meta.Actual)
	}
}

// Another node takes over the peer address of node 2. That must not cause node 2 to be replaced if
// it still responds, or if the other node is an existing member rather than a new one.
func TestPlan_MemberIsKeptIfItRespondsOrAddressesWereSwapped(t *testing.T) {
	responds := grow(t, seeded(1), 3, 1, 3)
	responds.joinSuccessor()
	responds.up[nodeID(2)] = true

	swapped := grow(t, seeded(1), 4, 1, 4)
	swapped.graceMs = 600_000_000
	swapped.up[nodeID(2)] = false
	swapped.run(10)
	moved := describe(3)
	moved.PeerAddr = describe(2).PeerAddr
	swapped.must(t, &UpdateMember{moved})

	for name, s := range map[string]*sim{"it responds": responds, "an older member has its address": swapped} {
		s.run(200)
		if !onNode(s.Placements[0].Actual, nodeID(2)) || s.Tombstoned(nodeID(2)) {
			t.Errorf("node 2 was replaced although %s", name)
		}
	}
}

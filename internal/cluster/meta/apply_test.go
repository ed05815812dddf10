package meta

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// These tests apply commands directly to a State, through the helpers in harness_test.go. boot(4,
// 3) creates a cluster with 4 partitions and a replica count of 3, whose only member is node 0.
// must expects a command to succeed, and mustReject expects it to fail with the given code and
// leave the state unchanged.
//
// Group 0 is the meta group, and group p+1 is partition p. A group's Target lists the replicas that
// it should have, and Actual lists those that it last reported. The positional literals are
// Replica{node, replica ID, role} and GroupReport{group, log index, replicas}.

func TestApply_FirstNodeIsOnlyVoterOfEveryGroup(t *testing.T) {
	s := Bootstrap(testCluster, member(0), 4, 3)
	if err := s.check(); err != nil {
		t.Fatal(err)
	}
	// There are five groups: the meta group and four partitions.
	for g := range uint64(5) {
		pl := s.Group(g)
		if !pl.Converged() || len(pl.Actual) != 1 || pl.Actual[0] != (Replica{nodeID(0), 1, Voter}) || pl.NextID != 2 {
			t.Fatalf("group %d = %+v, want replica 1 on node 0 as its only voter and NextID 2", g, pl)
		}
	}
	if s.Group(5) != nil || s.Member(nodeID(1)) != nil || s.Member(nodeID(0)).State != Active {
		t.Fatal("the initial state has an extra group or member, or node 0 is not active")
	}
}

func TestJoin_AddsAMember(t *testing.T) {
	m := boot(4, 3)
	m.join(t, 1)
	if got := m.Member(nodeID(1)); got == nil || got.State != Active || got.JoinedMs != m.TimestampMs || got.Addr != describe(1).Addr {
		t.Fatalf("after Join, member = %+v, want it active with its address and the join time", got)
	}
	if got := m.Meta.Target[1]; got != (Replica{nodeID(1), 2, Learner}) || m.Meta.NextID != 3 || m.Meta.Converged() {
		t.Fatalf("after Join, meta group placement = %+v, want learner 2 in the target only and NextID 3", m.Meta)
	}

	// Repeating the Join must change nothing.
	epoch := m.Epoch
	m.join(t, 1)
	if m.Epoch != epoch || len(m.Members) != 2 || m.Meta.NextID != 3 {
		t.Fatal("a second Join changed the state, want no effect")
	}

	restarted := describe(1)
	restarted.Boot = 77
	restarted.Version = "1.1.0"
	m.must(t, &Join{Cluster: testCluster, Partitions: 4, Node: restarted})
	if got := m.Member(nodeID(1)); got.Version != "1.1.0" || got.Boot != 77 {
		t.Fatalf("after rejoining, member = %+v, want version 1.1.0 and boot 77", got)
	}
}

func TestJoin_RejectsInvalidAndConflictingNodes(t *testing.T) {
	m := boot(4, 3)
	m.join(t, 1)
	with := func(change func(*Join)) *Join {
		j := &Join{Cluster: testCluster, Node: describe(2)}
		change(j)
		return j
	}
	m.mustReject(t, WrongCluster, with(func(j *Join) { j.Cluster[5]++ }))
	m.mustReject(t, WrongCluster, with(func(j *Join) { j.Partitions = 5 }))
	if text := m.mustReject(t, Conflict, with(func(j *Join) {
		j.Node.PeerAddr = describe(1).PeerAddr
	})); !strings.Contains(text, "peer address "+describe(1).PeerAddr) {
		t.Errorf("Join with a duplicate peer address = %s, want the address in the message", text)
	}
	if text := m.mustReject(t, Conflict, with(func(j *Join) {
		j.Node.Addr = describe(1).Addr
	})); !strings.Contains(text, "client address "+describe(1).Addr) {
		t.Errorf("Join with a duplicate client address = %s, want the address in the message", text)
	}
	m.mustReject(t, Conflict, with(func(j *Join) { j.Node.ID = nodeID(1) })) // a copied data directory
	for _, bad := range []string{"", "host", "host:0", "host:99999", ":7000", "a:b:7000", "[::1:7000", "[1.2.3.4]:7000", "h\n:7000", strings.Repeat("h", 300) + ":7000"} {
		m.mustReject(t, Invalid, with(func(j *Join) { j.Node.PeerAddr = bad }))
	}
	m.mustReject(t, Invalid, with(func(j *Join) { j.Node.Zone = strings.Repeat("z", 65) }))
	m.mustReject(t, Invalid, with(func(j *Join) { j.Node.Version = "1\x00" }))
	m.mustReject(t, Invalid, with(func(j *Join) { j.Node.ID = [16]byte{} }))
	for _, good := range []string{"db1.example:7000", "10.0.0.1:1", "[::1]:65535", "[fe80::1]:7000"} {
		m.must(t, with(func(j *Join) { j.Node.PeerAddr, j.Node.Boot = good, m.Index }))
		if m.Member(nodeID(2)).PeerAddr != good {
			t.Fatalf("Join did not store the valid peer address %s", good)
		}
		m.must(t, &MarkDown{nodeID(2), m.Member(nodeID(2)).Boot})
	}

	// The address of a member that is down can be reused.
	m.must(t, &MarkDown{nodeID(1), describe(1).Boot})
	m.must(t, with(func(j *Join) { j.Node.PeerAddr = describe(1).PeerAddr }))
}

func TestApply_MarkDownAppliesToOneRunOfANode(t *testing.T) {
	m := boot(1, 1)
	m.join(t, 1)
	m.must(t, &MarkDown{nodeID(1), describe(1).Boot})
	since := m.Member(nodeID(1)).DownSinceMs
	if since != m.TimestampMs {
		t.Fatalf("DownSinceMs = %d, want the time of MarkDown, %d", since, m.TimestampMs)
	}
	m.must(t, &MarkDown{nodeID(1), describe(1).Boot})
	if m.Member(nodeID(1)).DownSinceMs != since {
		t.Fatal("a second MarkDown changed DownSinceMs, want it unchanged")
	}
	m.must(t, &MarkUp{nodeID(1), describe(1).Boot})
	if !m.Member(nodeID(1)).Up() {
		t.Fatal("after MarkUp, Up() = false, want true")
	}
	restarted := describe(1)
	restarted.Boot++
	m.must(t, &UpdateMember{restarted})
	// Boot identifies one run of the node's process. The node has restarted, so a late MarkDown for
	// its previous run must be rejected.
	m.mustReject(t, Stale, &MarkDown{nodeID(1), describe(1).Boot})
	m.mustReject(t, UnknownNode, &MarkDown{nodeID(9), 1})
	m.mustReject(t, UnknownNode, &UpdateMember{describe(9)})
}

func TestApply_DrainsAndRemovesMembers(t *testing.T) {
	m := boot(1, 1)
	// The only active member can be neither drained nor removed.
	m.mustReject(t, NotNow, &Drain{nodeID(0)})
	m.mustReject(t, NotNow, &Remove{Node: nodeID(0)})
	m.mustReject(t, UnknownNode, &Drain{nodeID(1)})
	m.join(t, 1)
	m.must(t, &Drain{nodeID(0)})
	since := m.TimestampMs
	m.must(t, &Drain{nodeID(0)})
	if got := m.Member(nodeID(0)); got.StateMs != since || m.TimestampMs == since {
		t.Fatalf("after Drain at %d and again at %d, member = %+v, want StateMs to be the first time",
			since, m.TimestampMs, got)
	}
	// Node 1 is now the last active member, so it cannot be drained. Node 0 cannot be forgotten,
	// because it is only draining and not being removed.
	m.mustReject(t, NotNow, &Drain{nodeID(1)})
	m.mustReject(t, NotNow, &Forget{nodeID(0)})
	m.must(t, &Undrain{nodeID(0)})
	m.must(t, &Remove{Node: nodeID(1)})
	if got := m.Member(nodeID(1)).State; got != Leaving {
		t.Fatalf("after Remove, state = %v, want Leaving", got)
	}
	// Undrain cancels the removal. Start it again and complete it with Forget, which is idempotent.
	m.must(t, &Undrain{nodeID(1)})
	m.must(t, &Remove{Node: nodeID(1)})
	m.must(t, &Forget{nodeID(1)})
	m.must(t, &Forget{nodeID(1)})
	if m.Member(nodeID(1)) != nil || !m.Tombstoned(nodeID(1)) || len(m.Meta.Target) != 1 {
		t.Fatal("after Forget, the node is still a member or has no tombstone")
	}
	// The tombstone keeps the node's ID from ever being used again.
	for _, op := range []Op{&Join{Cluster: testCluster, Node: describe(1)}, &UpdateMember{describe(1)}, &Drain{nodeID(1)}, &Undrain{nodeID(1)}} {
		m.mustReject(t, RemovedNode, op)
	}
	m.must(t, &Remove{Node: nodeID(1)}) // removing it again is not an error
}

// A forced removal tombstones the node immediately, but Forget must wait until the node has left
// both the target and the reported configuration of every partition.
func TestApply_ForcedRemovalRequiresADownNode(t *testing.T) {
	m := boot(1, 1)
	m.join(t, 1)
	m.converge(t)
	m.must(t, m.target(1, Replica{nodeID(0), 1, Voter}, Replica{nodeID(1), 2, Voter}))
	m.converge(t)
	m.mustReject(t, NotNow, &Remove{Node: nodeID(1), Force: true})
	m.must(t, &MarkDown{nodeID(1), describe(1).Boot})
	m.must(t, &Remove{Node: nodeID(1), Force: true})
	if got := m.Member(nodeID(1)); got.State != Removed || !m.Tombstoned(nodeID(1)) {
		t.Fatalf("after a forced Remove, member = %+v, want it removed and tombstoned", got)
	}
	m.mustReject(t, RemovedNode, &Join{Cluster: testCluster, Node: describe(1)})
	m.mustReject(t, RemovedNode, &Undrain{nodeID(1)})
	m.mustReject(t, NotNow, &Forget{nodeID(1)})
	m.must(t, m.target(1, Replica{nodeID(0), 1, Voter}))
	m.mustReject(t, NotNow, &Forget{nodeID(1)})
	m.converge(t)
	m.must(t, &Forget{nodeID(1)})
}

func TestApply_TargetsChangeOneReplicaAtATime(t *testing.T) {
	m := boot(2, 3)
	for n := 1; n < 5; n++ {
		m.join(t, n)
	}
	m.converge(t)
	r := func(n int, id uint64) Replica { return Replica{nodeID(n), id, Voter} }
	m.mustReject(t, Invalid, m.target(1, r(0, 1), r(1, 3)))                         // not the next ID
	m.mustReject(t, Invalid, m.target(1, r(0, 1), r(0, 2)))                         // duplicate node
	m.mustReject(t, Invalid, m.target(1, r(0, 1), r(1, 2), r(2, 3)))                // adds two voters
	m.mustReject(t, Invalid, m.target(1))                                           // no voters
	m.mustReject(t, Invalid, m.target(1, r(0, 1), Replica{nodeID(1), 2, Learner}))  // learner in the target
	m.mustReject(t, Invalid, m.target(1, r(0, 1), r(9, 2)))                         // not a member
	m.mustReject(t, Invalid, m.target(1, r(0, 2)))                                  // same node, different ID
	m.mustReject(t, Invalid, &SetTargets{[]GroupTarget{{Group: 3, Replicas: nil}}}) // no such group
	m.must(t, m.target(1, r(0, 1), r(1, 2)))
	// This target is based on revision 0, which the previous command has superseded.
	m.mustReject(t, Stale, &SetTargets{[]GroupTarget{{1, 0, 0, []Replica{r(0, 1), r(2, 3)}}}})
	m.converge(t)
	m.must(t, m.target(1, r(1, 2), r(0, 1))) // changes the preferred leader
	m.must(t, m.target(1, r(1, 2), r(2, 3))) // replaces one replica
	// If one of two targets is stale, the other is still applied.
	stale := m.target(1, r(1, 2))
	stale.Groups[0].Revision--
	both := &SetTargets{append(m.target(2, r(0, 1), r(3, 2)).Groups, stale.Groups...)}
	if got := m.do(t, both); got.Code != OK || !strings.HasPrefix(got.Text, "1 of 2 groups were not changed") || len(m.Group(2).Target) != 2 {
		t.Fatalf("SetTargets with one stale group = %+v, want OK with only the other group changed", got)
	}
	m.must(t, &Drain{nodeID(4)})
	m.converge(t)
	// A draining node cannot receive a new replica.
	m.mustReject(t, Invalid, m.target(1, r(1, 2), r(4, 4)))
}

func TestApply_OutdatedReportsHaveNoEffect(t *testing.T) {
	m := boot(1, 3)
	m.join(t, 1)
	two := []Replica{{nodeID(0), 1, Voter}, {nodeID(1), 2, Learner}}
	m.must(t, &Report{[]GroupReport{{1, 5, two}}})
	// Reports at index 4 and 5 are no newer than the stored one. They succeed, but are ignored.
	m.must(t, &Report{[]GroupReport{{1, 4, two[:1]}}})
	m.must(t, &Report{[]GroupReport{{1, 5, two[:1]}}})
	if got := m.Group(1); len(got.Actual) != 2 || got.ActualIndex != 5 || got.NextID != 3 {
		t.Fatalf("after outdated reports the placement is %+v, want 2 replicas at index 5 and NextID 3", got)
	}
	// The remaining reports are malformed. In order: no such group, no replicas, no voter, a
	// duplicate replica, and replica ID 0.
	m.mustReject(t, Invalid, &Report{[]GroupReport{{2, 9, two}}})
	m.mustReject(t, Invalid, &Report{[]GroupReport{{1, 9, nil}}})
	m.mustReject(t, Invalid, &Report{[]GroupReport{{1, 9, two[1:]}}})
	m.mustReject(t, Invalid, &Report{[]GroupReport{{1, 9, []Replica{two[0], two[0]}}}})
	m.mustReject(t, Invalid, &Report{[]GroupReport{{1, 9, []Replica{{nodeID(0), 0, Voter}}}}})
}

// The controller cancels a move that the group has already completed. The replica that the group
// removed may be added again, but only under a new ID.
func TestApply_RemovedReplicaReturnsWithANewID(t *testing.T) {
	m := boot(1, 3)
	m.join(t, 1)
	r0 := Replica{nodeID(0), 1, Voter}
	r1 := Replica{nodeID(1), 2, Voter}
	m.must(t, m.target(1, r1))
	m.must(t, m.target(1, r0))
	m.must(t, &Report{[]GroupReport{{1, 5, []Replica{r1}}}})
	if got := m.Group(1); len(got.Target) != 1 || got.Target[0] != (Replica{nodeID(0), 3, Voter}) || got.NextID != 4 || got.Revision != m.Index {
		t.Fatalf("after the report, placement = %+v, want a target with the new ID 3 and NextID 4", got)
	}
}

func TestApply_ChangesSettings(t *testing.T) {
	m := boot(1, 1)
	for _, k := range []string{"b", "c", "a"} {
		m.must(t, &SetSetting{k, "1"})
	}
	m.must(t, &SetSetting{"b", "2"})
	// An empty value deletes the setting, if it exists.
	m.must(t, &SetSetting{"c", ""})
	m.must(t, &SetSetting{"d", ""})
	if fmt.Sprint(m.Settings) != "[{a 1} {b 2}]" || m.Setting("b") != "2" || m.Setting("c") != "" {
		t.Fatalf("the settings are %v, want [{a 1} {b 2}]", m.Settings)
	}
	m.mustReject(t, Invalid, &SetSetting{"", "1"})
	m.mustReject(t, Invalid, &SetSetting{"a", strings.Repeat("x", maxSettingValue+1)})
	// Fill the table, which already holds "a" and "b".
	for i := range maxSettings - 2 {
		m.must(t, &SetSetting{fmt.Sprint("key ", i), "1"})
	}
	m.mustReject(t, LimitReached, &SetSetting{"one more", "1"})

	m.must(t, &SetUsers{Document: "user default\n"})
	m.mustReject(t, Invalid, &SetUsers{Document: strings.Repeat("x", maxUsersBytes+1)})
	m.must(t, &SetReplicas{5})
	m.mustReject(t, Invalid, &SetReplicas{0})
	m.mustReject(t, Invalid, &SetReplicas{MaxReplicas + 1})
	m.must(t, &Pause{})
	m.must(t, &RequestRebalance{})
	if m.UsersDoc == "" || m.Replicas != 5 || !m.Paused || m.RebalanceMs != m.TimestampMs {
		t.Fatalf("the state is %+v, want users, 5 replicas, a pause and the time of the rebalance", m.State)
	}
	m.must(t, &Resume{})
}

func mustEncode(id RequestID, op Op) []byte {
	command, err := EncodeCommand(id, op)
	if err != nil {
		panic(err)
	}
	return command
}

func TestApply_UnknownCommandFailsAndChangesNothing(t *testing.T) {
	m := boot(1, 1)
	m.must(t, &Resume{})
	const id = `"id":"000000000000000000000000000000ff"`
	for name, command := range map[string]string{
		"empty":           ``,
		"not JSON":        `drain`,
		"later version":   `{"v":2,` + id + `,"type":"pause","args":{}}`,
		"unknown type":    `{"v":1,` + id + `,"type":"teleport","args":{}}`,
		"unknown field":   `{"v":1,` + id + `,"type":"pause","args":{"hard":true}}`,
		"top-level field": `{"v":1,` + id + `,"type":"pause","args":{},"if":1}`,
		"no args":         `{"v":1,` + id + `,"type":"pause"}`,
		"no id":           `{"v":1,"type":"pause","args":{}}`,
		"short id":        `{"v":1,"id":"ff","type":"pause","args":{}}`,
		"wrong type":      `{"v":1,` + id + `,"type":"drain","args":{"node":7}}`,
		"two":             `{"v":1,` + id + `,"type":"pause","args":{}} {}`,
		"unknown role":    `{"v":1,` + id + `,"type":"report","args":{"groups":[{"group":1,"index":1,"replicas":[{"node":"00000000000000000000000000000001","id":1,"role":"witness"}]}]}}`,
		"too long":        `{"v":1,` + id + `,"type":"pause","args":{}` + strings.Repeat(" ", maxCommandBytes) + `}`,
	} {
		before := string(m.Encode())
		if _, err := m.Apply(m.Index+1, m.TimestampMs+1, []byte(command)); !errors.Is(err, ErrNotUnderstood) {
			t.Errorf("%s: Apply() = %v, want ErrNotUnderstood", name, err)
		}
		if string(m.Encode()) != before {
			t.Errorf("%s: Apply() changed the state, want it unchanged", name)
		}
	}
	if _, err := m.Apply(m.Index, m.TimestampMs, mustEncode(m.requestID(), &Pause{})); err == nil {
		t.Error("Apply() accepted the same index twice, want an error")
	}
}

func TestApply_LogTimeNeverDecreases(t *testing.T) {
	m := boot(1, 1)
	if _, err := m.Apply(1, 5000, mustEncode(m.requestID(), &Pause{})); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Apply(2, 4000, mustEncode(m.requestID(), &Resume{})); err != nil {
		t.Fatal(err)
	}
	if m.TimestampMs != 5000 {
		t.Fatalf("TimestampMs = %d, want 5000", m.TimestampMs)
	}
}

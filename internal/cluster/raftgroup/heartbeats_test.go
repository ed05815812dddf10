package raftgroup

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// These tests cover heartbeat coalescing (see heartbeats.go), which sends the heartbeats and
// heartbeat responses of all groups together. In the harness, a tick is 50 ms and a batch is sent
// every second tick, or every fourth tick with SetFewerHeartbeats.
//
// The harness (see harness_test.go) runs one real replica, with ID 1, and the test plays the
// others. newHarness(t, voters(n), nil) creates it in a group of n voters. receive delivers a
// message, work lets the replica process its input, and takeSent returns the messages of one type
// that it has sent. The arguments of newMessage are the type, the sender and the term. ackFrom
// makes the given replicas acknowledge the whole log. A plain heartbeat is one that does not also
// confirm a linearizable read.

// A node's own heartbeats and its responses to other leaders are sent on the same ticks, and none
// are dropped.
func TestHeartbeats_AreCoalescedAcrossGroups(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	b.ackFrom(2, 3)
	const followedGroups = 4
	for group := uint32(testGroup + 1); group <= testGroup+followedGroups; group++ {
		if err := b.h.Add(RaftConfig{
			Group: group, Hard: HardState{Replica: 1, Term: 1, Commit: 1}, Conf: voters(3), Machine: b, Applied: 1, AppliedTerm: 1,
		}); err != nil {
			t.Fatal(err)
		}
		b.runTicks(50) // put the groups out of phase
	}
	b.takeSent(raftpb.MsgHeartbeat)
	beats := 0
	var sendTicks []int
	for tick := range 20 {
		// Replica 2 is the leader of these groups.
		for group := uint32(testGroup + 1); group <= testGroup+followedGroups; group++ {
			m := newMessage(raftpb.MsgHeartbeat, 2, 5)
			to := uint64(1)
			m.To = &to
			if err := DecodeMessages(AppendMessage(nil, group, m), func(m *Message) { b.h.Receive(nodeID(2), m) }); err != nil {
				t.Fatal(err)
			}
		}
		b.ackFrom(2, 3) // keep the leader from stepping down
		b.runTicks(50)
		sent := len(b.takeSent(raftpb.MsgHeartbeat))
		responses := len(b.takeSent(raftpb.MsgHeartbeatResp))
		if sent+responses > 0 {
			sendTicks = append(sendTicks, tick)
		}
		if sent > 0 && responses < followedGroups {
			t.Errorf("tick %d: sent %d heartbeats with %d responses, want at least %d responses",
				tick, sent, responses, followedGroups)
		}
		beats += sent
	}
	// Twenty ticks contain ten batches, each with a heartbeat for both followers.
	if beats != 2*10 || len(sendTicks) != 10 ||
		slices.ContainsFunc(sendTicks, func(tick int) bool { return tick%2 != sendTicks[0]%2 }) {
		t.Errorf("sent %d heartbeats in 20 ticks, with messages on ticks %v; want 20, on "+
			"every second tick", beats, sendTicks)
	}
}

// A received frame may wait for the next tick, without waking the loop, only if it consists
// entirely of plain heartbeats and their responses.
func TestHeartbeats_OnlyFramesOfHeartbeatsMayWait(t *testing.T) {
	frame := func(kinds ...raftpb.MessageType) (b []byte) {
		for i, kind := range kinds {
			m := newMessage(kind, 2, 5)
			to := uint64(1)
			m.To = &to
			// Use group IDs whose varint encodings have different lengths.
			b = AppendMessage(b, uint32(i*200), m)
		}
		return b
	}
	beat := raftpb.MsgHeartbeat
	resp := raftpb.MsgHeartbeatResp
	if !onlyHeartbeats(frame(beat, resp, beat)) {
		t.Error("onlyHeartbeats() = false for heartbeats and responses, want true")
	}
	read := newMessage(beat, 2, 5)
	read.Context = make([]byte, 8)
	for name, b := range map[string][]byte{
		"a frame that includes an append":  frame(beat, raftpb.MsgApp, beat),
		"a vote":                           frame(raftpb.MsgVote),
		"a heartbeat that confirms a read": AppendMessage(nil, 1, read),
		"a truncated frame":                frame(beat, beat)[:20],
		"garbage":                          bytes.Repeat([]byte{0xff}, 20),
		"a length without a message":       {1, 0, 0, 0, 0x80},
		"a read round request":             appendRound(nil, 7, false, nil),
	} {
		if onlyHeartbeats(b) {
			t.Errorf("onlyHeartbeats() = true for %s, want false", name)
		}
	}
}

// heartbeatTicks runs a leader with SetFewerHeartbeats for 100 ticks, and returns the ticks on
// which each replica was sent a heartbeat. All replicas respond. check is called after each tick.
func heartbeatTicks(b *harness, check func()) map[uint64][]int {
	b.h.SetFewerHeartbeats(true)
	b.runTicks(200)
	b.takeSent(raftpb.MsgHeartbeat)
	at := map[uint64][]int{}
	for tick := range 100 {
		b.runTicks(50)
		for _, m := range b.takeSent(raftpb.MsgHeartbeat) {
			at[m.GetTo()] = append(at[m.GetTo()], tick)
			b.receive(newMessage(raftpb.MsgHeartbeatResp, m.GetTo(), m.GetTerm()))
		}
		b.work()
		check()
	}
	return at
}

// isEvery reports whether ticks contains exactly every period-th tick out of 100.
func isEvery(period int, ticks []int) bool {
	return len(ticks) == 100/period &&
		!slices.ContainsFunc(ticks, func(tick int) bool { return tick%period != ticks[0]%period })
}

func TestHeartbeats_ReducedRateKeepsReplicasActive(t *testing.T) {
	// Try each offset between the group's heartbeats and the batches.
	for phase := range 4 {
		conf := voters(3)
		conf.Learners = []uint64{4}
		conf.nodes = append(conf.nodes, replicaNode{4, nodeID(4)})
		b := newHarness(t, conf, nil)
		b.h.heartbeats.ticks += phase
		b.becomeLeader()
		b.ackFrom(2, 3, 4)
		at := heartbeatTicks(b, func() {
			b.h.Progress(testGroup, func(p Progress) {
				if !p.CaughtUp {
					t.Fatalf("CaughtUp = false for replica %d, want true", p.ID)
				}
			})
		})
		// A batch is sent every fourth tick, and an up-to-date learner is included in every fifth
		// batch.
		if !isEvery(4, at[2]) || !isEvery(4, at[3]) || !isEvery(20, at[4]) || !b.status().Leads {
			t.Errorf("heartbeat ticks = %v, leader = %v; want every 4th tick for voters, every 20th for "+
				"the learner, and true", at, b.status().Leads)
		}
	}
}

func TestHeartbeats_LaggingLearnerHasTheSameRateAsAVoter(t *testing.T) {
	conf := voters(3)
	conf.Learners = []uint64{4}
	conf.nodes = append(conf.nodes, replicaNode{4, nodeID(4)})
	b := newHarness(t, conf, nil)
	b.becomeLeader()
	b.ackFrom(2, 3)
	if at := heartbeatTicks(b, func() {}); !isEvery(4, at[4]) {
		t.Errorf("heartbeat ticks for the learner = %v, want every 4th tick", at[4])
	}
}

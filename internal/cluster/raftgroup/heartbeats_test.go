package raftgroup

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// A node's own heartbeats and its responses to other leaders are sent on the same ticks, and none
// are dropped.
func TestHeartbeats_OfAllGroupsLeaveTogether(t *testing.T) {
	b := newByHand(t, voters(3), nil)
	b.lead()
	b.acksOf(2, 3)
	const others = 4
	for group := uint32(testGroup + 1); group <= testGroup+others; group++ {
		if err := b.h.Add(RaftConfig{
			Group: group, Hard: HardState{Replica: 1, Term: 1, Commit: 1}, Conf: voters(3), Machine: b, Applied: 1, AppliedTerm: 1,
		}); err != nil {
			t.Fatal(err)
		}
		b.pass(50) // put the groups out of phase
	}
	b.sent(raftpb.MsgHeartbeat)
	beats := 0
	var at []int
	for tick := range 20 {
		// Replica 2 is the leader of these groups.
		for group := uint32(testGroup + 1); group <= testGroup+others; group++ {
			m := newMessage(raftpb.MsgHeartbeat, 2, 5)
			to := uint64(1)
			m.To = &to
			if err := DecodeMessages(AppendMessage(nil, group, m), func(m *Message) { b.h.Receive(nodeID(2), m) }); err != nil {
				t.Fatal(err)
			}
		}
		b.acksOf(2, 3) // keep the leader from stepping down
		b.pass(50)
		sent := len(b.sent(raftpb.MsgHeartbeat))
		answers := len(b.sent(raftpb.MsgHeartbeatResp))
		if sent+answers > 0 {
			at = append(at, tick)
		}
		if sent > 0 && answers < others {
			t.Errorf("tick %d: %d heartbeats and %d answers", tick, sent, answers)
		}
		beats += sent
	}
	if beats != 2*10 || len(at) != 10 || slices.ContainsFunc(at, func(tick int) bool { return tick%2 != at[0]%2 }) {
		t.Errorf("%d heartbeats to two nodes in 20 ticks, and something was sent with the ticks %v", beats, at)
	}
}

func TestHeartbeats_OnlyFramesOfHeartbeatsMayWait(t *testing.T) {
	frame := func(kinds ...raftpb.MessageType) (b []byte) {
		for i, kind := range kinds {
			m := newMessage(kind, 2, 5)
			to := uint64(1)
			m.To = &to
			b = AppendMessage(b, uint32(i*200), m)
		}
		return b
	}
	beat := raftpb.MsgHeartbeat
	answer := raftpb.MsgHeartbeatResp
	if !onlyHeartbeats(frame(beat, answer, beat)) {
		t.Error("heartbeats and answers do not wait")
	}
	read := newMessage(beat, 2, 5)
	read.Context = make([]byte, 8)
	for name, b := range map[string][]byte{
		"an append among them":         frame(beat, raftpb.MsgApp, beat),
		"a vote":                       frame(raftpb.MsgVote),
		"a heartbeat that confirms":    AppendMessage(nil, 1, read),
		"a frame that is cut off":      frame(beat, beat)[:20],
		"garbage":                      bytes.Repeat([]byte{0xff}, 20),
		"a length without a message":   {1, 0, 0, 0, 0x80},
		"a question about other reads": appendRound(nil, 7, false, nil),
	} {
		if onlyHeartbeats(b) {
			t.Errorf("%s waits", name)
		}
	}
}

// heartbeatTicks runs a leader with SetFewerHeartbeats for 100 ticks, and returns the ticks on
// which each replica was sent a heartbeat. All replicas respond. check is called after each tick.
func heartbeatTicks(b *byHand, check func()) map[uint64][]int {
	b.h.SetFewerHeartbeats(true)
	b.pass(200)
	b.sent(raftpb.MsgHeartbeat)
	at := map[uint64][]int{}
	for tick := range 100 {
		b.pass(50)
		for _, m := range b.sent(raftpb.MsgHeartbeat) {
			at[m.GetTo()] = append(at[m.GetTo()], tick)
			b.hear(newMessage(raftpb.MsgHeartbeatResp, m.GetTo(), m.GetTerm()))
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

func TestHeartbeats_FewerAreRegularAndKeepReplicasActive(t *testing.T) {
	// Try each offset between the group's heartbeats and the batches.
	for phase := range 4 {
		conf := voters(3)
		conf.Learners = []uint64{4}
		conf.nodes = append(conf.nodes, replicaNode{4, nodeID(4)})
		b := newByHand(t, conf, nil)
		b.h.heartbeats.ticks += phase
		b.lead()
		b.acksOf(2, 3, 4)
		at := heartbeatTicks(b, func() {
			b.h.Progress(testGroup, func(p Progress) {
				if !p.CaughtUp {
					t.Fatalf("replica %d does not count as caught up", p.ID)
				}
			})
		})
		if !isEvery(4, at[2]) || !isEvery(4, at[3]) || !isEvery(20, at[4]) || !b.status().Leads {
			t.Errorf("heartbeats with the ticks %v; leads: %v", at, b.status().Leads)
		}
	}
}

func TestHeartbeats_LearnerThatLacksEntriesGetsAsManyAsAVoter(t *testing.T) {
	conf := voters(3)
	conf.Learners = []uint64{4}
	conf.nodes = append(conf.nodes, replicaNode{4, nodeID(4)})
	b := newByHand(t, conf, nil)
	b.lead()
	b.acksOf(2, 3)
	if at := heartbeatTicks(b, func() {}); !isEvery(4, at[4]) {
		t.Errorf("heartbeats with the ticks %v", at[4])
	}
}

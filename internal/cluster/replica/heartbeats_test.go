package replica

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// A leader's heartbeats and the answers to those of other leaders leave with the same ticks, and none is left out.
func TestHeartbeats_OfAllGroupsLeaveTogether(t *testing.T) {
	b := newByHand(t, voters(3), nil)
	b.lead()
	b.acksOf(2, 3)
	const others = 4
	for group := uint32(testGroup + 1); group <= testGroup+others; group++ {
		if err := b.h.Add(RaftConfig{
			Group: group, Hard: HardState{Replica: 1, Term: 1, Commit: 1}, Conf: voters(3), Machine: b, Applied: 1, AppliedTerm: 1, StampAt: 8,
		}); err != nil {
			t.Fatal(err)
		}
		b.pass(50) // so that their clocks differ
	}
	b.sent(raftpb.MsgHeartbeat)
	beats := 0
	var at []int
	for tick := range 20 {
		for group := uint32(testGroup + 1); group <= testGroup+others; group++ { // replica 2 leads these
			m := newMessage(raftpb.MsgHeartbeat, 2, 5)
			to := uint64(1)
			m.To = &to
			if err := DecodeMessages(AppendMessage(nil, group, m), func(m *Message) { b.h.Receive(nodeID(2), m) }); err != nil {
				t.Fatal(err)
			}
		}
		b.acksOf(2, 3) // or it would not lead for long
		b.pass(50)
		sent, answers := len(b.sent(raftpb.MsgHeartbeat)), len(b.sent(raftpb.MsgHeartbeatResp))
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
	beat, answer := raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp
	if !OnlyHeartbeats(frame(beat, answer, beat)) {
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
		if OnlyHeartbeats(b) {
			t.Errorf("%s waits", name)
		}
	}
}

//go:build integration || long

package raftgroup

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues receive_test.go with tests that are too slow to run by default.

// faultyPeer generates random messages such as a buggy peer, or a peer that has lost its state,
// might send. It favors values at or just beyond the boundaries of the receiver's state.
type faultyPeer struct{ *rand.Rand }

func (s faultyPeer) pick(of ...uint64) uint64 { return of[s.IntN(len(of))] }

func (s faultyPeer) message(b *harness) *raftpb.Message {
	st := b.status()
	kinds := []raftpb.MessageType{
		raftpb.MsgProp, raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp,
		raftpb.MsgTimeoutNow, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
	}
	kind := kinds[s.IntN(len(kinds))]
	randomIndex := func() uint64 { // returns an index near a boundary
		return s.pick(0, 1, st.Applied, st.Commit, st.Last, st.Last-1, uint64(s.IntN(int(st.Last)+2)), st.Last+1, st.Last+5, math.MaxUint64)
	}
	term := s.pick(0, st.Term, st.Term, st.Term, st.Term, st.Term+1, st.Term-1, math.MaxUint64)
	m := &raftpb.Message{
		Type: &kind, To: proto.Uint64(1), From: proto.Uint64(s.pick(0, 1, 2, 2, 3, 3, 4, raft.LocalAppendThread, raft.LocalApplyThread)), Term: &term,
		LogTerm: proto.Uint64(s.pick(0, 1, st.Term, st.Term-1, math.MaxUint64)),
		Index:   proto.Uint64(randomIndex()), Commit: proto.Uint64(randomIndex()),
		RejectHint: proto.Uint64(randomIndex()), Reject: proto.Bool(s.IntN(3) == 0),
	}
	switch kind {
	case raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp:
		// The choices are no context, a well-formed read counter, and a context of the wrong
		// length.
		m.Context = [][]byte{nil, {1, 0, 0, 0, 0, 0, 0, 0}, {9, 9}}[s.IntN(3)]
	case raftpb.MsgVote, raftpb.MsgPreVote:
		m.Context = [][]byte{nil, []byte("CampaignTransfer")}[s.IntN(2)]
	case raftpb.MsgProp, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp, raftpb.MsgApp:
		for i := range s.IntN(4) {
			data := [][]byte{nil, putEntry("k", "v"), {1, 2, 3}}[s.IntN(3)]
			if kind == raftpb.MsgApp && len(data) == 3 {
				data = nil // a leader would have rejected this entry
			}
			m.Entries = append(m.Entries, &raftpb.Entry{
				Term: proto.Uint64(s.pick(st.Term, st.Term, 1, 0)), Index: proto.Uint64(m.GetIndex() + 1 + uint64(i)), Data: data,
			})
		}
		if kind != raftpb.MsgApp && s.IntN(4) > 0 {
			// Usually use the term that passes validation: the current term for a MsgReadIndexResp,
			// and 0 for the two request types.
			m.Term = proto.Uint64(map[bool]uint64{true: st.Term, false: 0}[kind == raftpb.MsgReadIndexResp])
		}
	}
	return m
}

// TestReceive_NoMessageCausesAPanic sends random messages to a replica in each role. The only
// acceptable failure is ErrAmnesia, for a message that shows that a replica has lost its state.
func TestReceive_NoMessageCausesAPanic(t *testing.T) {
	seed := suite.Seed(t)
	for round := range 3000 {
		s := faultyPeer{rand.New(rand.NewPCG(seed, uint64(round)))}
		b := newHarness(t, voters(3), func(c *RaftConfig) { c.Forward, c.MinEntryBytes = s.IntN(2) == 0, 16 })
		switch s.IntN(3) {
		case 0:
			b.becomeLeader()
			b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v")})
			b.work()
			if s.IntN(2) == 0 {
				b.ack()
			}
		case 1:
			b.runTicks(2000) // become a candidate
		}
		for range 30 {
			m := s.message(b)
			from := nodeID(int(m.GetFrom() % 8))
			// Encode and decode the message, as the transport would.
			err := DecodeMessages(AppendMessage(nil, testGroup, m), func(m *Message) { b.h.Receive(from, m) })
			if err != nil && !errors.Is(err, ErrMessage) {
				t.Fatal(err)
			}
			if err := b.h.failed; err != nil {
				if !errors.Is(err, ErrAmnesia) {
					t.Fatalf("seed %d, round %d: message %v caused error %v, want nil or ErrAmnesia",
						seed, round, m, err)
				}
				break
			}
			if s.IntN(2) == 0 { // otherwise several messages share one Work
				b.work()
			}
		}
	}
}

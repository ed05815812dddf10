package raftgroup

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// The Raft library panics on a message that contradicts its state, so the Host, which runs a node's
// Raft groups, screens messages first. These tests check that bad messages are dropped or stop the
// host with an error. ErrAmnesia means that the replica has lost entries that it acknowledged.
//
// The harness (see harness_test.go) runs one real replica, with ID 1, and the test plays the
// others. newHarness(t, voters(n), nil) creates it in a group of n voters. receive delivers a
// message, work lets the replica process its input, and takeSent returns the messages of one type
// that it has sent. becomeLeader wins an election, and ack makes replica 2 acknowledge the whole
// log.

// A leader that is missing entries which a follower has committed must stop. Otherwise it would
// credit the follower with entries that the follower does not have.
func TestReceive_LeaderMissingCommittedEntriesStops(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	last := b.status().Last
	b.h.Receive(nodeID(2), &Message{Group: testGroup, Raft: &raftpb.Message{
		Type: raftpb.MsgAppResp.Enum(), To: proto.Uint64(1), From: proto.Uint64(2), Term: proto.Uint64(b.status().Term), Index: proto.Uint64(last + 10),
	}})
	if err := b.h.Work(&b.fx); !errors.Is(err, ErrAmnesia) {
		t.Errorf("Work() = %v, want ErrAmnesia", err)
	}
}

// A heartbeat response may confirm a read that the leader requested in the same term before a
// restart. It must be dropped, because Raft would look up a read that does not exist.
func TestReceive_UnrequestedConfirmationsAreDropped(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	b.ack()
	// confirm delivers heartbeat responses from both followers. The context is a little-endian
	// counter, which is 1 for the leader's first read.
	confirm := func(context ...byte) {
		for _, from := range []uint64{2, 3} {
			b.h.Receive(nodeID(int(from)), &Message{Group: testGroup, Raft: &raftpb.Message{
				Type: raftpb.MsgHeartbeatResp.Enum(), To: proto.Uint64(1), From: &from, Term: proto.Uint64(b.status().Term), Context: context,
			}})
		}
		b.work()
	}
	// No read has been requested yet, so this must be dropped without a panic.
	confirm(9, 0, 0, 0, 0, 0, 0, 0)
	request := &raftpb.Message{Type: raftpb.MsgReadIndex.Enum(), From: proto.Uint64(2)}
	request.Entries = []*raftpb.Entry{{Data: []byte("12345678")}}
	b.receive(request)
	b.work()
	confirm(2, 0, 0, 0, 0, 0, 0, 0)
	if len(b.takeSent(raftpb.MsgReadIndexResp)) > 0 {
		t.Error("a response with an unrequested context confirmed the read")
	}
	if confirm(1, 0, 0, 0, 0, 0, 0, 0); len(b.takeSent(raftpb.MsgReadIndexResp)) == 0 {
		t.Error("a response with the requested context did not confirm the read")
	}
}

// An unforeseen Raft panic must stop the host with an error rather than crash the process, which
// may have other work to do.
func TestReceive_RaftPanicStopsTheHost(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	// Calling step directly bypasses validation, so the commit index beyond the log makes Raft
	// panic.
	b.r.step(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), To: proto.Uint64(1), From: proto.Uint64(2), Term: proto.Uint64(9), Commit: proto.Uint64(1 << 40)})
	if err := b.h.Work(&b.fx); !errors.Is(err, ErrImpossible) {
		t.Errorf("Work() = %v, want ErrImpossible", err)
	}
}

// A snapshot must be rejected if its configuration, term or sender is invalid. The case with an
// empty name changes nothing, and must be accepted.
func TestReceive_InvalidSnapshotIsRejected(t *testing.T) {
	validArgs := func(b *harness) (from, term uint64, conf *Configuration) { return 2, b.status().Term + 1, voters(3) }
	for name, corrupt := range map[string]func(from, term *uint64, conf *Configuration){
		"":               func(_, _ *uint64, _ *Configuration) {},
		"no voters":      func(_, _ *uint64, c *Configuration) { c.Voters, c.Learners = nil, []uint64{1, 2, 3} },
		"two roles":      func(_, _ *uint64, c *Configuration) { c.Learners = []uint64{2} },
		"from itself":    func(from, _ *uint64, _ *Configuration) { *from = 1 },
		"from replica 0": func(from, _ *uint64, _ *Configuration) { *from = 0 },
		"from a queue":   func(from, _ *uint64, _ *Configuration) { *from = raft.LocalAppendThread },
		"term 0":         func(_, term *uint64, _ *Configuration) { *term = 0 },
	} {
		b := newHarness(t, voters(3), nil)
		from, term, conf := validArgs(b)
		corrupt(&from, &term, conf)
		// The snapshot is addressed to replica 1, and ends at index 50 in term 1.
		accepted := b.h.SnapshotArrived(nodeID(2), testGroup, 1, from, term, 50, 1, conf)
		b.work()
		if accepted != (name == "") || (b.install != nil) != accepted {
			t.Errorf("%q: SnapshotArrived() = %v with install %v, want %v", name, accepted, b.install, name == "")
		}
	}
}

// A new leader truncates the log and, before the next Work, sends a heartbeat whose commit index is
// beyond the new end, because this replica had those entries before it lost its state. Raft must
// not panic, and the next such heartbeat must report the loss.
func TestReceive_HeartbeatBeyondAJustTruncatedLogDoesNotPanic(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	app := func(term, prevTerm, prev uint64, count int) *raftpb.Message {
		m := &raftpb.Message{
			Type: raftpb.MsgApp.Enum(), To: proto.Uint64(1), From: proto.Uint64(2), Term: &term, LogTerm: &prevTerm, Index: &prev, Commit: proto.Uint64(1),
		}
		for i := range count {
			m.Entries = append(m.Entries, &raftpb.Entry{Term: &term, Index: proto.Uint64(prev + 1 + uint64(i)), Data: putEntry("k", "v")})
		}
		return m
	}
	beat := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), To: proto.Uint64(1), From: proto.Uint64(2), Term: proto.Uint64(3), Commit: proto.Uint64(8)}
	receive := func(m *raftpb.Message) { b.h.Receive(nodeID(2), &Message{Group: testGroup, Raft: m}) }
	// Append indexes 2 through 11 in term 2. The leader of term 3 then replaces them from index 4
	// with one entry, and its heartbeat claims commit index 8.
	receive(app(2, 1, 1, 10))
	b.work()
	receive(app(3, 2, 3, 1))
	receive(beat)
	b.work()
	if last := b.status().Last; last != 4 {
		t.Fatalf("the log ends at index %d, want 4", last)
	}
	receive(beat)
	if err := b.h.Work(&b.fx); !errors.Is(err, ErrAmnesia) {
		t.Errorf("Work() = %v, want ErrAmnesia", err)
	}
}

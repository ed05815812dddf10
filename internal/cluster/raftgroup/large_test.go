package raftgroup

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
)

// These tests cover the handling of large entries, which must be neither copied nor retransmitted
// needlessly (see large.go).
//
// The harness (see harness_test.go) runs one real replica, with ID 1, and the test plays the
// others. newHarness(t, voters(n), nil) creates it in a group of n voters. receive delivers a
// message, work lets the replica process its input, and b.out collects the messages that it sends.
// The arguments of newMessage are the type, the sender and the term. becomeLeader wins an election,
// and ack makes replica 2 acknowledge the whole log.

// While Raft probes a follower, it resends the append after every heartbeat response. A large
// append must be sent only once, unless the connection is lost.
func TestLargeAppend_IsNotResentWhileInFlight(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.runTicks(1000)
	b.becomeLeader()
	b.ack()
	b.h.Unreachable(nodeID(2)) // makes Raft probe replica 2
	b.out = nil
	entry := make([]byte, 2*largeEntry)
	if !b.h.Propose(Proposal{Group: 1, Entry: entry}) {
		t.Fatal("Propose() = false on the leader, want true")
	}
	b.work()
	countAppends := func() (n int) {
		for _, m := range b.out {
			if m.GetType() == raftpb.MsgApp && m.GetTo() == 2 && len(m.GetEntries()) == 1 && len(m.GetEntries()[0].GetData()) == len(entry) {
				n++
			}
		}
		return n
	}
	respond := func() { b.receive(newMessage(raftpb.MsgHeartbeatResp, 2, b.status().Term)); b.work() }
	for range 10 {
		respond()
	}
	if n := countAppends(); n != 1 {
		t.Errorf("the append was sent %d times while in flight, want 1", n)
	}
	b.h.Unreachable(nodeID(2)) // the append is lost with the connection
	respond()
	if n := countAppends(); n != 2 {
		t.Errorf("the append was sent %d times after one loss, want 2", n)
	}
}

// The host returns the buffer of a proposal with Owned set to the pool. If it did so too early, the
// next user of the pool would overwrite the entry.
func TestPropose_ReturnsAnOwnedEntryOnlyAfterRaftHasCopiedIt(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.runTicks(1000)
	b.becomeLeader()
	b.ack()
	b.out = nil
	want := bytes.Repeat([]byte("entry"), buffers.Small)
	entry := buffers.Clone(want)
	b.h.Propose(Proposal{Group: 1, Entry: entry, Owned: true})
	_ = append(buffers.Get(len(want)), make([]byte, len(want))...) // simulate the next request
	b.work()
	sent := slices.ContainsFunc(b.out, func(m *raftpb.Message) bool {
		return len(m.GetEntries()) == 1 && bytes.Equal(m.GetEntries()[0].GetData(), want)
	})
	if !sent {
		t.Error("the proposed entry was not sent intact to any follower")
	}
	// If the buffer was returned, the pool hands out the same memory again. Compare the addresses
	// of the first bytes.
	if next := buffers.Get(len(want)); &next[:1][0] != &entry[0] {
		t.Error("the entry's buffer was not returned to the pool")
	}
}

// The parts of a LargeMessage must add up to the ordinary encoding, and must reference the data of
// large entries instead of copying it.
func TestLargeMessage_HasTheUsualEncodingAndSharesLargeEntries(t *testing.T) {
	// Each case lists the entry sizes in one message. Entries of UncopiedBytes or more count as
	// large.
	for _, sizes := range [][]int{
		{UncopiedBytes}, {10, UncopiedBytes, 0}, {UncopiedBytes, 3 * UncopiedBytes, UncopiedBytes - 1, UncopiedBytes},
	} {
		m := newMessage(raftpb.MsgApp, 2, 1)
		m.Context = []byte("context")
		for i, size := range sizes {
			data := bytes.Repeat([]byte{byte('a' + i)}, size)
			m.Entries = append(m.Entries, &raftpb.Entry{Term: new(uint64(1)), Index: new(uint64(i + 1)), Data: data})
		}
		var fx Effects
		fx.addLarge(nodeID(2), 7, m)
		parts := fx.Large[0].Parts
		if !bytes.Equal(slices.Concat(parts...), AppendMessage(nil, 7, m)) {
			t.Errorf("entries of %v bytes: the parts differ from the result of AppendMessage", sizes)
		}
		for _, e := range m.Entries {
			isData := func(part []byte) bool { return len(part) > 0 && &part[0] == &e.Data[0] }
			if len(e.Data) >= UncopiedBytes && !slices.ContainsFunc(parts, isData) {
				t.Errorf("entries of %v bytes: entry %d was copied", sizes, e.GetIndex())
			}
		}
	}
}

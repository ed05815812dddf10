package raftgroup

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// These tests cover the requests that are in flight when a leader loses leadership. After a
// deliberate transfer, the next leader is about to appear, so the requests wait for it. Otherwise
// reads fail immediately.
//
// The harness (see harness_test.go) runs one real replica, with ID 1, and the test plays the
// others. newHarness(t, voters(n), nil) creates it in a group of n voters. receive delivers a
// message, work lets the replica process its input, and takeSent returns the messages of one type
// that it has sent. The arguments of newMessage are the type, the sender and the term. becomeLeader
// wins an election, and ack makes replica 2 acknowledge the whole log. runTicks advances the clock
// by a number of milliseconds, with 50 to a tick. A fakeWaiter records the outcome of a read or a
// write.

// deposedLeader returns a former leader that has just voted for replica 2, with one read and one
// write in flight. If transfer is set, the leader itself started the leadership transfer.
func deposedLeader(t *testing.T, transfer bool) (b *harness, term uint64, read, write *fakeWaiter) {
	t.Helper()
	b = newHarness(t, voters(3), nil)
	b.runTicks(1000)
	term = b.becomeLeader()
	b.ack()
	read = new(fakeWaiter)
	write = new(fakeWaiter)
	b.h.Read(testGroup, read)
	b.work()
	if transfer {
		b.h.Transfer(testGroup, 2)
		b.work()
	}
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v"), Waiter: write})
	vote := newMessage(raftpb.MsgVote, 2, term+1)
	vote.LogTerm = proto.Uint64(term)
	vote.Index = proto.Uint64(b.status().Last)
	// Raft marks the vote requests of a transfer with this context. Without it, a leader would
	// ignore the request.
	vote.Context = []byte("CampaignTransfer")
	b.receive(vote)
	b.work()
	if s := b.status(); s.Leads || s.Leader != 0 {
		t.Fatalf("Status() = %+v, want no known leader after the vote", s)
	}
	return b, term, read, write
}

// No request may fail until the next leader is known. The writes are then rejected with
// ErrNotLeader so that they can be redirected, and the read is confirmed by the new leader.
func TestHandOver_RequestsWaitForTheNextLeader(t *testing.T) {
	b, term, read, write := deposedLeader(t, true)
	late := new(fakeWaiter)
	if !b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "late"), Waiter: late}) {
		t.Error("Propose() = false while no leader is known, want true")
	}
	b.work()
	if read.err != nil || write.err != nil || late.err != nil {
		t.Fatalf("requests failed before the next leader was known: read %v, writes %v and %v",
			read.err, write.err, late.err)
	}

	b.out = nil
	// Replica 2 announces itself as the new leader. Redirect then fails the waiting writes.
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, term+1))
	b.work()
	b.h.Redirect(testGroup)
	if !errors.Is(write.err, ErrNotLeader) || !errors.Is(late.err, ErrNotLeader) {
		t.Errorf("after Redirect, the write errors are %v and %v, want ErrNotLeader", write.err, late.err)
	}
	if b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "later")}) {
		t.Error("Propose() = true while another replica is the leader, want false")
	}
	requests := b.takeSent(raftpb.MsgReadIndex)
	if len(requests) != 1 || requests[0].GetTo() != 2 {
		t.Fatalf("ReadIndex requests = %v, want one to the new leader", requests)
	}
	// The new leader confirms the read. That must not give this replica a lease.
	resp := newMessage(raftpb.MsgReadIndexResp, 2, term+1)
	resp.Index = proto.Uint64(b.status().Applied)
	resp.Entries = requests[0].GetEntries()
	b.receive(resp)
	b.work()
	if !read.done || read.err != nil || b.hasLease() {
		t.Errorf("read done = %v, error = %v, lease = %v; want a successful read and no lease",
			read.done, read.err, b.hasLease())
	}
}

func TestHandOver_ReadTimesOutWithoutANextLeader(t *testing.T) {
	b, _, read, _ := deposedLeader(t, true)
	// The harness's election timeout is 600 ms.
	b.runTicks(700)
	if read.err == nil {
		t.Error("the read is still pending after an election timeout")
	}
}

func TestHandOver_LeadershipLostWithoutATransferFailsReadsImmediately(t *testing.T) {
	_, _, read, _ := deposedLeader(t, false)
	if !errors.Is(read.err, ErrNotLeader) {
		t.Errorf("read done = %v, error = %v; want ErrNotLeader", read.done, read.err)
	}
}

package raftgroup

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// These tests cover linearizable reads on followers (see follower_reads.go). The follower asks its
// leader for the commit index in a read round, and serves the read once it has applied that index.
// A response with index 0 is a rejection. The harness runs replica 1 as either the follower or the
// leader, and the test plays the other side.
//
// The positional arguments are newMessage(type, sender, term), receiveRound(sender, round,
// isResponse, entries...) and receiveAppend(sender, term, prevIndex, prevTerm, commit,
// entryTerms...).

// leaderClock is an arbitrary time on the leader, in Unix milliseconds.
const leaderClock = 1_700_000_000_000

// newFollower returns a replica that follows replica 2 in term 2 and has applied index 1.
func newFollower(t *testing.T, conf *Configuration) *harness {
	b := newHarness(t, conf, nil)
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, 2))
	b.work()
	return b
}

func (b *harness) readAtFollower() *fakeWaiter {
	w := new(fakeWaiter)
	b.h.ReadAtFollower(testGroup, w)
	b.work()
	return w
}

// requestSeq checks that exactly one round request was sent, to the leader, and returns its
// sequence number.
func (b *harness) requestSeq() (round uint64) {
	b.t.Helper()
	requests := b.takeRounds()
	if len(requests) != 1 || requests[0].to != 2 {
		b.t.Fatalf("requests were sent to nodes %v, want [2]", nodesOf(requests))
	}
	return requests[0].m.Seq
}

// commitResponse returns the response in which newFollower's leader reports the given commit index.
func commitResponse(index uint64) roundEntry {
	return roundEntry{group: testGroup, to: 1, from: 2, term: 2, index: index, time: leaderClock + int64(index)}
}

// respondTo delivers a read request from a follower with the given term and last index, and returns
// the replica's response.
func (b *harness) respondTo(from, term, last uint64) roundEntry {
	b.t.Helper()
	b.r.c.Reads.Now = func() int64 { return leaderClock }
	b.receiveRound(int(from), 77, false, roundEntry{group: testGroup, to: 1, from: from, term: term, index: last})
	sent := b.takeRounds()
	if len(sent) != 1 || !sent[0].m.IsResponse || len(sent[0].entries()) != 1 {
		b.t.Fatalf("sent rounds = %+v, want one response with one entry", sent)
	}
	return sent[0].entries()[0]
}

func TestFollowerRead_WaitsForTheCommitIndexOfTheLeader(t *testing.T) {
	b := newFollower(t, voters(3))
	w := b.readAtFollower()
	b.receiveRound(2, b.requestSeq(), true, commitResponse(3))
	// The leader reported commit index 3. Deliver entries 2 and 3, but commit only index 2.
	b.receiveAppend(2, 2, 1, 1, 2, 2, 2)
	b.work()
	if now := b.r.c.Reads.LeaderTime.Load(); w.done || now != 0 {
		t.Fatalf("with index 2 applied: read = %+v, LeaderTime = %d; want a pending read and 0", w, now)
	}
	// An empty append commits index 3, which releases the read.
	b.receiveAppend(2, 2, 3, 2, 3)
	b.work()
	if now := b.r.c.Reads.LeaderTime.Load(); !w.done || now != commitResponse(3).time {
		t.Errorf("with index 3 applied: read = %+v, LeaderTime = %d; want a completed read and %d",
			w, now, commitResponse(3).time)
	}
}

func TestFollowerRead_NeedsARequestSentAfterItArrived(t *testing.T) {
	b := newFollower(t, voters(3))
	first := b.readAtFollower()
	round := b.requestSeq()
	second := b.readAtFollower()
	b.receiveRound(2, round, true, commitResponse(1))
	// The second read has its own request now. A duplicate of the first response must not complete
	// it.
	next := b.requestSeq()
	b.receiveRound(2, round, true, commitResponse(1))
	if !first.done || second.done {
		t.Fatalf("after the first response: reads = %+v, %+v; want only the first to be done", first, second)
	}
	if b.receiveRound(2, next, true, commitResponse(1)); !second.done {
		t.Errorf("after the second response: read = %+v, want it done", second)
	}
}

func TestFollowerRead_OneRequestCoversAllGroups(t *testing.T) {
	b := newFollower(t, voters(3))
	c := b.r.c
	c.Group++
	if err := b.h.Add(c); err != nil {
		t.Fatal(err)
	}
	heartbeat := newMessage(raftpb.MsgHeartbeat, 2, 2)
	heartbeat.To = new(uint64(1))
	b.h.Receive(nodeID(2), &Message{Group: c.Group, Raft: heartbeat})
	b.work()
	var first, second fakeWaiter
	b.h.ReadAtFollower(testGroup, &first)
	b.h.ReadAtFollower(c.Group, &second)
	b.work()
	secondResp := commitResponse(1)
	secondResp.group = c.Group
	if b.receiveRound(2, b.requestSeq(), true, commitResponse(1), secondResp); !first.done || !second.done {
		t.Errorf("the reads of the two groups are %+v and %+v, want both done", first, second)
	}
}

func TestFollowerRead_LeaderRespondsWithoutARound(t *testing.T) {
	b := newLeader(t, voters(3))
	s := b.status()
	want := roundEntry{group: testGroup, to: 3, from: 1, term: s.Term, index: s.Commit, time: leaderClock}
	if got := b.respondTo(3, s.Term, 1); got != want {
		t.Errorf("response = %+v, want %+v", got, want)
	}
	if shared := b.r.c.Reads.Commit.Load(); shared != s.Commit {
		t.Errorf("the shared commit index is %d, want %d", shared, s.Commit)
	}
}

// The leader delays appends to the spare, the follower that it does not need for a quorum (see
// spare.go). A read request from the spare must flush them, because the read has to wait for those
// entries.
func TestFollowerRead_SpareReceivesEntriesWithTheResponse(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.leadWithSpare()
	b.write("v")
	b.ackFrom(2)
	// The two numbers are the entries sent to replica 2 and to the spare, replica 3.
	b.expectEntries("before the read request", 1, 0)
	b.respondTo(3, b.status().Term, b.status().Last-1)
	b.expectEntries("with the response", 0, 1)
}

// The next five tests cover the pitfalls in the Raft library that docs/design/reads.md lists as
// traps.

// Trap 1: a Raft follower accepts a MsgReadIndexResp that has no term, although it may come from a
// deposed leader.
func TestFollowerRead_ResponseIsValidOnlyInItsTerm(t *testing.T) {
	for name, change := range map[string]func(*roundEntry){
		"no term":         func(e *roundEntry) { e.term = 0 },
		"an earlier term": func(e *roundEntry) { e.term-- },
		"a later term":    func(e *roundEntry) { e.term++ },
		"another replica": func(e *roundEntry) { e.from = 3 },
	} {
		b := newFollower(t, voters(3))
		w := b.readAtFollower()
		e := commitResponse(1)
		change(&e)
		if b.receiveRound(2, b.requestSeq(), true, e); w.done {
			t.Errorf("the follower accepted a response with %s", name)
		}
	}

	b := newLeader(t, voters(3))
	term := b.status().Term
	if e := b.respondTo(3, term+1, 1); e.index != 0 {
		t.Errorf("response to a follower in a later term = %+v, want a rejection (index 0)", e)
	}
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, term+1))
	b.work()
	if e := b.respondTo(3, term, 1); e.index != 0 {
		t.Errorf("response from a deposed leader = %+v, want a rejection (index 0)", e)
	}

	withoutTerm := newMessage(raftpb.MsgReadIndexResp, 2, 0)
	withoutTerm.Entries = []*raftpb.Entry{{Data: make([]byte, 8)}}
	if err := DecodeMessages(AppendMessage(nil, testGroup, withoutTerm), func(*Message) {}); err == nil {
		t.Error("DecodeMessages() accepted a MsgReadIndexResp without a term")
	}
}

// Trap 2: a Raft follower drops the response from a leader that is not in its configuration, so the
// read hangs.
func TestFollowerRead_FailsWithoutAResponse(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.receive(newMessage(raftpb.MsgHeartbeat, 9, 2))
	b.work()
	if w := b.readAtFollower(); !errors.Is(w.err, ErrNotLeader) || len(b.takeRounds()) > 0 {
		t.Errorf("with a leader outside the configuration: read = %+v, want ErrNotLeader without a request", w)
	}

	b = newFollower(t, voters(3))
	w := b.readAtFollower()
	// Fourteen ticks exceed the election timeout of twelve. The heartbeats keep the leader known.
	for range 14 {
		b.receive(newMessage(raftpb.MsgHeartbeat, 2, 2))
		b.runTicks(50)
	}
	if !errors.Is(w.err, ErrNotLeader) || b.h.Stats().ReadsPending != 0 {
		t.Errorf("after the request was lost: read = %+v, want ErrNotLeader and no pending reads", w)
	}
}

// Trap 3: Raft returns a read index to a follower that is too far behind to apply it soon.
func TestFollowerRead_LaggingFollowerIsRejected(t *testing.T) {
	b := newLeader(t, voters(3))
	for range 3 {
		// Two of these entries are within the lag limit, and three exceed it.
		b.write(strings.Repeat("v", maxFollowerLagBytes*2/5))
		b.ack()
	}
	s := b.status()
	if e := b.respondTo(3, s.Term, s.Commit-2); e.index != s.Commit {
		t.Errorf("response to a slightly lagging follower = %+v, want index %d", e, s.Commit)
	}
	if e := b.respondTo(3, s.Term, s.Commit-3); e.index != 0 {
		t.Errorf("response to a follower that is far behind = %+v, want a rejection (index 0)", e)
	}
	b.r.log.compact(s.Commit)
	if e := b.respondTo(3, s.Term, s.Commit-1); e.index != 0 {
		t.Errorf("response to a follower that needs a snapshot = %+v, want a rejection (index 0)", e)
	}

	b = newFollower(t, voters(3))
	w := b.readAtFollower()
	if b.receiveRound(2, b.requestSeq(), true, commitResponse(0)); w.done || !errors.Is(w.err, ErrNotLeader) {
		t.Errorf("after the leader's rejection: read = %+v, want ErrNotLeader", w)
	}
}

// Trap 4: with ReadOnlyLeaseBased, a Raft leader responds without confirmation from a quorum.
func TestFollowerRead_LeaderNeverConfirmsWithoutAQuorum(t *testing.T) {
	nodes := voters(5).nodes
	for name, conf := range map[string]*Configuration{
		"four voters":           voters(4),
		"five voters":           voters(5),
		"a joint configuration": {Voters: []uint64{1, 2, 3}, Outgoing: []uint64{1, 4, 5}, nodes: nodes},
		"a learner":             {Voters: []uint64{1, 3, 4}, Learners: []uint64{2}, nodes: nodes},
	} {
		b := newLeader(t, voters(3))
		b.r.conf = conf
		if e := b.respondTo(2, b.status().Term, 1); e.index != 0 {
			t.Errorf("%s: response = %+v, want a rejection (index 0)", name, e)
		}
	}

	b := newLeader(t, voters(3))
	request := newMessage(raftpb.MsgReadIndex, 3, 0)
	request.Entries = []*raftpb.Entry{{Data: make([]byte, 8)}}
	b.receive(request)
	if b.work(); len(b.takeSent(raftpb.MsgReadIndexResp)) > 0 {
		t.Error("Raft sent a MsgReadIndexResp before a quorum confirmed the leader")
	}
	if b.ackHeartbeats(); len(b.takeSent(raftpb.MsgReadIndexResp)) != 1 {
		t.Error("Raft did not send one MsgReadIndexResp after a quorum confirmed the leader")
	}
}

// Trap 5: a sole Raft voter responds with its commit index from before a power failure. In
// addition, responses to requests from before a restart must be ignored. See also
// TestLease_SoleVoterServesNoReadsUntilItCommitsInItsTerm.
func TestFollowerRead_IgnoresStateFromBeforeARestart(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	if e := b.respondTo(3, b.becomeLeader(), 1); e.index != 0 {
		t.Errorf("response from a leader that has not committed in its term = %+v, want a rejection (index 0)", e)
	}
	if !b.h.raftConfig(b.r).StepDownOnRemoval {
		t.Error("StepDownOnRemoval is not set, so a removed leader would keep serving reads")
	}

	b = newFollower(t, voters(3))
	w := b.readAtFollower()
	round := b.requestSeq()
	for _, wrongRound := range []uint64{round - 1, round + 1000} {
		if b.receiveRound(2, wrongRound, true, commitResponse(1)); w.done {
			t.Errorf("round %d accepted the response to round %d", round, wrongRound)
		}
	}
	if h := NewHost(Options{Seed: 5000}, 0); h.rounds.newest != 5000 {
		t.Errorf("a new host's rounds start at %d, want its seed 5000", h.rounds.newest)
	}
}

package raftgroup

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// These tests cover leader leases (see lease.go). A follower that confirms its leader in a read
// round promises not to vote for promiseMs. Once a quorum has confirmed, the leader holds a lease
// for the shorter leaseMs, during which it serves reads without another round. The harness runs
// replica 1 in either role, and the test plays the other replicas. The arguments of newMessage are
// the type, the sender and the term.
//
// A read round is the exchange in which a leader asks its followers to confirm that it still leads.
// newLeader returns an established leader, read starts a read, takeRounds returns the round
// requests that were sent, and confirm delivers a follower's confirmation of one of them. promiseMs
// is 250 and leaseMs is 200.

// advanceClock advances the clock by ms milliseconds without ticking.
func (b *harness) advanceClock(ms int64) {
	b.now += ms
	b.h.Now(b.now)
	b.work()
}

func (b *harness) hasLease() bool { return b.r.c.Reads.UseLease(Instant{Monotonic: b.now}) }

// startRound starts a read round and returns the request sent to replica 2.
func (b *harness) startRound() sentRound {
	b.rounds = nil
	b.read()
	return b.takeRounds()[0]
}

// leaseHolder returns a leader that has just taken a lease.
func leaseHolder(t *testing.T) *harness {
	t.Helper()
	b := newLeader(t, voters(3))
	if b.confirm(b.startRound()); !b.hasLease() {
		t.Fatal("the leader has no lease after a confirmed round")
	}
	return b
}

// followerWithPromise returns a follower that has just confirmed its leader, replica 2, in term 2.
func followerWithPromise(t *testing.T) *harness {
	b := newHarness(t, voters(3), nil)
	b.advanceClock(1000)
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, 2))
	b.work()
	// Deliver the leader's request for round 1. Confirming it makes the promise.
	b.receiveRound(2, 1, false, roundEntry{group: testGroup, to: 1, from: 2, term: 2})
	return b
}

// campaign makes the replica a candidate, as if its election timeout had expired.
func (b *harness) campaign() {
	_ = b.r.rn.Campaign()
	b.r.markDirty()
	b.work()
	b.receive(newMessage(raftpb.MsgPreVoteResp, 3, b.r.term+1))
	b.work()
}

// requestVote delivers a vote request for term 3 from replica 3.
func (b *harness) requestVote(context string) {
	m := newMessage(raftpb.MsgVote, 3, 3)
	m.Index = proto.Uint64(9)
	m.LogTerm = proto.Uint64(2)
	m.Context = []byte(context)
	b.receive(m)
	b.work()
}

// msUntilSent advances the clock until the replica sends a message of the given type, and returns
// the elapsed time.
func (b *harness) msUntilSent(kind raftpb.MessageType) (ms int64) {
	for ; len(b.takeSent(kind)) == 0; ms++ {
		if ms > 1000 {
			b.t.Fatalf("the replica never sent a %v", kind)
		}
		b.advanceClock(1)
		b.r.tickLease()
		b.work()
	}
	return ms
}

// Raft alone does not prevent an early vote, because a follower can forget its leader right after
// confirming it. The promise must delay votes and vote requests until the lease has expired.
func TestLease_EndsBeforeAVoterForgetsTheLeader(t *testing.T) {
	var lease int64
	// Measure the length of the lease in milliseconds.
	for leader := leaseHolder(t); leader.hasLease(); lease++ {
		leader.advanceClock(1)
	}
	minDelay := lease * 125 / 100 // allow for a 25% faster clock on the voter

	voter := followerWithPromise(t)
	_ = voter.r.rn.ForgetLeader()
	voter.requestVote("")
	candidate := followerWithPromise(t)
	candidate.campaign()
	restarted := newHarness(t, voters(3), nil)
	restarted.campaign()
	for name, delay := range map[string]int64{
		"vote":                         voter.msUntilSent(raftpb.MsgVoteResp),
		"vote request":                 candidate.msUntilSent(raftpb.MsgVote),
		"vote request after a restart": restarted.msUntilSent(raftpb.MsgVote),
	} {
		if delay < minDelay || delay > voter.h.electionMs()/2 {
			t.Errorf("the %s took %d ms, want between %d ms and half an election timeout", name, delay, minDelay)
		}
	}
}

func TestLease_PromiseDoesNotDelayATransfer(t *testing.T) {
	successor := followerWithPromise(t)
	successor.receive(newMessage(raftpb.MsgTimeoutNow, 2, 2))
	successor.receiveRound(2, 2, false, roundEntry{group: testGroup, to: 1, from: 2, term: 2})
	if ms := successor.msUntilSent(raftpb.MsgVote); ms != 0 {
		t.Errorf("the successor's vote request was delayed by %d ms, want 0", ms)
	}
	voter := followerWithPromise(t)
	voter.requestVote(transferContext)
	if ms := voter.msUntilSent(raftpb.MsgVoteResp); ms != 0 {
		t.Errorf("the vote for the successor was delayed by %d ms, want 0", ms)
	}
}

func TestLease_IsLostWhenAnotherLeaderBecomesPossible(t *testing.T) {
	demotion := Change{Demote: []uint64{2}}
	for name, event := range map[string]func(*harness){
		"the leader enters a later term": func(b *harness) { b.r.enterTerm(b.r.term + 1) },
		"the leader starts a transfer":   func(b *harness) { b.h.Transfer(testGroup, 2) },
		"the members change":             func(b *harness) { _ = b.h.Reconfigure(testGroup, demotion) },
	} {
		b := leaseHolder(t)
		inFlight := b.startRound()
		event(b)
		if b.work(); b.hasLease() {
			t.Errorf("%s, but it still holds the lease", name)
		}
		if b.confirm(inFlight); b.hasLease() {
			t.Errorf("%s, but a late response granted a new lease", name)
		}
	}
}

// The target of a leadership transfer receives votes regardless of any lease, and its MsgTimeoutNow
// may arrive late. The leader must therefore not take another lease in the same term.
func TestLease_IsNotTakenAgainAfterAFailedTransfer(t *testing.T) {
	b := leaseHolder(t)
	b.h.Transfer(testGroup, 2)
	for range 30 {
		b.ackHeartbeats()
		b.runTicks(50)
	}
	if s := b.status(); !s.Leads || s.Transferring {
		t.Fatalf("Status() = %+v, want a leader without a transfer", s)
	}
	w := b.read()
	b.runTicks(50)
	requests := b.takeRounds()
	if b.confirm(requests[len(requests)-1]); !w.done || b.hasLease() {
		t.Errorf("read confirmed: %v, lease: %v; want a confirmed read without a lease", w.done, b.hasLease())
	}
}

func TestLease_IsMeasuredFromTheRequestOnBothClocks(t *testing.T) {
	for _, c := range []struct {
		name    string
		elapsed Instant // between the request and the response
		want    bool
	}{
		// Each Instant is {monotonic, wall}. The lease is valid only if both clocks have moved by
		// less than leaseMs.
		{"a slow response", Instant{leaseMs - 1, leaseMs - 1}, true},
		{"a response that is too slow", Instant{leaseMs, leaseMs}, false},
		{"a stopped wall clock", Instant{leaseMs, 0}, false},
		{"a suspended machine", Instant{1, 2000}, false},
		{"a backward wall clock jump", Instant{1, -2000}, false},
	} {
		b := newLeader(t, voters(3))
		q := b.startRound()
		now := Instant{b.now + c.elapsed.Monotonic, c.elapsed.Wall}
		b.h.SetClocks(now)
		b.confirm(q)
		if got := b.r.c.Reads.UseLease(now); got != c.want {
			t.Errorf("after %s, UseLease() = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestLease_IsRenewedOnlyWhileItIsUsed(t *testing.T) {
	b := leaseHolder(t)
	lastRead := b.now
	for b.now < lastRead+2*renewForMs {
		b.ackHeartbeats()
		b.runTicks(50)
		for _, q := range b.takeRounds() {
			if q.to == 3 { // one follower completes the quorum
				b.confirm(q)
			}
		}
		holds := b.h.LeaseEnd(testGroup) > b.now
		idleMs := b.now - lastRead
		if (idleMs <= renewForMs && !holds) || (idleMs > renewForMs+2*leaseMs && holds) {
			t.Fatalf("%d ms after the last read, holds lease = %v; want a lease for renewForMs and none afterward",
				idleMs, holds)
		}
	}
}

func TestLease_ReplicaDoesNotVoteRightAfterStartup(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	requestVotes := func() int {
		for _, kind := range []raftpb.MessageType{raftpb.MsgPreVote, raftpb.MsgVote} {
			m := newMessage(kind, 3, 3)
			m.Index = proto.Uint64(9)
			m.LogTerm = proto.Uint64(9)
			b.receive(m)
		}
		b.work()
		return len(b.takeSent(raftpb.MsgPreVoteResp)) + len(b.takeSent(raftpb.MsgVoteResp))
	}
	// The election timeout is 600 ms, so this stops one tick short of it.
	b.runTicks(550)
	if requestVotes() > 0 {
		t.Error("the replica responded to a vote request within an election timeout of starting")
	}
	b.runTicks(50)
	if requestVotes() == 0 {
		t.Error("the replica did not respond to vote requests an election timeout after starting")
	}
}

// A response with a higher term would make a follower forget its leader, and it could then vote for
// another candidate too early.
func TestLease_FollowerIgnoresResponsesWithHigherTerms(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, 2))
	b.work()
	for _, kind := range []raftpb.MessageType{raftpb.MsgPreVoteResp, raftpb.MsgVoteResp, raftpb.MsgAppResp, raftpb.MsgHeartbeatResp} {
		m := newMessage(kind, 3, 9)
		m.Reject = proto.Bool(true)
		b.receive(m)
		b.work()
		if s := b.status(); s.Leader != 2 || s.Term != 2 {
			t.Errorf("after a %v: leader = %d, term = %d; want 2 and 2", kind, s.Leader, s.Term)
		}
	}
}

// In a group with a single voter, Raft serves ReadIndex requests immediately, even before the
// leader knows what was committed before its restart. The host must hold such reads back.
func TestLease_SoleVoterServesNoReadsUntilItCommitsInItsTerm(t *testing.T) {
	conf := &Configuration{Voters: []uint64{1}, Learners: []uint64{2}, nodes: voters(2).nodes}
	b := newHarness(t, conf, func(c *RaftConfig) {
		c.Entries = []Entry{{Type: RecordEntry, Term: 1, Index: 2, Payload: putEntry("k", "acknowledged")}}
	})
	b.slowDisk = true
	for range 100 {
		b.runTicks(50)
		if b.status().Leads {
			break
		}
		b.h.Persisted(b.h.batch)
	}
	var w fakeWaiter
	b.h.Read(testGroup, &w)
	request := &raftpb.Message{Type: raftpb.MsgReadIndex.Enum(), From: proto.Uint64(2),
		Entries: []*raftpb.Entry{{Data: []byte("12345678")}}}
	b.receive(request)
	b.work()
	if w.done || len(b.takeSent(raftpb.MsgReadIndexResp)) > 0 {
		t.Fatalf("a read was served with %d entries applied, before the leader committed in its term", len(b.applied))
	}
	// Once the leader's first entry is durable and committed, both reads must see index 2.
	b.slowDisk = false
	b.h.Persisted(b.h.batch)
	b.work()
	b.receive(request)
	b.work()
	responses := b.takeSent(raftpb.MsgReadIndexResp)
	if !w.done || len(responses) != 1 || responses[0].GetIndex() < 2 || len(b.applied) != 1 {
		t.Errorf("read = %+v, ReadIndex responses = %v, %d entries applied; want a completed read, one "+
			"response with index 2 or higher, and 1", w, responses, len(b.applied))
	}
}

// A duplicated MsgReadIndexResp must not confirm a follower's later round.
func TestLease_DuplicateResponseDoesNotConfirmALaterRound(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, 2))
	b.work()
	var first, second fakeWaiter
	b.h.Read(testGroup, &first)
	b.work()
	confirm := newMessage(raftpb.MsgReadIndexResp, 2, 2)
	confirm.Index = proto.Uint64(1)
	confirm.Entries = b.takeSent(raftpb.MsgReadIndex)[0].GetEntries()
	b.receive(confirm)
	b.work()
	b.h.Read(testGroup, &second)
	b.work()
	b.receive(confirm)
	b.work()
	if !first.done || second.done {
		t.Errorf("after a duplicate response, first read done = %v, second read done = %v; want true and false",
			first.done, second.done)
	}
	confirm.Entries = b.takeSent(raftpb.MsgReadIndex)[0].GetEntries()
	b.receive(confirm)
	b.work()
	if !second.done {
		t.Error("the second read was not completed by its own response")
	}
}

package raftgroup

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// These tests cover corner cases in which the Host must add to the Raft library's guarantees, such
// as overwritten proposals, durability of votes, and membership changes. They use a harness, in
// which the replica under test has ID 1 and the test plays the other replicas.
//
// The positional arguments are newMessage(type, sender, term) and receiveAppend(sender, term,
// prevIndex, prevTerm, commit, entryTerms...). runTicks takes milliseconds. A tick is 50 ms, and a
// replica ignores vote requests for the first election timeout of 600 ms.

// mustRecover runs recovery on recs, as at startup, and returns the payloads of the committed
// entries.
func mustRecover(t *testing.T, base BaseSnapshot, recs []wal.Record) (committed []string, r *Recovery) {
	t.Helper()
	r = NewRecovery(testGroup, base)
	for i := range recs {
		if _, err := r.Add(&recs[i]); err != nil {
			t.Fatal(err)
		}
		for e := r.Next(); e != nil; e = r.Next() {
			committed = append(committed, string(e.Payload))
		}
	}
	if err := r.Finish(); err != nil {
		t.Fatal(err)
	}
	return committed, r
}

// Raft's commit index may refer to entries that overwrite existing log entries but have not been
// recorded yet. StateRecords must not use that index, or recovery would apply the overwritten
// entries.
func TestRaft_RewrittenHardStateCommitsNoOverwrittenEntry(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	// Leader 2 appends indexes 2 and 3 in term 2 without committing them. Each payload ends in
	// "index@term".
	b.receiveAppend(2, 2, 1, 1, 1, 2, 2)
	b.work()
	b.receiveAppend(3, 3, 1, 1, 3, 3, 3) // overwrites and commits indexes 2 and 3
	b.records = append(b.records, b.h.StateRecords()...)
	b.work()
	committed, r := mustRecover(t, BaseSnapshot{Index: 1, Term: 1, Raft: true}, b.records)
	for _, payload := range committed {
		if !strings.Contains(payload, "@3") {
			t.Errorf("recovery treated %q as committed, want only entries from term 3", payload)
		}
	}
	if hard, _ := r.Raft(); hard.Term != 3 || r.Last() != 3 {
		t.Errorf("recovered hard state %+v and last index %d, want term 3 and index 3", hard, r.Last())
	}
}

// After another leader overwrites a proposal's entry locally, a third replica may still have the
// entry, win an election and commit it. The proposal can be rejected only once a different entry is
// committed at its index.
func TestRaft_OverwrittenProposalIsUnknownUntilAnotherIsCommittedInItsPlace(t *testing.T) {
	for name, c := range map[string]struct {
		commits bool
		want    error
	}{
		"another entry is appended":  {false, ErrUnknown},
		"another entry is committed": {true, ErrNotLeader},
	} {
		t.Run(name, func(t *testing.T) {
			b := newHarness(t, voters(3), nil)
			term := b.becomeLeader()
			b.ack()
			first := b.status().Last + 1
			var w fakeWaiter
			b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "another")})
			b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "another")})
			b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "mine"), Waiter: &w})
			b.work()
			b.receiveAppend(3, term+1, first-1, term, 0, term+1) // replica 3 is the new leader
			b.work()
			if w.done || w.err != nil {
				t.Fatalf("the proposal completed too early: %+v", w)
			}
			if c.commits {
				// The new leader commits its own entry at first+2, the index of the watched
				// proposal.
				b.receiveAppend(3, term+1, first, term+1, first+2, term+1, term+1)
				b.work()
			} else {
				b.becomeLeader() // appends an empty entry
				b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "in its place")})
				b.work()
			}
			if !errors.Is(w.err, c.want) {
				t.Errorf("the proposal failed with %v, want %v", w.err, c.want)
			}
		})
	}
}

// A new leader's first entry is empty. Committing it must still reject a proposal that it replaced.
func TestRaft_ProposalReplacedByAnEmptyEntryIsRejected(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	term := b.becomeLeader()
	b.ack()
	var w fakeWaiter
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "mine"), Waiter: &w})
	b.work()
	last := b.status().Last
	m := newMessage(raftpb.MsgApp, 3, term+1)
	m.Index = proto.Uint64(last - 1)
	m.LogTerm = &term
	m.Commit = &last
	next := term + 1
	m.Entries = []*raftpb.Entry{{Type: raftpb.EntryNormal.Enum(), Term: &next, Index: &last}}
	b.receive(m)
	b.work()
	if !errors.Is(w.err, ErrNotLeader) {
		t.Errorf("the proposal failed with %v, want ErrNotLeader", w.err)
	}
}

// A replica that regains leadership may have had its pending entries overwritten in the meantime,
// and may never append anything at their indexes. Their proposals must fail anyway.
func TestRaft_OverwrittenProposalsFailAfterReelection(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	term := b.becomeLeader()
	b.ack()
	ws := make([]fakeWaiter, 3)
	for i := range ws {
		b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "mine"), Waiter: &ws[i]})
	}
	b.work()
	// Leader 3 replaces the three proposals with a single entry.
	b.receiveAppend(3, term+1, b.status().Last-3, term, 0, term+1)
	b.work()
	b.becomeLeader()
	for range 60 {
		b.ack()
		b.ackHeartbeats()
		b.runTicks(50)
	}
	for i := range ws {
		if ws[i].err == nil {
			t.Errorf("proposal %d has not failed, want an error", i)
		}
	}
}

// An invalid configuration change must not be proposed, because it would stop every replica that
// applies it.
func TestRaft_InvalidConfigurationChangeIsRejected(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	b.ack()
	last := b.status().Last
	if err := b.h.Reconfigure(testGroup, Change{Remove: []uint64{1, 2, 3}}); err == nil {
		t.Error("Reconfigure() removing all voters succeeded, want an error")
	}
	b.work()
	if b.status().Last != last {
		t.Error("the invalid change was appended to the log")
	}
}

// A leader that has just been deposed must reject transfers and configuration changes, which Raft
// would otherwise forward to the new leader.
func TestRaft_DeposedLeaderDoesNotForwardRequests(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	term := b.becomeLeader()
	b.ack()
	b.work()
	b.receive(newMessage(raftpb.MsgHeartbeat, 3, term+1))
	b.h.Transfer(testGroup, 2)
	if err := b.h.Reconfigure(testGroup, Change{Remove: []uint64{2}}); !errors.Is(err, ErrNotLeader) {
		t.Errorf("Reconfigure() = %v, want ErrNotLeader", err)
	}
	b.work()
	for _, m := range b.out {
		if kind := m.GetType(); kind == raftpb.MsgTransferLeader || kind == raftpb.MsgProp {
			t.Errorf("the deposed leader forwarded a %v", kind)
		}
	}
}

// A replica whose disk was restored from an older copy must stop.
func TestRaft_ReplicaStopsIfItLostAcknowledgedEntries(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	m := newMessage(raftpb.MsgHeartbeat, 2, 2)
	// A heartbeat's commit index never exceeds what the follower has acknowledged, yet this log
	// ends at index 1.
	m.Commit = proto.Uint64(7)
	b.receive(m)
	err := b.h.Work(&b.fx)
	if !errors.Is(err, ErrAmnesia) || !strings.Contains(err.Error(), "acknowledged index 7, but its log ends at 1") {
		t.Errorf("Work() = %v, want ErrAmnesia with indexes 7 and 1", err)
	}
}

// Terms, votes, configuration changes and snapshot resets must survive a power failure under every
// fsync policy.
func TestRaft_TermsVotesAndResetsRequireFsync(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.runTicks(700)
	voteRequest := newMessage(raftpb.MsgVote, 3, 3)
	voteRequest.Index = proto.Uint64(9)
	voteRequest.LogTerm = proto.Uint64(9)
	for _, event := range []struct {
		name string
		do   func()
		sync bool
	}{
		{"a vote", func() { b.receive(voteRequest) }, true},
		{"entries", func() { b.receiveAppend(3, 3, 1, 1, 1, 3) }, false},
		{"a configuration", func() {
			m := newMessage(raftpb.MsgApp, 3, 3)
			m.Index = proto.Uint64(2)
			m.LogTerm = proto.Uint64(3)
			m.Entries = []*raftpb.Entry{{Type: raftpb.EntryConfChangeV2.Enum(), Term: proto.Uint64(3), Index: proto.Uint64(3)}}
			b.receive(m)
		}, true},
		{"a snapshot", func() { b.h.SnapshotArrived(nodeID(3), testGroup, 1, 3, 3, 50, 3, voters(3)) }, true},
	} {
		event.do()
		if err := b.h.Work(&b.fx); err != nil {
			t.Fatal(err)
		}
		if len(b.fx.Records) == 0 || b.fx.Sync != event.sync {
			t.Errorf("%s: %d records with Sync = %v, want some records with Sync = %v",
				event.name, len(b.fx.Records), b.fx.Sync, event.sync)
		}
		batch := b.fx.Batch
		b.fx.Reset()
		b.h.Persisted(batch)
		b.work()
	}
}

// Raft's quorum check clears the RecentActive flags once per election timeout. A responsive
// follower must not appear inactive as a result.
func TestRaft_FollowersStayActiveWhileTheLeaderChecksItsMajority(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	b.ack()
	for range 40 {
		b.ackHeartbeats()
		b.runTicks(50)
		active := false
		b.h.Progress(testGroup, func(p Progress) { active = active || (p.ID == 2 && p.Active && p.CaughtUp) })
		if !active {
			t.Fatal("replica 2 is not reported as active and caught up, although it responds")
		}
	}
	b.runTicks(1800)
	b.h.Progress(testGroup, func(p Progress) {
		if p.Active {
			t.Errorf("replica %d is reported as active, although it stopped responding", p.ID)
		}
	})
}

// Forwarded proposals are retried by their proposers, so they must not accumulate while there is no
// leader.
func TestRaft_ForwardedProposalsDoNotAccumulateWithoutALeader(t *testing.T) {
	b := newHarness(t, voters(3), func(c *RaftConfig) { c.Forward, c.MinEntryBytes = true, 16 })
	for range 100 {
		b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v")})
		b.runTicks(50)
	}
	// One proposal arrived per tick, so only the most recent of the 100 may remain.
	if n := len(b.r.proposals.queue); n > 30 {
		t.Errorf("%d proposals are queued, want at most 30", n)
	}
}

func TestRaft_CanceledProposalIsNotForwardedToALaterLeader(t *testing.T) {
	b := newHarness(t, voters(3), func(c *RaftConfig) { c.Forward = true })
	ctx, cancel := context.WithCancel(t.Context())
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "canceled"), Waiter: cancelable{ctx}})
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "wanted"), Waiter: cancelable{t.Context()}})
	b.work()
	cancel()
	b.receiveAppend(2, 2, 1, 1, 1, 2)
	b.work()
	if sent := b.takeSent(raftpb.MsgProp); len(sent) != 1 || len(sent[0].GetEntries()) != 1 {
		t.Errorf("the replica forwarded %v, want only the entry that was not canceled", sent)
	}
}

// A removed replica may be deleted only once the new configuration would survive a crash of all
// nodes, which requires a later entry to be committed.
func TestRaft_ConfigurationIsSealedByALaterEntry(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.becomeLeader()
	b.ack()
	if err := b.h.Reconfigure(testGroup, Change{Remove: []uint64{3}}); err != nil {
		t.Fatal(err)
	}
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "appended before the change is applied")})
	b.work()
	b.takeSent(raftpb.MsgApp)
	b.ack()
	s := b.status()
	if len(s.Conf.Voters) != 2 || s.Sealed {
		t.Fatalf("configuration = %+v, Sealed = %v; want two voters and false", s.Conf, s.Sealed)
	}
	notified := false
	for _, m := range b.takeSent(raftpb.MsgApp) {
		notified = notified || (m.GetTo() == 2 && len(m.GetEntries()) > 0 && m.GetCommit() >= s.Conf.Index)
	}
	if !notified {
		t.Error("no later append told replica 2 that the change is committed")
	}
	if b.ack(); !b.status().Sealed {
		t.Error("Sealed = false after the later entry was committed, want true")
	}
}

func TestRaft_VoteIsDurableBeforeItIsSent(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.runTicks(700)
	voteRequest := newMessage(raftpb.MsgVote, 3, 3)
	b.receive(voteRequest) // rejected, because the candidate's log is behind
	b.work()
	b.takeSent(raftpb.MsgVoteResp)
	b.slowDisk = true
	voteRequest = newMessage(raftpb.MsgVote, 2, 3)
	voteRequest.Index = proto.Uint64(9)
	voteRequest.LogTerm = proto.Uint64(2)
	b.receive(voteRequest)
	b.work()
	if len(b.takeSent(raftpb.MsgVoteResp)) > 0 {
		t.Error("the vote was sent before it was durable")
	}
	h, err := decodeHardState(&b.records[len(b.records)-1])
	if err != nil || h.Term != 3 || h.Vote != 2 {
		t.Errorf("last recorded hard state = %+v, %v; want a vote for replica 2 in term 3", h, err)
	}
	b.h.Persisted(b.h.batch)
	b.work()
	if len(b.takeSent(raftpb.MsgVoteResp)) != 1 {
		t.Error("the vote was not sent after it became durable")
	}
}

// During a joint configuration, replicas that have not heard of the change can still elect a leader
// with a majority of the old voters. An entry that only the new voters had committed would then be
// lost.
func TestRaft_WhileVotersAreReplacedAnEntryNeedsBothMajorities(t *testing.T) {
	conf := voters(4)
	// Start with voters 1, 2 and 3, and learner 4.
	conf.Learners = conf.Voters[3:]
	conf.Voters = conf.Voters[:3:3]
	b := newHarness(t, conf, nil)
	b.becomeLeader()
	b.ack()
	if err := b.h.Reconfigure(testGroup, Change{Promote: []uint64{4}, Remove: []uint64{3}}); err != nil {
		t.Fatal(err)
	}
	b.work()
	b.ack() // old voters 1 and 2 commit the change
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v")})
	b.work()
	before := len(b.applied)
	b.ackFrom(4)
	if len(b.applied) > before {
		t.Error("the entry was committed by replicas 1 and 4, a majority of only the new voters")
	}
	b.ackFrom(2)
	if len(b.applied) == before {
		t.Error("the entry was not committed by a majority of both the old and the new voters")
	}
}

// fakeOrderedWaiter is an OrderedWaiter that records its entry's position and its error.
type fakeOrderedWaiter struct {
	requiredTerm, index, term uint64
	err                       error
}

func (o *fakeOrderedWaiter) Done()                       {}
func (o *fakeOrderedWaiter) Failed(err error)            { o.err = err }
func (o *fakeOrderedWaiter) Appended(index, term uint64) { o.index, o.term = index, term }
func (o *fakeOrderedWaiter) OnlyInTerm() uint64          { return o.requiredTerm }

func TestPropose_EntryThatFollowsAnotherIsAppendedOnlyInItsTerm(t *testing.T) {
	b := newSyncedLeader(t)
	first := &fakeOrderedWaiter{}
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "1"), Waiter: first})
	b.work()
	if st := b.status(); first.index != st.Last || first.term != st.Term {
		t.Fatalf("Appended reported index %d in term %d, want index %d in term %d",
			first.index, first.term, st.Last, st.Term)
	}
	if b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "2"),
		Waiter: &fakeOrderedWaiter{requiredTerm: first.term + 1}}) {
		t.Error("Propose() = true for an entry that requires another term, want false")
	}

	b.h.Transfer(testGroup, 2) // keeps the next proposal in the queue
	queued := &fakeOrderedWaiter{requiredTerm: first.term}
	if !b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "3"), Waiter: queued}) {
		t.Fatal("Propose() = false for an entry that requires the current term, want true")
	}
	b.work()
	b.h.replicas[testGroup].endTerm(first.term + 1)
	if !errors.Is(queued.err, ErrNotLeader) || b.status().Queued {
		t.Errorf("after the term ended, the proposal's error is %v; want ErrNotLeader and an empty queue", queued.err)
	}
}

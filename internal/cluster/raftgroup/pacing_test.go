package raftgroup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// These tests cover commit pacing. The harness runs the leader of three replicas, and the tests
// play the writers and the followers. A write counts as proposed once it is in the leader's log.

const testWriters = 6

// newNearLeader returns a leader that may pace commits, and knows that its followers are near.
func newNearLeader(t *testing.T) *harness {
	b := newHarness(t, voters(3), nil)
	b.h.o.PaceFrom = 4
	b.becomeLeader()
	b.h.distance.credit = fastPingCredit
	return b
}

// newPacingLeader returns a leader that has testWriters writes in one commit, and is pacing them.
func newPacingLeader(t *testing.T) *harness {
	b := newNearLeader(t)
	b.ackFrom(2, 3)
	b.expectProposed("before pacing starts", 3, func() { b.writeEach(testWriters) })
	b.expectProposed("after the first commits", 0, b.commit)
	b.expectProposed("after the first writers have returned", testWriters, func() { b.writeEach(3) })
	return b
}

// writeEach submits n writes, with a call to Work after each.
func (b *harness) writeEach(n int) {
	for range n {
		b.write("v")
	}
}

// commit commits the whole log after one millisecond.
func (b *harness) commit() {
	b.passMs(1)
	b.ack()
}

// proposed returns the number of entries that the leader appends during f.
func (b *harness) proposed(f func()) int {
	before := b.r.log.last()
	f()
	return int(b.r.log.last() - before)
}

func (b *harness) expectProposed(when string, want int, f func()) {
	b.t.Helper()
	if got := b.proposed(f); got != want {
		b.t.Errorf("%s: %d writes were proposed, want %d", when, got, want)
	}
}

func TestPacing_WritersShareOneCommit(t *testing.T) {
	b := newPacingLeader(t)
	for range 100 {
		b.commit()
		b.expectProposed("while a writer is missing", 0, func() { b.writeEach(testWriters - 1) })
		b.expectProposed("when the last writer returns", testWriters, func() { b.writeEach(1) })
	}
}

func TestPacing_NeverDelaysALoneClient(t *testing.T) {
	b := newNearLeader(t)
	// The client sends pipelines of various lengths, and the loop may take each in two parts.
	for _, pipeline := range [][]int{{1}, {20}, {1}, {5, 5}, {1}, {1, 30}, {2}, {1}} {
		for _, n := range pipeline {
			b.expectProposed("a part of a pipeline", n, func() {
				for range n {
					b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v")})
				}
				b.work()
			})
		}
		b.commit()
	}
}

func TestPacing_StopsWhenTheWritersLeave(t *testing.T) {
	b := newPacingLeader(t)
	b.commit()
	b.writeEach(1)
	// The commit took 1 ms, so the writers have 2 ms to return.
	if got, want := b.h.WakeAt(), b.now+3; got != want {
		t.Errorf("WakeAt() = %d, want %d", got, want)
	}
	b.expectProposed("at the deadline", 0, func() { b.passMs(2) })
	b.expectProposed("after the deadline", 1, func() { b.passMs(1) })
	b.commit()
	b.expectProposed("the next write", 1, func() { b.writeEach(1) })
	if at := b.h.WakeAt(); at != 0 {
		t.Errorf("WakeAt() = %d after pacing has stopped, want 0", at)
	}
}

func TestPacing_DoesNotWaitLongForASlowCommit(t *testing.T) {
	b := newPacingLeader(t)
	b.expectProposed("during the commit", 0, func() { b.writeEach(1) })
	b.expectProposed("after the limit", 1, func() { b.passMs(maxPacedWait.Milliseconds() + 1) })
}

func TestPacing_ReleasesWritesThatMustNotWait(t *testing.T) {
	for name, c := range map[string]struct {
		proposal Proposal
		count    int
	}{
		"large":  {Proposal{Entry: putEntry("k", strings.Repeat("v", maxPacedBytes))}, 1},
		"many":   {Proposal{Entry: putEntry("k", "v")}, maxPacedWrites + 1 - testWriters},
		"urgent": {Proposal{Entry: putEntry("k", "fence")}, 1},
		"early":  {Proposal{Entry: putEntry("k", "v"), Early: func(Waiter, uint64) {}}, 1},
	} {
		b := newPacingLeader(t)
		b.h.o.Classify = func(e []byte) Traits { return Traits{Urgent: strings.HasSuffix(string(e), "fence")} }
		c.proposal.Group = testGroup
		b.expectProposed(name, c.count, func() {
			for range c.count {
				b.h.Propose(c.proposal)
				b.work()
			}
		})
	}
}

// Writes that arrive at a fixed rate, whether or not earlier ones have been answered, gain nothing
// from waiting for each other.
func TestPacing_BacksOffIfWritersDoNotWaitForReplies(t *testing.T) {
	b := newNearLeader(t)
	// One write arrives in each step, and a commit takes four steps.
	const steps, commitSteps, step = 4000, 4, 250 * time.Microsecond
	var lastIndexes []uint64
	delayed := 0
	for i := range steps {
		b.h.PreciseNow(b.h.precise + step)
		if i >= commitSteps {
			ack := newMessage(raftpb.MsgAppResp, 2, b.r.term)
			ack.Index = &lastIndexes[i-commitSteps]
			b.receive(ack)
		}
		b.write("v")
		lastIndexes = append(lastIndexes, b.r.log.last())
		if len(b.r.proposals.queue) > 0 {
			delayed++
		}
	}
	if delayed == 0 || delayed > steps/10 {
		t.Errorf("%d of the %d writes in the first second were delayed, want a few", delayed, steps)
	}
}

func TestPacing_CommitNoticeTravelsWithTheNextBatch(t *testing.T) {
	b := newPacingLeader(t)
	b.h.o.SpareDelayMs = testSpareDelayMs
	announced := func() bool {
		return slices.ContainsFunc(b.takeSent(raftpb.MsgApp), func(m *raftpb.Message) bool {
			return m.GetTo() == 2 && m.GetCommit() == b.r.commit
		})
	}
	b.commit()
	if announced() {
		t.Error("the commit was announced before the next batch")
	}
	b.writeEach(testWriters)
	if !announced() {
		t.Error("the commit was not announced with the next batch")
	}
	b.commit()
	b.passMs(testSpareDelayMs)
	if !announced() {
		t.Error("the last commit was not announced within the spare delay")
	}
}

func TestPacing_RejectsHeldWritesWhenLeadershipIsLost(t *testing.T) {
	b := newPacingLeader(t)
	w := new(fakeWaiter)
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "v"), Waiter: w})
	b.work()
	b.receive(newMessage(raftpb.MsgHeartbeat, 2, b.status().Term+1))
	b.work()
	b.h.Redirect(testGroup)
	if w.err != ErrNotLeader || len(b.h.paced) != 0 {
		t.Errorf("the write failed with %v and %d groups are paced, want ErrNotLeader and 0", w.err, len(b.h.paced))
	}
}

// On a slow network, not even the first writes are held back.
func TestPacing_StartsOnlyOnAFastNetwork(t *testing.T) {
	for _, roundTrip := range []time.Duration{nearRoundTrip - 1, nearRoundTrip} {
		b := newNearLeader(t)
		b.h.distance = distance{}
		b.ackFrom(2, 3)
		paced := false
		for range 3 * TickMs {
			b.rounds = nil
			b.commit()
			proposed := b.proposed(func() { b.writeEach(testWriters - 1) })
			paced = paced || proposed < testWriters-1
			b.writeEach(1)
			for _, ping := range b.rounds {
				b.h.PreciseNow(b.h.precise + roundTrip)
				b.h.Receive(nodeID(2), &Message{Round: &Round{Seq: ping.m.Seq, IsResponse: true}})
			}
		}
		if want := roundTrip < nearRoundTrip; paced != want {
			t.Errorf("paced = %v with a round trip of %v, want %v", paced, roundTrip, want)
		}
	}
}

func TestPacing_StopsWhenTheNetworkBecomesSlow(t *testing.T) {
	b := newPacingLeader(t)
	for range fastPingCredit {
		sent := b.h.precise
		b.h.PreciseNow(sent + nearRoundTrip)
		b.h.Receive(nodeID(2), &Message{Round: &Round{Seq: ^uint64(sent), IsResponse: true}})
	}
	for range 3 {
		b.expectProposed("after many slow pings", testWriters, func() { b.writeEach(testWriters) })
	}
}

// The loop wakes up once for a paced batch, but immediately for a proposal to another group.
func TestPacing_LoopWakesOnlyForAProposalThatEndsTheWait(t *testing.T) {
	b := newPacingLeader(t)
	l := NewLoop(Options{})
	submit := func(group uint32, n int) {
		for range n {
			l.Propose(Proposal{Group: group, Entry: putEntry("k", "v")})
			l.Flush()
		}
	}
	expectWakeUp := func(when string, want bool) {
		t.Helper()
		if got := len(l.wake) > 0; got != want {
			t.Errorf("%s: woken = %v, want %v", when, got, want)
		}
		if want {
			l.wake = make(chan struct{}, 1)
			l.take(new(requests), false)
		}
	}
	l.endIteration(b.h)
	submit(testGroup, testWriters)
	expectWakeUp("during the commit", false)
	// These proposals arrived during the iteration that finished the commit.
	b.commit()
	l.endIteration(b.h)
	expectWakeUp("after the commit", true)

	l.endIteration(b.h)
	submit(testGroup, testWriters-1)
	expectWakeUp("while a writer is missing", false)
	submit(testGroup, 1)
	expectWakeUp("after the last writer", true)

	l.endIteration(b.h)
	submit(testGroup+1, 1)
	expectWakeUp("after a proposal to another group", true)
}

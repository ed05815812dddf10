package raftgroup

import (
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// A group of three commits with the leader and one follower. The other follower, the spare, is sent
// at most one frame (a batch of messages) per SpareDelayMs, so that it syncs its log once for
// several commits. The spare is whichever follower was not the first to acknowledge the latest
// entry. These tests check when its appends are delayed and when they must not be.
//
// The harness b runs the leader as replica 1, and the test plays the followers. b.ackFrom makes the
// given replicas acknowledge the whole log, in that order, b.work lets the leader process its
// input, and b.takeSent removes and returns the messages that it has sent. Replica 2 acknowledges
// first, so replica 3 is the spare. For example, expectEntries("immediately", 3, 0) expects three
// entries for replica 2 and none for the spare.

const testSpareDelayMs = 5

// leadWithSpare makes the replica the leader, with replica 3 as a spare that has just been sent a
// frame.
func (b *harness) leadWithSpare() {
	b.h.o.SpareDelayMs = testSpareDelayMs
	b.becomeLeader()
	b.ackFrom(2, 3)
	b.passMs(testSpareDelayMs)
	b.write("first")
	b.ackFrom(2, 3)
	b.takeSent(raftpb.MsgApp)
}

func (b *harness) passMs(ms int64) {
	b.now += ms
	b.h.Now(b.now)
	b.work()
}

func (b *harness) write(value string) {
	b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", value)})
	b.work()
}

// expectEntries checks how many entries were sent to replicas 2 and 3 since the previous call.
func (b *harness) expectEntries(when string, want ...int) {
	b.t.Helper()
	got := make([]int, 2)
	for _, m := range b.takeSent(raftpb.MsgApp) {
		got[m.GetTo()-2] += len(m.GetEntries())
	}
	if !slices.Equal(got, want) {
		b.t.Errorf("%s: replicas 2 and 3 were sent %v entries, want %v", when, got, want)
	}
}

func TestSpare_ReceivesSeveralCommitsInOneFrame(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.leadWithSpare()
	for range 3 {
		b.write("v")
		b.ackFrom(2)
	}
	// Replica 2 has been sent all three entries, and the spare none. The host must ask to be woken
	// when the delay ends.
	b.expectEntries("immediately", 3, 0)
	if got, want := b.h.WakeAt(), b.now+testSpareDelayMs; got != want {
		t.Errorf("WakeAt() = %d, want %d", got, want)
	}
	b.passMs(testSpareDelayMs - 1)
	b.expectEntries("before the delay has passed", 0, 0)
	b.passMs(1)
	b.expectEntries("after the delay", 0, 3)
	if at := b.h.WakeAt(); at != 0 {
		t.Errorf("WakeAt() = %d with no delayed appends, want 0", at)
	}
}

func TestSpare_TakesThePlaceOfASilentFollower(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.leadWithSpare()
	b.write("v")
	b.passMs(testSpareDelayMs)
	b.expectEntries("after the delay", 1, 1)
	// Only replica 3 acknowledges, so the quorum now depends on it and the next write must not be
	// delayed.
	b.ackFrom(3)
	b.write("w")
	if !slices.ContainsFunc(b.takeSent(raftpb.MsgApp), func(m *raftpb.Message) bool {
		return m.GetTo() == 3 && len(m.GetEntries()) == 1
	}) {
		t.Error("the append to the only responsive follower was delayed")
	}
}

func TestSpare_FrameHasALimitInBytes(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.leadWithSpare()
	for range 4 {
		b.write(strings.Repeat("v", maxSpareBytes/4))
	}
	// The four writes fill a frame of maxSpareBytes, so the spare receives them without waiting for
	// the delay.
	b.expectEntries("immediately", 4, 4)
}

// An entry with Traits.Urgent disables the delay for noSpareMs. After that, the first write is
// still sent to the spare immediately because no frame was sent recently, but the second is
// delayed.
func TestSpare_IsNotDelayedAfterAnUrgentEntry(t *testing.T) {
	g := newHarness(t, voters(3), nil)
	g.h.o.Classify = func(entry []byte) Traits { return Traits{Urgent: strings.HasSuffix(string(entry), "fence")} }
	g.leadWithSpare()
	g.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", "fence")})
	g.work()
	g.expectEntries("after an urgent entry", 1, 1)

	g.passMs(noSpareMs)
	g.write("v")
	g.write("w")
	g.expectEntries("a second later", 2, 1)
}

func TestSpare_DoesNotRetainLargeBuffers(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	b.leadWithSpare()
	// Propose twice as many bytes as the leader may retain in the spare's buffer.
	for range 2 * maxKeptSpareBytes / (maxSpareBytes / 2) {
		b.h.Propose(Proposal{Group: testGroup, Entry: putEntry("k", strings.Repeat("v", maxSpareBytes/2))})
	}
	b.work()
	if kept := cap(b.h.spare[nodeID(3)].messages); kept > maxKeptSpareBytes {
		t.Errorf("retained a buffer of %d bytes, want at most %d", kept, maxKeptSpareBytes)
	}
}

// A follower that resumes after a pause responds to all of its queued heartbeats in one burst. The
// leader must send only one probe in return.
func TestLeader_ProbesOnceForABurstOfHeartbeatResponses(t *testing.T) {
	b := newHarness(t, voters(3), nil)
	term := b.becomeLeader()
	b.ackFrom(2, 3)
	// Replica 3 pauses and misses five writes.
	b.h.Unreachable(nodeID(3))
	for range 5 {
		b.write("v")
		b.ackFrom(2)
	}
	b.takeSent(raftpb.MsgApp)
	// When it resumes, the five entries must be sent once, and not once for each response.
	for range 50 {
		b.receive(newMessage(raftpb.MsgHeartbeatResp, 3, term))
	}
	b.work()
	b.expectEntries("after the pause", 0, 5)
}

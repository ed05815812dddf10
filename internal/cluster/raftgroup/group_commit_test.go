package raftgroup

import "testing"

// Group commit holds proposals back during an fsync, but only while recent fsyncs have each covered
// at least threshold proposals. It must take effect as soon as the load rises, survive a brief
// lull, and stop once the load stays low. The arguments of shouldDelay are whether an fsync is in
// progress and whether a tick is due.
func TestGroupCommit_DelaysProposalsOnlyUnderLoad(t *testing.T) {
	c := groupCommit{threshold: 16}
	// runSyncs simulates n fsyncs, each of which covers one proposal from every writer.
	runSyncs := func(n, writers int) {
		for range n {
			c.proposed(writers)
			c.synced()
		}
	}
	if c.shouldDelay(true, false) {
		t.Error("shouldDelay() = true before any fsync, want false")
	}
	// A steady load just below the threshold never causes a delay.
	runSyncs(100, 16-1)
	if c.shouldDelay(true, false) {
		t.Errorf("shouldDelay() = true with %d writers, want false", 16-1)
	}
	// One busy fsync is enough to turn the delay on.
	runSyncs(1, 300)
	if !c.shouldDelay(true, false) {
		t.Error("shouldDelay() = false with 300 writers, want true")
	}
	if c.shouldDelay(false, false) {
		t.Error("shouldDelay() = true with no fsync in progress, want false")
	}
	if c.shouldDelay(true, true) {
		t.Error("shouldDelay() = true when a tick is due, want false")
	}
	// The recorded peak decays slowly, so it survives a brief lull but not 40 quiet fsyncs.
	runSyncs(2, 0)
	if !c.shouldDelay(true, false) {
		t.Error("shouldDelay() = false after 300 writers and two fsyncs without proposals, want true")
	}
	runSyncs(40, 3)
	if c.shouldDelay(true, false) {
		t.Errorf("shouldDelay() = true long after the load dropped to 3 writers (perSync = "+
			"%d), want false", c.perSync)
	}
}

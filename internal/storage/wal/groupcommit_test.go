package wal

import (
	"testing"
	"time"
)

// These tests cover groupCommit, which decides how long the log waits for more appends so that they
// can share one fsync. They use no real log or clock. Instead, synced(released, arrived, took)
// reports a finished sync, and shouldWait(pending, sinceFirst, sinceLast) asks whether to keep
// waiting before the next one.

func TestGroupCommit_SingleCallerNeverWaits(t *testing.T) {
	var g groupCommit
	for range 100 {
		if g.shouldWait(1, 0, 0) {
			t.Fatal("shouldWait() = true with a single caller, want false")
		}
		g.synced(1, 0, 100*time.Microsecond)
	}
}

// After a sync that released 50 callers, the writer should wait until half of them have appended
// again.
func TestGroupCommit_WaitsForHalfOfLockstepCallers(t *testing.T) {
	var g groupCommit
	g.synced(50, 0, 200*time.Microsecond)
	for pending := 1; pending < 25; pending++ {
		if !g.shouldWait(pending, 10*time.Microsecond, 5*time.Microsecond) {
			t.Fatalf("shouldWait() = false with %d of 50 appends pending, want true", pending)
		}
	}
	if g.shouldWait(25, 10*time.Microsecond, 5*time.Microsecond) {
		t.Error("shouldWait() = true with 25 of 50 appends pending, want false")
	}
}

func TestGroupCommit_WaitEndsWithoutNewAppendsOrAtItsTimeLimit(t *testing.T) {
	var g groupCommit
	g.synced(50, 0, 200*time.Microsecond)
	if g.shouldWait(3, 60*time.Microsecond, groupCommitQuiet) {
		t.Error("shouldWait() = true after groupCommitQuiet without an append, want false")
	}
	if g.shouldWait(3, 200*time.Microsecond, 0) {
		t.Error("shouldWait() = true after waiting as long as a sync takes, want false")
	}
	// Make the average sync very slow, so that only groupCommitLimit can end the wait.
	g.synced(50, 0, time.Hour)
	if g.shouldWait(3, groupCommitLimit, 0) {
		t.Error("shouldWait() = true after groupCommitLimit on a slow disk, want false")
	}
}

func TestGroupCommit_EstimateDecaysWhenCallersLeave(t *testing.T) {
	var g groupCommit
	g.synced(1000, 0, 100*time.Microsecond)
	rounds := 0
	for ; g.shouldWait(1, 0, 0); rounds++ {
		g.synced(1, 0, 100*time.Microsecond)
	}
	// The estimate loses 1/8 of its excess per round, so it falls from 1000 to 2 in fewer than 50
	// rounds.
	if rounds > 60 {
		t.Errorf("a single caller waited for %d rounds after 1000 callers had left, want at most 60", rounds)
	}
	// In contrast, a rise in load must take effect immediately.
	g.synced(10, 30, 100*time.Microsecond)
	if g.expected != 40 {
		t.Errorf("expected = %d, want 40 (10 released plus 30 that arrived during the sync)", g.expected)
	}
}

// The cases are a single caller on a slow disk, two callers on a slow disk (the pause is 1/8 of the
// sync), many callers on a fast disk, and a disk so slow that the pause is capped.
func TestGroupCommit_PausesOnlyForASlowDiskWithSeveralCallers(t *testing.T) {
	for _, c := range []struct {
		// released, arrived and took are the arguments of synced, and want is the expected pause.
		released, arrived int
		took, want        time.Duration
	}{
		{1, 0, 24 * time.Millisecond, 0},
		{1, 1, 24 * time.Millisecond, 3 * time.Millisecond},
		{50, 50, time.Millisecond, 0},
		{2, 0, time.Second, maxPause},
	} {
		var g groupCommit
		g.synced(c.released, c.arrived, c.took)
		if got := g.pause(); got != c.want {
			t.Errorf("pause() after %+v = %v, want %v", c, got, c.want)
		}
	}
}

package raftgroup

import (
	"testing"
	"time"
)

func TestGatherer_WaitsOnlyUnderSustainedLoadAndOnlyBriefly(t *testing.T) {
	var g readGatherer
	now := time.Second
	clock := func() time.Duration { return now }
	round := func(reads int) {
		g.taken(reads, now)
		g.roundEnded(0)
	}
	for range busyMs {
		if round(32); g.waits(1, clock) {
			t.Fatalf("a read waits at %v, before the load has been sustained", now)
		}
		now += time.Millisecond
	}

	round(32)
	if !g.waits(1, clock) || g.waits(32, clock) {
		t.Errorf("under load, waits(1) = %t and waits(32) = %t, want true and false",
			g.waits(1, clock), g.waits(32, clock))
	}
	if at := g.alarmAt(now.Milliseconds()); at == 0 || at > now.Milliseconds()+3 {
		t.Errorf("alarmAt(%v) = %d ms, want at most 3 ms later", now, at)
	}
	if now += gatherTime; g.waits(1, clock) {
		t.Error("a read still waits after gatherTime")
	}

	now += 2 * time.Millisecond
	if round(32); g.waits(1, clock) {
		t.Error("a read waits although the load was interrupted")
	}
}

// A client that waits for each reply can never fill a larger batch.
func TestGatherer_NeverDelaysALoneClient(t *testing.T) {
	var g readGatherer
	for now := time.Duration(0); now < time.Second; now += 20 * time.Microsecond {
		g.taken(1, now)
		if g.roundEnded(0); g.waits(1, func() time.Duration { return now }) {
			t.Fatalf("the client's next read waits at %v", now)
		}
	}
}

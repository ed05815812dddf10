package raftgroup

import (
	"slices"
	"testing"
)

// A loop that is not running holds its state, like a busy one. The tests release stateMu to imitate
// a loop that is waiting for events.

func TestLoop_RespondsToARoundWithoutWakingUnlessItIsBusy(t *testing.T) {
	w := new(fakeEnv)
	d, _ := newTestLoop(t, w, 3, Options{})
	w.iterate(t, d)
	w.events = nil
	request := appendRound(nil, 1, false, nil)

	d.Receive(nodeID(2), request)
	if len(w.events) > 0 || len(d.wake) == 0 {
		t.Fatalf("a busy loop caused %q and has %d wake-ups, want only a wake-up", w.events, len(d.wake))
	}
	<-d.wake
	w.iterate(t, d)
	if !slices.Contains(w.events, "send 2") {
		t.Errorf("the next iteration caused %q, want a response to node 2", w.events)
	}

	w.events = nil
	d.stateMu.Unlock()
	d.Receive(nodeID(2), request)
	if !slices.Equal(w.events, []string{"send 2"}) || len(d.wake) > 0 {
		t.Errorf("a waiting loop caused %q and has %d wake-ups, want only a response", w.events, len(d.wake))
	}
}

func TestLoop_StartsQueuedReadsInOneRound(t *testing.T) {
	w := new(fakeEnv)
	d, _ := newTestLoop(t, w, 1, Options{})
	iterateUntilLeader(t, w, d)
	d.stateMu.Unlock()
	before := d.host.counters.ReadRounds
	var first, second waiter
	d.QueueReads(Read{Group: 1, Waiter: &first})
	d.QueueReads(Read{Group: 1, Waiter: &second})
	d.StartReads()
	if rounds := d.host.counters.ReadRounds - before; !first.done || !second.done || rounds != 1 {
		t.Errorf("after %d rounds, the reads are %+v and %+v, want both done after one", rounds, first, second)
	}
}

// Raft may have learned of a newer term from a message that Work has not processed yet.
func TestLoop_LeavesReadsToAnIterationIfWorkIsUnfinished(t *testing.T) {
	w := new(fakeEnv)
	d, _ := newTestLoop(t, w, 1, Options{})
	iterateUntilLeader(t, w, d)
	d.host.replicas[1].markDirty()
	d.stateMu.Unlock()
	var read waiter
	d.QueueReads(Read{Group: 1, Waiter: &read})
	d.StartReads()
	if read.done || len(d.wake) == 0 {
		t.Fatalf("the read is %+v and the loop has %d wake-ups, want only a wake-up", read, len(d.wake))
	}
	if w.iterate(t, d); !read.done {
		t.Error("the next iteration did not complete the read")
	}
}

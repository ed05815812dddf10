package raftgroup

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This test drives a Loop, the event loop that runs a node's Raft groups, one iteration at a time
// against a fakeEnv (see loop_test.go). The fake stands in for the log, which has only "free" bytes
// left when limited is set. It is also the DiskMonitor, which the loop consults about a write that
// does not fit, and which responds with rejectWith. newTestLoop(t, w, 1, options) creates a group
// with one voter, and iterateUntilLeader runs the loop until that voter is elected.

// A leader with 256 KiB of free log space receives a 512 KiB write, which it must reject. If the
// DiskMonitor returns wal.ErrBusy, another node has space for the write, so this node must mark
// itself as full in order to give up leadership. If it returns wal.ErrNoSpace, no other node could
// do better, so this node must not be marked as full.
func TestFullDisk_LargeWriteMakesANodeFullOnlyIfAnotherCanTakeIt(t *testing.T) {
	for rejection, wantFull := range map[error]bool{wal.ErrBusy: true, wal.ErrNoSpace: false} {
		w := &fakeEnv{limited: true, free: 256 << 10, rejectWith: rejection}
		loop, _ := newTestLoop(t, w, 1, Options{Policy: wal.Always, SegmentBytes: 1 << 20})
		iterateUntilLeader(t, w, loop)
		// The first iteration rejects the write, and the second reevaluates whether the node is
		// full.
		loop.Propose(Proposal{Group: 1, Entry: make([]byte, 512<<10)})
		w.iterate(t, loop)
		w.iterate(t, loop)
		if loop.full != wantFull {
			t.Errorf("after rejecting the write with %q, full = %v, want %v", rejection, loop.full, wantFull)
		}
	}
}

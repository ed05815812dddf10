package raftgroup

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// When a large write does not fit, the node marks itself as full, and thereby gives up leadership,
// only if another node has space for the write, which the DiskMonitor signals with wal.ErrBusy.
func TestFullDisk_LargeWriteMakesANodeFullOnlyIfAnotherCanTakeIt(t *testing.T) {
	for rejection, wantFull := range map[error]bool{wal.ErrBusy: true, wal.ErrNoSpace: false} {
		w := &fakeEnv{limited: true, free: 256 << 10, rejectWith: rejection}
		loop, _ := drive(t, w, 1, Options{Policy: wal.Always, SegmentBytes: 1 << 20})
		iterateUntilLeader(t, w, loop)
		loop.Propose(Proposal{Group: 1, Entry: make([]byte, 512<<10)})
		w.iterate(t, loop)
		w.iterate(t, loop)
		if loop.full != wantFull {
			t.Errorf("after rejecting the write with %q, full = %v, want %v", rejection, loop.full, wantFull)
		}
	}
}

package wal

import (
	"math/rand"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// The first Open creates a segment file but fails before it has synced the directory, so the file's
// name is not yet durable. The second Open finds the segment and appends to it. The record must
// then survive a power failure, which requires the second Open to sync the directory.
//
// CrashClone simulates the power failure by keeping a random part of the unsynced state, so the
// test is repeated with several seeds.
func TestSegment_UnsyncedDirectoryEntrySurvivesPowerFailure(t *testing.T) {
	for seed := range int64(20) {
		mem := vfs.NewMem()
		failed := false
		o := Options{
			FS: vfs.Inject(mem, func(op vfs.Op) error {
				if op.Kind == vfs.OpSyncDir && op.Name == "data/log" && !failed {
					failed = true
					return syscall.EIO
				}
				return nil
			}),
			Dir: "data/log", SegmentBytes: 32 << 10, MaxRecordBytes: 8 << 10, QueueBytes: 64 << 10, Policy: Always,
		}
		ignoreRecords := func(Record) error { return nil }
		// The first Open hits the injected error and leaves the segment file behind.
		if l, err := Open(o, ignoreRecords); err == nil {
			l.Close()
			t.Fatal("Open() succeeded although syncing the directory failed, want an error")
		}
		l, err := Open(o, ignoreRecords)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Append(&Record{Group: 1, Type: 1, Term: 1, Index: 1, Payload: []byte("acknowledged")}); err != nil {
			t.Fatal(err)
		}
		if err := l.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		// The record has been acknowledged as durable. Simulate a power failure and recover from
		// what is left.
		o.FS = mem.CrashClone(rand.New(rand.NewSource(seed)))
		l.Close()
		replayed := 0
		if l, err = Open(o, func(Record) error { replayed++; return nil }); err != nil {
			t.Fatal(err)
		}
		l.Close()
		if replayed != 1 {
			t.Fatalf("seed %d: replayed %d records after the power failure, want 1", seed, replayed)
		}
	}
}

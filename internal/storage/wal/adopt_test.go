package wal

import (
	"math/rand"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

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
				if op.Kind == vfs.OpSyncDir && filepath.ToSlash(op.Name) == "data/log" && !failed {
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

// Open replaces copy-on-write segments with new files. The test simulates a power failure before
// each of its steps, with plenty of free space, with space only for the used part of the tail, and
// with none.
func TestOpen_ReplacesCopyOnWriteSegments(t *testing.T) {
	batches := simpleBatches(3, 100)
	for _, free := range []int64{1 << 20, 2 * headerBytes, 0} {
		for _, withPrepared := range []bool{false, true} {
			mem := buildLog(t, batches)
			if withPrepared {
				s, err := createSegment(mem, testDir, 2, 16<<10, time.Now())
				if err != nil {
					t.Fatal(err)
				}
				s.close()
			}
			mem.SetLimit(mem.Used() + free)
			var crashes []*vfs.Mem
			replaced := map[string]bool{}
			rng := rand.New(rand.NewSource(free))
			fs := vfs.Inject(mem, func(op vfs.Op) error {
				if op.Kind.Changes() {
					crashes = append(crashes, mem.CrashClone(nil), mem.CrashClone(rng))
				}
				if op.Kind == vfs.OpRename {
					replaced[op.To] = true
				}
				if op.Kind == vfs.OpAllocate && strings.HasSuffix(op.Name, segmentSuffix) && !replaced[op.Name] {
					return vfs.ErrCopyOnWrite
				}
				return nil
			})
			// Under policy Never, an idle log performs no operations in the background.
			l, _ := mustOpen(t, smallOptions(fs, Never))
			mustClose(t, l)
			got := replaced[segmentName(testDir, 1)]
			if want := free > 0 || withPrepared; got != want {
				t.Errorf("%d bytes free, prepared segment %t: tail replaced = %t, want %t", free, withPrepared, got, want)
			}
			if info, _ := mem.Stat(segmentName(testDir, 1)); info.Size != 16<<10 {
				t.Errorf("%d bytes free: the tail has %d bytes, want its original 16 KiB", free, info.Size)
			}
			for _, disk := range append(crashes, mem) {
				l, records := mustOpen(t, smallOptions(disk, Always))
				wantRecords(t, records, flatten(batches))
				mustClose(t, l)
			}
		}
	}
}

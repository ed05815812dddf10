package wal

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// SyncHere writes and syncs the log in the caller's goroutine instead of waking the log's own. The
// records that it syncs must survive a power failure, which CrashClone simulates. If its fsync
// fails, the log must stop permanently, even when the disk works again.
func TestSyncHere_SyncsInTheCallersGoroutine(t *testing.T) {
	disk := vfs.NewMem()
	var failSync atomic.Bool
	fs := vfs.Inject(disk, func(op vfs.Op) error {
		if failSync.Load() && op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".wal") {
			return syscall.EIO
		}
		return nil
	})
	l, err := Open(Options{FS: fs, Dir: "log", Policy: Always, SegmentBytes: 1 << 20}, func(Record) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	for index := uint64(1); index <= 10; index++ {
		pos, err := l.Append(&Record{Group: 1, Type: 1, Index: index, Payload: []byte("payload")})
		if err != nil {
			t.Fatal(err)
		}
		// Retry, because SyncHere returns false whenever the log's own goroutine is syncing.
		for l.DurablePos() < pos {
			if l.SyncHere() && l.DurablePos() < pos {
				t.Fatalf("SyncHere() succeeded for position %d, but DurablePos() = %d", pos, l.DurablePos())
			}
		}
	}
	if l.SyncTime() <= 0 {
		t.Error("SyncTime() is not positive after several syncs")
	}
	// Simulate a power failure. All ten records must be recovered.
	replayed := 0
	recovered, err := Open(Options{FS: disk.CrashClone(nil), Dir: "log", SegmentBytes: 1 << 20}, func(Record) error {
		replayed++
		return nil
	})
	if err != nil || replayed != 10 {
		t.Fatalf("after a power failure, Open() replayed %d records with error %v, want 10 records", replayed, err)
	}
	recovered.Close()

	// Make fsync fail. The next record must not become durable.
	failSync.Store(true)
	pos, err := l.Append(&Record{Group: 1, Type: 1, Index: 11})
	if err != nil && !errors.Is(err, syscall.EIO) { // the log's goroutine may have hit the error first
		t.Fatal(err)
	}
	if l.SyncHere() || (err == nil && l.DurablePos() >= pos) {
		t.Error("a record was reported as durable although its fsync failed")
	}
	// The disk works again, but the log must not retry, because the failed fsync may have discarded
	// data.
	failSync.Store(false)
	if l.SyncHere() || (err == nil && l.DurablePos() >= pos) {
		t.Error("the log synced again after a failed fsync, want it to stay stopped")
	}
	if err := l.Close(); !errors.Is(err, syscall.EIO) || l.SyncHere() {
		t.Errorf("Close() = %v, want EIO and SyncHere to fail afterward", err)
	}
}

//go:build integration || long

package changes

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/partitiontest"
)

// put sets a key in partition 0, regardless of the key's slot.
func put(t *testing.T, set *partition.Set, key, value string) {
	t.Helper()
	entry := command.AppendPut(command.Begin(nil), []byte(key), []byte(value), command.PutOp{})
	check(t, set.Writer.SubmitAndWait(t.Context(), partition.Part{Partition: set.Partitions()[0], Entry: entry}))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newStore returns a snapshot store for new partitions, its options, and a log, all on an in-memory
// disk.
func newStore(t *testing.T) (*snapshots.Store, snapshots.StoreOptions, *wal.Log) {
	o := snapshots.StoreOptions{
		FS: vfs.NewMem(), Memory: store.NewMemory(0), Sideloaded: sideload.New(), Keep: 2, Clock: time.Now,
		Meta: metagroup.New(nil, rand.Reader, func() int64 { return 1 }), Logger: slog.New(slog.DiscardHandler),
	}
	var err error
	o.Dir, err = datadir.Open(o.FS, "data", datadir.Want{Partitions: 2, Rand: rand.Reader, Now: time.Now})
	check(t, err)
	o.Partitions = partitiontest.NewSet(t, o.Memory)
	log, err := wal.Open(wal.Options{
		FS: o.FS, Dir: o.Dir.LogDir(), SegmentBytes: 32 << 10, MaxRecordBytes: 8 << 10,
		OnDurable: func(uint64) {}, OnFatal: func(err error) { t.Error(err) },
	}, func(wal.Record) error { return nil })
	check(t, err)
	t.Cleanup(func() { check(t, errors.Join(log.Close(), o.Dir.Close())) })
	o.Partitions.Log.Attach(log)
	return snapshots.NewStore(o), o, log
}

// openLog returns an open Log that retains changes for keep. If keep is 0, the Log has no recorder.
// The version offset is always 7.
func openLog(t *testing.T, keep time.Duration) *Log {
	files, o, log := newStore(t)
	l := &Log{
		FS: o.FS, Dir: o.Dir, Partitions: o.Partitions, Meta: o.Meta, Snapshots: files,
		Keep: keep, DiskPercent: 50, VersionOffset: func() wire.VersionOffset { return 7 }, Logger: o.Logger,
	}
	check(t, l.Open())
	files.Begin(log, l.Recorder(), 0)
	check(t, l.EndRecovery(log, func(uint32) bool { return false }))
	return l
}

// TestArchiveSource_HasABaseSnapshotAndTheRecordsAfterIt takes a snapshot between two writes. The
// snapshot must cover the first write (index 1), and the change log must supply the second (index
// 2).
func TestArchiveSource_HasABaseSnapshotAndTheRecordsAfterIt(t *testing.T) {
	a := ArchiveSource{openLog(t, time.Hour)}
	put(t, a.Partitions, "a", "1")
	// Request a snapshot of partition 0 at index 1 or later. None exists yet, so this writes one.
	base, file, err := a.OpenNewest(t.Context(), 0, 1)
	check(t, err)
	check(t, file.Close())
	put(t, a.Partitions, "b", "2")

	page, _, err := a.ReadPage(0, base.Index)
	if err != nil || base.Index != 1 || len(page.Records) != 1 || page.Records[0].Index != 2 {
		t.Errorf("base.Index = %d and ReadPage() = %+v, %v; want 1 and a single record with index 2",
			base.Index, page, err)
	}
	if all, err := a.Inventory(); err != nil || len(all.Bases) != 1 || all.VersionOffset != 7 {
		t.Errorf("Inventory() = %+v, %v; want 1 base snapshot and the version offset 7", all, err)
	}
	if _, size, err := a.ReadBaseSnapshot(base.BaseSnapshot, 0, make([]byte, 10)); err != nil || size != base.Bytes {
		t.Errorf("ReadBaseSnapshot() = size %d, %v; want %d, nil", size, err, base.Bytes)
	}
	// Holder identifies the node that has the file, so this names another node's snapshot.
	base.Holder++
	if _, _, err := a.ReadBaseSnapshot(base.BaseSnapshot, 0, make([]byte, 10)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("ReadBaseSnapshot of another node's file = %v, want os.ErrNotExist", err)
	}
}

func TestLog_WithoutARecorderServesOnlyTheLastMinuteOfWatches(t *testing.T) {
	l := openLog(t, 0)
	// Without a recorder, this must not panic.
	l.RecordFlush("flushall", "user", "client")
	if _, err := l.Inventory(); err == nil || l.Stats() != nil {
		t.Errorf("Inventory() error = %v, Stats() = %+v; want an error and nil", err, l.Stats())
	}
	if now := l.Partitions.Now(); l.TooOld(now) || !l.TooOld(now-61_000) {
		t.Error("TooOld must be false for the current time and true for 61 seconds ago")
	}
}

package snapshots

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/partitiontest"
)

// This file holds the fixtures for the package's tests. They build a minimal single node without
// Raft or a network: two partitions, a write-ahead log, and the Store that manages their snapshot
// files. A typical test calls startedStore, makes writes with put, takes a snapshot, and inspects
// the result with indexesOnDisk.

// put writes a key to partition 0, regardless of the key's slot.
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

// newStore returns a Store for two empty partitions, together with its options and its log. All
// files are on an in-memory file system. The Store keeps two snapshots per partition, and the log's
// segments are only 32 KiB, so that a few writes give truncation something to delete.
func newStore(t *testing.T) (*Store, StoreOptions, *wal.Log) {
	o := StoreOptions{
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
	return NewStore(o), o, log
}

// startedStore returns a new Store that is ready to write snapshots, as after a recovery that found
// an empty log. It has no change log.
func startedStore(t *testing.T) *Store {
	s, _, log := newStore(t)
	s.Begin(log, nil, 0)
	return s
}

// indexesOnDisk returns the log indexes of partition 0's snapshot files, newest first.
func indexesOnDisk(t *testing.T, s *Store) (indexes []uint64) {
	// Partition 0 is Raft group 1.
	infos, err := snapshot.ListGroup(s.FS, s.path, 1)
	check(t, err)
	for _, info := range infos {
		indexes = append(indexes, info.Index)
	}
	return indexes
}

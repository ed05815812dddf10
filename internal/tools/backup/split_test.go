package backup_test

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// split splits a partition and waits until the client knows the new one.
func split(t *testing.T, db *client.Client, partition string) {
	t.Helper()
	before, err := db.Topology(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for { // until no replica moves
		_, err := db.Admin(ctx, []byte(`{"op":"split","partition":`+partition+`}`))
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
	for now := range db.WatchTopology(ctx) {
		if len(now.Partitions) > len(before.Partitions) {
			return
		}
	}
	t.Fatal("no new partition within a minute")
}

func TestBackup_AfterOrDuringASplitLacksNothing(t *testing.T) {
	t.Parallel()
	nodes := vegadbtest.StartCluster(t, 3)
	db, err := client.Open(t.Context(), client.Options{Addresses: nodes.Addrs(), Timeout: 30 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	want := fill(t, db, 500)
	split(t, db, "0")
	fs := vfs.NewMem()
	if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/after"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	equal(t, contents(t, open(t, fs, "/after")), want)

	// The split comes after the moment, so the old partition's file has all its keys.
	splitting := func(partition string) hooked {
		var once sync.Once
		return hooked{db, func(_ int, body *wire.BackupBody, _ *wire.Response) (bool, error) {
			if body.Offset > 0 {
				once.Do(func() { split(t, db, partition) })
			}
			return false, nil
		}}
	}
	if _, err := backup.Take(t.Context(), splitting("1"), backup.Local(fs, "/during"), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	equal(t, contents(t, open(t, fs, "/during")), want)

	// With older nodes, a file may be of a time after the split.
	if _, err := backup.Take(t.Context(), olderNodes{splitting("2")}, backup.Local(fs, "/old"), backup.Options{}); !errors.Is(err, backup.ErrSplit) {
		t.Errorf("a backup without the new partition: %v", err)
	}
	if _, err := backup.Stream(t.Context(), olderNodes{splitting("3")}, io.Discard, backup.Options{}); !errors.Is(err, backup.ErrSplit) {
		t.Errorf("an archive without the new partition: %v", err)
	}
}

//go:build integration || long

package tools

import (
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// A backup downloads a snapshot of each partition (a shard of the key space) in pieces. withHook
// wraps a client so that a function runs before each request for a piece; body.Offset is the
// piece's position in the snapshot.
//
// fill(t, db, n) stores n keys and returns them, and split(t, db, p) splits partition p. open opens
// and verifies a backup, contents returns its keys and values, and checkEntries compares them with
// the expected ones. bubble.Test runs a test on a simulated clock and network, so sleeps and
// timeouts take no real time.

// A split moves half of a partition's keys to a new partition. The test takes one backup after a
// split and another while a split happens. Both must contain every key.
func TestBackup_IsCompleteAfterOrDuringASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := vegadbtest.StartCluster(t, 3)
		db := inprocess.Open(t, client.Options{Addresses: nodes.Addrs(), Timeout: 30 * time.Second})
		want := fill(t, db, 500)
		split(t, db, 0)
		fs := vfs.NewMem()
		if _, err := backup.Take(t.Context(), db, backup.Local(fs, "/after"), backup.Options{}); err != nil {
			t.Fatal(err)
		}
		checkEntries(t, contents(t, open(t, fs, "/after")), want)

		// splitting returns a client that splits the partition once the backup has begun to read.
		// The split happens after the backup's point in time, so the parent partition's file still
		// contains all of its keys.
		splitting := func(partition int) backup.Cluster {
			var splitting longlock.Mutex // makes the other partitions' readers wait for the split
			var once sync.Once
			return withHook(db, func(_ int, body *wire.BackupBody, _ *wire.Response) (bool, error) {
				if body.Offset > 0 {
					splitting.Lock()
					defer splitting.Unlock()
					once.Do(func() { split(t, db, partition) })
				}
				return false, nil
			})
		}
		if _, err := backup.Take(t.Context(), splitting(1), backup.Local(fs, "/during"), backup.Options{}); err != nil {
			t.Fatal(err)
		}
		checkEntries(t, contents(t, open(t, fs, "/during")), want)

	})
}

//go:build integration || long

package tools

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests check that a backup is consistent across partitions, the shards of the key space,
// although each partition is saved in its own file. serve(t, n) starts a node with n partitions and
// returns a client. contents(t, open(...)) verifies a backup and returns its keys and values. The
// manifest's Moment is the point in time that the backup captured.
//
// bubble.Test runs a test on a simulated clock and network, so sleeps and timeouts take no real
// time.

// execute runs a command and reports an error reply as a test failure. It may be called from any
// goroutine.
func execute(t *testing.T, db *client.Client, args ...string) {
	t.Helper()
	var raw [][]byte
	for _, arg := range args {
		raw = append(raw, []byte(arg))
	}
	if reply, err := db.DoRaw(t.Context(), raw, false, 2); err != nil || reply[0] == '-' {
		t.Errorf("%v = %q, %v; want no error", args, reply, err)
	}
}

// checkPointInTime checks that a backup captures all partitions at a single point in time. It takes
// backups while a client sets twelve keys to 1 in order, then to 2, and so on. In any consistent
// state, the values are therefore equal except for at most one downward step, as in 3 3 3 2 2.
func checkPointInTime(t *testing.T, db *client.Client) {
	const keys = 12
	round := func(n int) {
		for k := range keys {
			// Pad with zeros, so that the values can be compared as strings below.
			execute(t, db, "SET", fmt.Sprint("key", k), fmt.Sprintf("%09d", n))
		}
	}
	round(0)
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for n := 1; ctx.Err() == nil; n++ {
			round(n)
		}
	})
	for range 5 {
		fs := vfs.NewMem()
		m, err := backup.Take(t.Context(), db, backup.Local(fs, "/b"), backup.Options{})
		if err != nil || m.Moment.IsZero() || m.Token != 0 {
			t.Fatalf("Take = %+v, %v; want a moment and no token", m, err)
		}
		got := contents(t, open(t, fs, "/b"))
		steps := 0
		for k := 1; k < keys; k++ {
			before := got[fmt.Sprint("key", k-1)]
			value := got[fmt.Sprint("key", k)]
			if value != before {
				steps++
			}
			if value > before || steps > 1 || value == "" {
				t.Fatalf("the backup is not a consistent point in time: %v", got)
			}
		}
	}
}

func TestBackup_OfASingleNodeIsAPointInTime(t *testing.T) {
	checkPointInTime(t, serve(t, 6))
	checkPointInTime(t, serve(t, 6, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, t.TempDir() }))
}

func TestBackup_OfAClusterIsAPointInTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := vegadbtest.StartCluster(t, 3)
		db := inprocess.Open(t, client.Options{Addresses: nodes.Addrs(), Timeout: 30 * time.Second})
		checkPointInTime(t, db)
	})
}

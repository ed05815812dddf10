//go:build unix && long

package faults

import (
	"cmp"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/background"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
)

// This file tests the archive, a continuous backup that a cluster writes to outside storage. A
// state restored from it must be a prefix of the history: it contains all writes up to some point
// and none after it.
//
// The nodes are real server processes. The workload, from package background, runs transactions and
// records them as that history. load.Await(n) waits for n more successful requests.
// load.Check(state, since, until) requires a prefix that includes everything acknowledged before
// since and nothing sent after until. The flag -lasting sets how long faults are injected, and
// -seed replays a run.

// awaitArchive waits until the archive contains every write made before the call, and returns the
// time of the call.
func awaitArchive(t *testing.T, c *clustertest.Cluster) time.Time {
	t.Helper()
	since := time.Now()
	err := clustertest.Poll(waitCtx(t), func() error {
		// The archive covers the call once its lag is shorter than the time since the call.
		waited := time.Since(since) - background.ClockError
		s, err := c.Status(t.Context())
		if a := s.Archive; err == nil && (a == nil || !a.Complete || a.LagMs > waited.Milliseconds()) {
			err = fmt.Errorf("the archive has not caught up: %+v", a)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return since
}

// checkArchive runs traffic against a cluster with archiving enabled, kills nodes and splits
// partitions, and finally destroys every node while the traffic is still running. It then checks
// that the archive alone restores a consistent state, both at its end and at 100 points in time.
func checkArchive(t *testing.T, o clustertest.Options) {
	seed := cmp.Or(*seedFlag, suite.Seed(t))
	t.Logf("go test -tags long ./test/faults -run '^%s$' -seed %d -lasting %s", t.Name(), seed, *lasting)
	archiveDir := filepath.Join(t.TempDir(), "archive")
	c := clustertest.Start(t, o)
	request := wire.AdminRequest{Op: wire.AdminSettings, Key: "archive", Value: archiveDir}
	err := clustertest.Poll(waitCtx(t), func() error {
		return c.Command(t.Context(), request, new(wire.AdminSettingsReply))
	})
	if err != nil {
		t.Fatal(err)
	}
	awaitArchive(t, c)
	// Limit the number of writes, because each restore point is checked against the whole history.
	pause := max(5*time.Millisecond, *lasting/5000)
	load := background.Start(t, c.Client(t), background.Options{Seed: seed, RESP: c.Addrs(), Pause: pause})
	load.Await(50)
	killAndSplit(t, c, seed)
	load.Await(50)
	archived := awaitArchive(t, c)
	// Let more writes complete, and then destroy the nodes. These last writes may be lost.
	load.Await(100)
	for _, n := range c.Nodes() {
		n.Retire()
	}
	load.Halt()

	r, err := archive.Open(t.Context(), backup.Local(vfs.OS(), archiveDir), "")
	if err != nil {
		t.Fatal(err)
	}
	state, err := checker.Restored(t.Context(), undo.FromArchive(r), undo.Latest())
	if err == nil {
		err = load.Check(state, load.AppliedBy(archived), time.Now())
	}
	if err != nil {
		t.Fatal("restoring the latest state from the archive:", err)
	}
	if problems, err := r.Verify(t.Context(), nil); err != nil || len(problems) > 0 {
		t.Fatalf("Verify = %v, %v; want no problems", problems, err)
	}
	// Check only points in time that the archive is known to cover.
	load.Ended = archived
	load.CheckPoints(undo.FromArchive(r), 100)
}

func TestArchive_RestoresPrefixesOfADestroyedCluster(t *testing.T) {
	t.Parallel()
	checkArchive(t, clustertest.Options{Nodes: 3, Partitions: 3})
}

func TestArchive_RestoresPrefixesOfADestroyedSingleNode(t *testing.T) {
	t.Parallel()
	checkArchive(t, clustertest.Options{Partitions: 4})
}

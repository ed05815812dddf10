//go:build unix && long

package faults

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// One node's files are corrupted while it is down: first its newest snapshot of a partition, then
// the middle of its log. The node must either recover the same data as the others or exit with an
// error that names the file. The other nodes must keep serving throughout.
//
// readFiles copies a data directory into memory, with replaces one file in that copy, and write
// puts it back on disk. mustPut retries a write until the cluster accepts it, and awaitValues waits
// until the node's own replicas hold the given values.
func TestSnapshot_ClusterSurvivesACorruptNode(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	n := c.Node(3)
	// Write values of about 500 bytes and take two rounds of snapshots, so that each partition (a
	// shard of the keys) has an older snapshot to fall back on.
	values := snapshotRounds(t, c, 2, 500)
	n.Kill()
	original := readFiles(t, n.DataDir)
	name := original.newest()[0]
	original.with(name, corrupted(original[name])).write(t, n.DataDir)
	c.Event("corrupted %s on %s", name, n)
	mustPut(t, cl, "k", "beside a damaged snapshot")
	if err := n.Start(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	awaitValues(t, n, values)
	awaitValue(t, n, "k", "beside a damaged snapshot")

	n.Kill()
	original = readFiles(t, n.DataDir)
	logs := original.glob("log/*.wal")
	name = logs[len(logs)-1]
	// Flip a bit halfway between the segment's 4 KiB header and its zero padding.
	end := len(strings.TrimRight(original[name], "\x00"))
	original.with(name, flipBit(original[name], 4096+(end-4096)/2, 3)).write(t, n.DataDir)
	c.Event("corrupted %s on %s", name, n)
	if err := n.Launch(); err != nil {
		t.Fatal(err)
	}
	mustPut(t, cl, "k", "beside a damaged log")
	exited := false
	err := clustertest.Poll(waitCtx(t), func() error {
		if exited = !n.Running(); exited {
			return nil
		}
		r, err := n.Get(waitCtx(t), "k", wire.Local)
		if err == nil && (r.Status != wire.OK || string(r.Body) != "beside a damaged log") {
			err = fmt.Errorf("local read = %s %q, want the latest write", r.Status, r.Body)
		}
		return err
	})
	switch {
	case err != nil:
		t.Fatal(err)
	case exited:
		if code, err := n.ExpectExit(waitCtx(t)); err != nil || code != 1 ||
			!strings.Contains(n.Log(1), filepath.Join(n.DataDir, name)) {
			t.Errorf("exit code %d, want 1 and an error that names the corrupt segment; log: %s", code, n.Log(1))
		}
	default:
		awaitValues(t, n, values)
	}
	mustPut(t, cl, "k", "after")
}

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
func TestSnapshot_ClusterSurvivesACorruptNode(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, three)
	cl := c.Client(t)
	n := c.Node(3)
	all := snapshotRounds(t, c, 2, 500)
	n.Kill()
	whole := readFiles(t, n.DataDir)
	name := whole.newest()[0]
	whole.with(name, corrupted(whole[name])).write(t, n.DataDir)
	c.Event("corrupted %s on %s", name, n)
	mustPut(t, cl, "k", "beside a damaged snapshot")
	if err := n.Start(within(t)); err != nil {
		t.Fatal(err)
	}
	awaitValues(t, n, all)
	awaitValue(t, n, "k", "beside a damaged snapshot")

	n.Kill()
	whole = readFiles(t, n.DataDir)
	logs := whole.named("log/*.wal")
	name = logs[len(logs)-1]
	// Flip a bit halfway between the segment's 4 KiB header and its zero padding.
	end := len(strings.TrimRight(whole[name], "\x00"))
	whole.with(name, flipBit(whole[name], 4096+(end-4096)/2, 3)).write(t, n.DataDir)
	c.Event("corrupted %s on %s", name, n)
	if err := n.Launch(); err != nil {
		t.Fatal(err)
	}
	mustPut(t, cl, "k", "beside a damaged log")
	exited := false
	err := clustertest.Poll(within(t), func() error {
		if exited = !n.Running(); exited {
			return nil
		}
		r, err := n.Get(within(t), "k", wire.Local)
		if err == nil && (r.Status != wire.OK || string(r.Body) != "beside a damaged log") {
			err = fmt.Errorf("local read = %s %q, want the latest write", r.Status, r.Body)
		}
		return err
	})
	switch {
	case err != nil:
		t.Fatal(err)
	case exited:
		if code, err := n.ExpectExit(within(t)); err != nil || code != 1 ||
			!strings.Contains(n.Log(1), filepath.Join(n.DataDir, name)) {
			t.Errorf("exit code %d, want 1 and an error that names the corrupt segment; log: %s", code, n.Log(1))
		}
	default:
		awaitValues(t, n, all)
	}
	mustPut(t, cl, "k", "after")
}

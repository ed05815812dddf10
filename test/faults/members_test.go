//go:build unix && (integration || long)

package faults

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A node whose log has been deleted no longer has the entries that it acknowledged. It must exit
// rather than rejoin under its old ID, and the other two nodes must continue to accept writes. Raft
// counted those acknowledgments toward a majority, so if the node voted again, it could help elect
// a leader that is missing committed writes.
func TestMembers_NodeThatLostItsLogFailsToStart(t *testing.T) {
	t.Parallel()
	// Start three server processes. mustPut retries a write until it succeeds.
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	mustPut(t, cl, "k", "before")
	n := c.Node(3)
	n.Kill()
	if err := os.RemoveAll(filepath.Join(n.DataDir, "log")); err != nil {
		t.Fatal(err)
	}
	// Start the process without waiting for it to become ready. It must exit on its own, and its
	// last line of output is logged.
	if err := n.Launch(); err != nil {
		t.Fatal(err)
	}
	if _, err := n.ExpectExit(waitCtx(t)); err != nil {
		t.Error(err)
	}
	t.Log(n.Log(1))
	mustPut(t, cl, "k", "after")
}

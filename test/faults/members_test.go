//go:build unix && (integration || long)

package faults

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A node whose log has been deleted no longer has the entries that it acknowledged. It must exit
// rather than rejoin under its old ID, and the other two nodes must continue to accept writes.
func TestMembers_NodeThatLostItsLogFailsToStart(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	mustPut(t, cl, "k", "before")
	n := c.Node(3)
	n.Kill()
	if err := os.RemoveAll(filepath.Join(n.DataDir, "log")); err != nil {
		t.Fatal(err)
	}
	if err := n.Launch(); err != nil {
		t.Fatal(err)
	}
	if _, err := n.ExpectExit(waitCtx(t)); err != nil {
		t.Error(err)
	}
	t.Log(n.Log(1))
	mustPut(t, cl, "k", "after")
}

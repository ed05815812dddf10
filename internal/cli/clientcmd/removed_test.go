//go:build integration || long

package clientcmd

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests what clients see when they connect to a node that has left its cluster. The
// cluster has four nodes, so that three remain after the removal.
//
// Helpers from other files: run executes vega-client in process, and want checks its exit code,
// standard output and standard error. An expected text that starts with "~" matches any output that
// contains the rest of it. exitBusy means that the request was rejected and is safe to retry.
// bubble.Test runs a test with a fake clock and a simulated network.

// A node that has been removed from its cluster must reject requests with an error that explains
// why, even after a restart. A client that has other addresses must skip it.
func TestRemovedNode_ReportsItsRemovalBeforeAndAfterARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 4, func(c *vegadb.Config) { c.Partitions = 1 })
		member := cluster.Addrs()[0]
		removed := cluster.Nodes()[3]
		var w testEnv
		if r := w.run(t, "--addr", member, "cluster", "remove", removed.Addr(), "--wait"); r.code != exitOK {
			t.Fatalf("cluster remove --wait returned %+v, want exit code 0", r)
		}
		wantRejection := func() {
			t.Helper()
			suite.Eventually(t, "the node learns of its removal", func() bool {
				return strings.Contains(removed.State().Reason, "removed")
			})
			w.run(t, "--addr", removed.Addr(), "get", "k").want(t, exitBusy, "", "~CLUSTERDOWN this node was removed")
		}
		wantRejection()

		// Restart the removed node. It must still reject both data commands and administrative
		// commands.
		err := cluster.Stop(t.Context(), 3)
		if err == nil {
			removed, err = cluster.Restart(3)
		}
		if err != nil {
			t.Fatal(err)
		}
		wantRejection()
		w.run(t, "--addr", removed.Addr(), "cluster", "pause").want(t, exitBusy, "", "~connect to another node")
		// Given a second address, a Redis command skips the removed node and succeeds.
		w.run(t, "--addr", removed.Addr()+","+member, "set", "k", "v").want(t, exitOK, "OK\n", "")
		// Built-in commands use the Go client, which must skip the removed node too.
		w.run(t, "--addr", removed.Addr()+","+member, "scan").want(t, exitOK, "~k", "")
		w.run(t, "--addr", removed.Addr()+","+member, "cluster", "resume").want(t, exitOK, "~", "")
	})
}

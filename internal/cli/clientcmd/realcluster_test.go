//go:build integration || long

package clientcmd

import (
	"context"
	"encoding/json"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests run vega-client against real nodes rather than a fake server.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. loadTestData writes 1,002 lasting keys, and the key "dying", which expires after
// 300 ms. checkServesAllData checks that one connection can reach keys in every partition. run
// executes vega-client in process, and want checks its exit code, standard output and standard
// error. An expected text that starts with "~" matches any output that contains the rest of it.
// bubble.Test runs a test with a fake clock and a simulated network.

// serveCluster starts an in-process cluster of n nodes and returns a testEnv that sends its
// commands to them.
func serveCluster(t testing.TB, n int) (*vegadb.DevCluster, testEnv) {
	t.Helper()
	c := vegadbtest.StartCluster(t, n, func(c *vegadb.Config) { c.Partitions, c.Fsync, c.AdminAddr = 6, "always", "127.0.0.1:0" })
	return c, testEnv{env: map[string]string{"VEGA_ADDR": strings.Join(c.Addrs(), ",")}}
}

// TestCommands_WorkOnARealCluster takes a cluster through its life cycle as an operator would:
// backup, node failure, restore, growing, shrinking and changing settings.
func TestCommands_WorkOnARealCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, w := serveCluster(t, 3)
		dir := filepath.Join(t.TempDir(), "backup")
		w.run(t, "cluster", "status", "--wait", "--within", "1m").want(t, exitOK, "~is healthy", "")
		checkServesAllData(t, w)
		loadTestData(t, w)
		// Wait for the short-lived key to expire (TTL -2), so that the entry counts below are
		// exact.
		for deadline := time.Now().Add(time.Minute); w.run(t, "ttl", "dying").out != "-2\n"; {
			if time.Now().After(deadline) {
				t.Fatal(`timed out waiting for the key "dying" to expire`)
			}
		}

		// Back up the healthy cluster, and again while one node is down.
		w.run(t, "backup", dir).want(t, exitOK, "~6 partitions with 1,00", "")
		stopCtx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := c.Stop(stopCtx, 2); err != nil {
			t.Fatal(err)
		}
		w.run(t, "set", "later", "entry").want(t, exitOK, "~\n", "")
		w.run(t, "backup", dir+"2").want(t, exitOK, "~6 partitions with 1,00", "")
		w.run(t, "backup", "verify", dir+"2").want(t, exitOK, "~is complete and correct: 6 partitions", "")
		w.run(t, "cluster", "status", "--check").want(t, exitNotYet, "~node node3 is down", "")
		if _, err := c.Restart(2); err != nil {
			t.Fatal(err)
		}
		w.run(t, "cluster", "status", "--wait", "--within", "2m").want(t, exitOK, "~is healthy", "")

		// Restore into a single node, and into the cluster itself.
		to := serve(t, withPartitions(3))
		to.run(t, "restore", dir+"2", "--into-other-cluster").want(t, exitOK, "", "~restored 1,003 entries (")
		to.run(t, "get", "later").want(t, exitOK, "entry\n", "")
		to.run(t, "get", "key-299").want(t, exitOK, strings.Repeat("v", 299)+"\n", "")
		w.run(t, "set", "later", "changed").want(t, exitOK, "~\n", "")
		w.run(t, "del", "key-299").want(t, exitOK, "1\n", "")
		w.run(t, "restore", dir+"2").want(t, exitCondition, "", "~the cluster is not empty")
		w.run(t, "restore", dir+"2", "--overwrite").want(t, exitOK, "", "~restored 1,003 entries (")
		w.run(t, "get", "later").want(t, exitOK, "entry\n", "")
		w.run(t, "get", "key-299").want(t, exitOK, strings.Repeat("v", 299)+"\n", "")
		w.run(t, "dbsize").want(t, exitOK, "1003\n", "")

		// Add a node, transfer a leadership to it, and remove it again.
		added, err := c.Add()
		if err != nil {
			t.Fatal(err)
		}
		w.run(t, "cluster", "rebalance", "--wait").want(t, exitOK, "~the cluster is balanced", "")
		w.run(t, "cluster", "status", "--wait", "--within", "2m").want(t, exitOK, "~4 nodes", "")
		r := w.run(t, "--json", "cluster", "partitions", "--node", "node4")
		var p wire.PartitionStatus
		if err := json.NewDecoder(strings.NewReader(r.out)).Decode(&p); err != nil || len(p.Replicas) != 3 {
			t.Fatalf("decoding a partition returned %v and %+v (stderr %q), want 3 replicas", err, p, r.err)
		}
		w.run(t, "cluster", "transfer", strconv.Itoa(p.Number), "node4").want(t, exitOK, "~partition ", "")
		w.run(t, "cluster", "remove", added.Addr(), "--wait", "--within", "2m").want(t, exitOK, "~is no longer a member", "")
		w.run(t, "cluster", "status", "--wait", "--within", "2m").want(t, exitOK, "~3 nodes", "")
		w.run(t, "dbsize").want(t, exitOK, "1003\n", "")

		// Finally, run the remaining administrative commands.
		w.run(t, "cluster", "settings", "replicas", "2").want(t, exitOK, "2\n", "")
		w.run(t, "cluster", "settings", "replicas").want(t, exitOK, "2\n", "")
		w.run(t, "cluster", "settings", "nonsense", "2").want(t, exitError, "", "~there is no cluster setting")
		w.run(t, "cluster", "pause").want(t, exitOK, "placement is paused\n", "")
		w.run(t, "cluster", "resume").want(t, exitOK, "placement has resumed\n", "")
		w.run(t, "cluster", "users").want(t, exitOK, "~default  nopass  ~* &* +@all", "")
	})
}

func TestStatus_OfAStandaloneServerMentionsNoReplication(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := serve(t, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, t.TempDir() }).run(t, "cluster", "status")
		r.want(t, exitOK, "~1 node, ", "")
		if strings.Contains(r.out, "meta group") || strings.Contains(r.out, "replica") {
			t.Errorf("cluster status printed %q, want neither a meta group nor replicas", r.out)
		}
	})
}

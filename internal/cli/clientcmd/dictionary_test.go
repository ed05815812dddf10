//go:build integration || long

package clientcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// The dictionary command samples stored values and trains a compression dictionary on them. Servers
// use the dictionary to compress small values that resemble each other, such as JSON documents with
// the same fields.
//
// Helpers from other files: serveCluster(t, 3) starts the nodes node1 to node3 with six partitions,
// and returns the cluster and a client environment that is connected to it. run executes
// vega-client in process, and want checks its exit code, standard output and standard error. An
// expected text that starts with "~" matches any output that contains the rest of it. exitCondition
// means that a precondition failed, and exitCheck that data is corrupt. bubble.Test runs a test
// with a fake clock and a simulated network.

// The test trains a dictionary from each kind of source: a cluster, a router, a backup and a
// snapshot file. It then starts a cluster with that dictionary, and checks the status after one
// node has lost first the dictionary file and then its own copy.
func TestDictionary_IsTrainedOnAClusterOrItsBackup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		file := filepath.Join(dir, "values.dict")
		source, w := serveCluster(t, 3)
		w.run(t, "dictionary").want(t, exitOK, "~There is no data", "")
		w.run(t, "set", "counter", "1").want(t, exitOK, "OK\n", "")
		w.run(t, "dictionary", file).want(t, exitCondition, "~too few values", "~was not written")

		// Write enough similar values to train on. Without a file argument, the command only prints
		// a report.
		mset := []string{"mset"}
		for i := range 500 {
			mset = append(mset, fmt.Sprint("order:", i), fmt.Sprintf(`{"id":%d,"status":"paid","currency":"EUR",`+
				`"requires_shipping":true,"discount":null,"note":"leave it at the door"}`, i))
		}
		w.run(t, mset...).want(t, exitOK, "OK\n", "")
		router := inprocess.StartRouter(t, source.Addrs())
		w.run(t, "--addr", router.Addr(), "dictionary").want(t, exitOK, "~order:", "")
		w.run(t, "dictionary", file).want(t, exitOK, "~Wrote dictionary", "")
		if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("Stat(%s) = %v, %v, want mode 0600", file, info, err)
		}
		w.run(t, "dictionary", file).want(t, exitCondition, "", "~--force")

		backup := filepath.Join(dir, "backup")
		w.run(t, "backup", backup)
		// Train without a server. The backup has 501 keys: the 500 orders and the counter.
		offline := testEnv{flags: []string{"--json", "dictionary", "--from"}}
		offline.run(t, backup, file, "--force").want(t, exitOK, `~{"keys":501,`, "")
		snap := filepath.Join(backup, "partition-00000.snap")
		offline.run(t, snap).want(t, exitOK, `~"prefix":"order:"`, "")
		if err := os.Truncate(snap, 300); err != nil {
			t.Fatal(err)
		}
		offline.run(t, backup).want(t, exitCheck, "", "~partition-00000.snap")

		c := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Dictionary = file })
		w.env["VEGA_ADDR"] = strings.Join(c.Addrs(), ",")
		restartWithout := func(path string) (status string) {
			err := errors.Join(os.Remove(path), c.Stop(t.Context(), 2))
			_, restartErr := c.Restart(2)
			if err := errors.Join(err, restartErr, c.WaitSettled(t.Context())); err != nil {
				t.Fatal(err)
			}
			return w.run(t, "cluster", "status").out
		}
		// Without the configured file, the node falls back to the copy in its data directory.
		// Without that copy too, it runs with no dictionary.
		if out := restartWithout(file); !strings.Contains(out, "uses the copy") || strings.Contains(out, "different") {
			t.Errorf("cluster status = %s, want a fallback and equal settings", out)
		}
		out := restartWithout(filepath.Join(c.Nodes()[2].Settings().DataDir, "DICTIONARY"))
		if !strings.Contains(out, "on 2 nodes, using no dictionary on 1 node") {
			t.Errorf("cluster status = %s, want different dictionaries", out)
		}
	})
}

//go:build integration || long

package clientcmd

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
)

// These tests cover "cluster verify", which hashes every replica of each partition and compares the
// hashes.
//
// Helpers from other files: serveCluster(t, 3) starts the nodes node1 to node3 with six partitions,
// and returns the cluster and a client environment that is connected to it. loadTestData writes
// about 1,000 keys. newFakeAdminServer instead starts a fake that reports eight partitions on the
// nodes db1 to db3, whose IDs are nodeA to nodeC. run executes vega-client in process, and want
// checks its exit code, standard output and standard error. An expected text that starts with "~"
// matches any output that contains the rest of it. bubble.Test runs a test with a fake clock and a
// simulated network.

// Verification succeeds on a healthy cluster, through a router, and after a replica has been
// replaced. Once a node is down, it must report an incomplete result instead of success.
func TestClusterVerify_SucceedsOnlyIfAllReplicasWereCompared(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, w := serveCluster(t, 3)
		loadTestData(t, w)
		w.run(t, "cluster", "verify").want(t, exitOK, "all replicas are equal in 6 partitions\n", "")
		if r := w.run(t, "--json", "cluster", "verify"); strings.Count(r.out, `"result":"equal"`) != 6 {
			t.Errorf("cluster verify --json printed %q, want six equal partitions", r.out)
		}

		router := inprocess.StartRouter(t, c.Addrs())
		w.run(t, "--addr", router.Addr(), "cluster", "verify").want(t, exitOK, "~all replicas are equal", "")

		// Replacing a healthy replica requires --force and a valid partition number.
		w.run(t, "cluster", "replace", "2", "node2").want(t, exitError, "", "~use --force")
		w.run(t, "cluster", "replace", "6", "node2").want(t, exitUsage, "", "~partitions 0 to 5")
		w.run(t, "cluster", "replace", "2", "node2", "--force", "--wait").
			want(t, exitOK, "the replica of partition 2 on node2 was replaced\n", "")
		w.run(t, "cluster", "verify").want(t, exitOK, "~all replicas are equal", "")

		// Stop node3, which has a replica of every partition.
		if err := c.Stop(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		w.run(t, "cluster", "verify").want(t, exitUndecided,
			"~partition 5 was not checked on node3: its node does not respond",
			"~not all replicas were checked in 6 of 6")
		w.run(t, "cluster", "status").want(t, exitOK, "~could not compare all replicas of partitions 0–5", "")

		// A standalone node has no replicas to compare.
		serve(t).run(t, "cluster", "verify").want(t, exitError, "", "~node")
	})
}

// The fake server reports two kinds of divergence: in partition 3, one replica differs from the
// majority, and in partition 4 there is no majority. "cluster verify" must exit with exitCheck
// (incorrect data), and "cluster status --check" with exitNotYet (the cluster is not healthy).
func TestClusterVerify_DifferenceFailsTheCommandAndTheStatus(t *testing.T) {
	f, w := newFakeAdminServer(t)
	f.mu.Lock()
	f.status.Partitions[3].Verification = wire.Verification{TimeMs: 1, Differing: []string{nodeB}}
	f.status.Partitions[4].Verification = wire.Verification{
		TimeMs: 1, Differing: []string{nodeA, nodeC}, NoMajority: true,
	}
	f.mu.Unlock()
	const minority = "~partition 3 has different data on db2 than on the majority of its replicas: " +
		"run vega-client cluster replace 3 db2"
	w.run(t, "cluster", "verify").want(t, exitCheck, minority, "~replicas differ in 2 of 8 partitions")
	w.run(t, "--json", "cluster", "verify").want(t, exitCheck, `~{"partition":3,"result":"different"`, "~CHECK_FAILED")
	w.run(t, "cluster", "status", "--check").want(t, exitNotYet, minority, "")
	w.run(t, "cluster", "status", "--check").want(t, exitNotYet,
		"~partition 4 differ, and no majority agrees (db1, db3)", "")
	w.run(t, "cluster", "partitions", "--problems").want(t, exitOK, "~replicas differ", "")
}

//go:build unix && long

package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file tests a replica that has fallen so far behind that the leader no longer has the log
// entries it needs. It must catch up by installing snapshots.
//
// The nodes are real server processes. fill(ctx, t, client, n, size) writes n keys of about size
// bytes and returns the acknowledged values. snapshotAll makes every running node take snapshots,
// which lets it truncate its log. Launch starts a node without waiting until it is ready. A local
// read is served from the node's own replica, so it shows whether that node has caught up.

// awaitValues waits until local reads on n return all of the given values.
func awaitValues(t *testing.T, n *clustertest.Node, want map[string]string) {
	t.Helper()
	ctx := waitCtx(t)
	for key, value := range want {
		err := clustertest.Poll(ctx, func() error {
			r, err := n.Get(ctx, key, wire.Local)
			if err == nil && (r.Status != wire.OK || string(r.Body) != value) {
				err = fmt.Errorf("local read of %s on %s = %s, %.10q; want %.10q", key, n, r.Status, r.Body, value)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// startLagging starts a three-node cluster, kills the third node, and then writes and takes
// snapshots until the other nodes have truncated the log entries that it missed. It returns the
// cluster, the stopped node and the values written.
func startLagging(t *testing.T) (c *clustertest.Cluster, n *clustertest.Node, values map[string]string) {
	t.Helper()
	options := threeNodes
	options.Fsync = "everysec"
	options.Args = []string{"--log-level", "debug"} // logs snapshot installations
	c = clustertest.Start(t, options)
	n = c.Node(3)
	n.Kill()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	cl := c.Client(t)
	mustPut(t, cl, "fill-0", "") // wait for a new leader
	values = make(map[string]string)
	for range 3 {
		for k, v := range fill(ctx, t, cl, 800, 4000) {
			values[k] = v
		}
		snapshotAll(t, c)
	}
	return c, n, values
}

func TestLaggingReplica_CatchesUpFromSnapshotsDespiteKills(t *testing.T) {
	t.Parallel()
	c, n, all := startLagging(t)
	rng := rand.New(rand.NewPCG(23, 1))
	// Kill the node at random times between its startup and the installation of the last snapshot.
	for range 4 {
		if err := n.Launch(); err != nil {
			t.Fatal(err)
		}
		sleep(t, time.Duration(rng.Int64N(int64(400*time.Millisecond))))
		n.Kill()
	}
	if err := n.Start(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	awaitValues(t, n, all)
	if !strings.Contains(n.Log(10_000), "installed a snapshot") {
		t.Error("the node caught up without a snapshot, so the test did not exercise snapshot installation")
	}
	if err := c.WaitSettled(waitCtx(t)); err != nil {
		t.Error(err)
	}
}

func TestLaggingReplica_CatchesUpWhileNewSnapshotsAreTaken(t *testing.T) {
	skipUnlessLongRun(t)
	t.Parallel()
	c, n, all := startLagging(t)
	if err := n.Launch(); err != nil {
		t.Fatal(err)
	}
	cl := c.Client(t)
	// Take newer snapshots while the node is still receiving the previous ones.
	for i := range 5 {
		for k, v := range fill(waitCtx(t), t, cl, 100, 4000+i) {
			all[k] = v
		}
		snapshotAll(t, c)
	}
	if err := n.WaitReady(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	awaitValues(t, n, all)
}

//go:build linux && long

package faults

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// This file tests nodes whose disk fills up or stalls, so that disk operations block. The tests
// that use scenario check the clients' recorded history for consistency.

func TestDisk_NodeStaysConsistentWithAFullOrStalledDisk(t *testing.T) {
	t.Parallel()
	scenario{
		options:  clustertest.Options{DiskBytes: diskBytes},
		workload: history.Workload{ValueSize: 16 << 10, Timeout: time.Second, Mix: history.Mix{Get: 2, Put: 6, CompareAndPut: 2}},
		faults: []clustertest.Fault{
			clustertest.FullDisk(clustertest.AnyNode, time.Second),
			clustertest.StalledDisk(clustertest.AnyNode, 500*time.Millisecond),
		},
		count: 3, interval: 200 * time.Millisecond,
	}.run(t)
}

// When the leader's disk stalls, the other nodes must take over and accept a write. The old leader
// is still reachable, and must not serve the overwritten value.
func TestStalledDisk_OnLeaderCausesNoOutageOrStaleReads(t *testing.T) {
	skipUnlessLongRun(t)
	t.Parallel()
	options := threeNodes
	options.DiskBytes = diskBytes
	c := clustertest.Start(t, options)
	cl := c.Client(t)
	leader := putAndFindLeader(t, c, cl, "k")
	c.Event("stalling the disk of %s", leader)
	if err := leader.FreezeDisk(waitLimit); err != nil {
		t.Fatal(err)
	}
	took := mustPut(t, cl, "k", "after")
	t.Logf("a write took %s", took.Round(time.Millisecond))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		for _, level := range []wire.Consistency{wire.Linearizable, wire.Lease} {
			if r, err := leader.Get(ctx, "k", level); err == nil && r.Status == wire.OK && string(r.Body) != "after" {
				t.Fatalf(`stale read at consistency level %d: got %q, want "after"`, level, r.Body)
			}
		}
	}
	if err := leader.ThawDisk(); err != nil {
		t.Fatal(err)
	}
	awaitValue(t, leader, "k", "after")
}

func TestDisk_ClusterStaysConsistentWithFullOrStalledDisks(t *testing.T) {
	skipUnlessLongRun(t)
	t.Parallel()
	options := threeNodes
	// Leave space for the logs, which keep growing while snapshots cannot be written.
	options.DiskBytes = 4 * diskBytes
	scenario{
		options:  options,
		workload: history.Workload{ValueSize: 2 << 10, Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.FullDisk(clustertest.AnyLeader, time.Second),
			clustertest.StalledDisk(clustertest.AnyLeader, 2*time.Second),
		},
		count: 3,
	}.run(t)
}

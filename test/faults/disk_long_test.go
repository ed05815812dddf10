//go:build linux && long

package faults

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This file tests nodes whose disk fills up, or stalls so that writes and fsyncs block. DiskBytes
// gives each server process its own small disk.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
// It injects count faults, each of which names its victim and duration. AnyLeader is the Raft
// leader of a random shard of the keys. Mix gives the relative frequency of each operation, and
// allLevels mixes reads of all consistency levels.

func TestDisk_NodeStaysConsistentWithAFullOrStalledDisk(t *testing.T) {
	t.Parallel()
	scenario{
		options:  clustertest.Options{DiskBytes: diskBytes},
		workload: lincheck.Workload{ValueSize: 16 << 10, Timeout: time.Second, Mix: lincheck.Mix{Get: 2, Put: 6, CompareAndPut: 2}},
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
	// Set k to "before", and find the node that leads its shard.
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
		// Both levels promise the latest acknowledged write. A read may fail, but must not be
		// stale.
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
		workload: lincheck.Workload{ValueSize: 2 << 10, Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.FullDisk(clustertest.AnyLeader, time.Second),
			clustertest.StalledDisk(clustertest.AnyLeader, 2*time.Second),
		},
		count: 3,
	}.run(t)
}

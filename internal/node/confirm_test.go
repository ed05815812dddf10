//go:build integration || long

package node

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// This file tests partition.Set.Confirm, which confirms that a node's replicas have every write
// that was acknowledged before the call. If its last argument is true, it also syncs the log,
// regardless of the fsync policy. It returns one element for each confirmed partition among the
// given hash slots. On a leader, that element also counts the followers that have the writes.
//
// Each test builds a cluster with one partition and a simulated clock and network (bubble.Test).
// c.add starts a node with the given fsync policy, and awaitConverged(3) waits until all three
// nodes have a replica.

// Each node uses a different fsync policy. After Confirm, a power failure must not remove anything
// from any node's log.
func TestConfirm_SyncedWriteSurvivesPowerLossUnderEveryPolicy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, partitions: 1}
		for _, policy := range []wal.SyncPolicy{wal.Always, wal.EverySec, wal.Never} {
			c.add(policy)
		}
		c.awaitConverged(3)
		c.put("key", "precious")
		for i, n := range c.nodes {
			if confirmed := n.set.Confirm(t.Context(), ring.AllSlots, true); len(confirmed) != 1 {
				t.Fatalf("node %d: Confirm() = %+v, want one partition", i, confirmed)
			}
			// CrashClone(nil) keeps only synced data, so equal batch counts show that the whole log
			// was synced.
			report, err := wal.Check(c.disks[i].CrashClone(nil), "data/log")
			intact, _ := wal.Check(c.disks[i], "data/log")
			if err != nil || report.Batches != intact.Batches {
				t.Errorf("node %d: after a power failure, wal.Check() = %d log batches, %v; want %d, nil",
					i, report.Batches, err, intact.Batches)
			}
		}
	})
}

// While a follower's fsync hangs, that follower must not confirm the write, and the leader must not
// count it as a replica that has the write.
func TestConfirm_DoesNotCountAReplicaWithAHungDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, partitions: 1}
		for range 3 {
			c.add(wal.Always)
		}
		c.awaitConverged(3)
		// Choose a follower of partition 0. disk.set installs a hook that runs before each of its
		// file operations.
		follower, _, disk := c.follower(0)
		release := make(chan struct{})
		defer close(release)
		disk.set(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync {
				<-release
			}
			return nil
		})
		c.put("key", "value")
		start := time.Now()
		if confirmed := follower.set.Confirm(t.Context(), ring.AllSlots, true); len(confirmed) != 0 {
			t.Errorf("after %v, Confirm() on a follower with a hung disk = %+v, want no partitions",
				time.Since(start), confirmed)
		}
		// A follower's acknowledgment does not prove that it has synced, so followers count only if
		// sync is false.
		// want is the number of followers that the leader counts: only the healthy one, or none.
		for sync, want := range map[bool]uint8{false: 1, true: 0} {
			confirmed := c.leader(0).set.Confirm(t.Context(), ring.AllSlots, sync)
			if len(confirmed) != 1 || confirmed[0].Leader != 1 || confirmed[0].Replicas != want {
				t.Errorf("Confirm(sync=%v) on the leader = %+v, want 1 leader and %d replicas", sync, confirmed, want)
			}
		}
	})
}

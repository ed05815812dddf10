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

func TestConfirm_SyncedWriteSurvivesAPowerCutUnderEveryPolicy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, partitions: 1}
		for _, policy := range []wal.SyncPolicy{wal.Always, wal.EverySec, wal.Never} {
			c.add(policy)
		}
		c.settled(3)
		c.put("key", "precious")
		for i, n := range c.nodes {
			if confirmed := n.set.Confirm(t.Context(), ring.AllSlots, true); len(confirmed) != 1 {
				t.Fatalf("node %d confirms %+v, want its partition", i, confirmed)
			}
			report, err := wal.Check(c.disks[i].CrashClone(nil), "data/log")
			kept, _ := wal.Check(c.disks[i], "data/log")
			if err != nil || report.Batches != kept.Batches {
				t.Errorf("after a power cut, node %d has %d of %d batches, and the error %v",
					i, report.Batches, kept.Batches, err)
			}
		}
	})
}

// While a follower's fsync hangs, that follower must not confirm the write, and the leader must not
// count it as a replica that has the write.
func TestConfirm_ClaimsNothingThatANodeLacks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, partitions: 1}
		for range 3 {
			c.add(wal.Always)
		}
		c.settled(3)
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
			t.Errorf("after %v, a follower whose disk hangs confirms %+v", time.Since(start), confirmed)
		}
		// A follower's acknowledgment does not prove that it has synced, so followers count only if
		// sync is false.
		for sync, want := range map[bool]uint8{false: 1, true: 0} {
			confirmed := c.leader(0).set.Confirm(t.Context(), ring.AllSlots, sync)
			if len(confirmed) != 1 || confirmed[0].Leader != 1 || confirmed[0].Replicas != want {
				t.Errorf("with sync %v, the leader confirms %+v, want %d replicas", sync, confirmed, want)
			}
		}
	})
}

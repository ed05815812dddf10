//go:build integration || long

package node

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A split moves keys from a parent partition to a new child. This test crashes a follower at
// various stages of a split, and restarts it with a memory budget that is too small for a second
// copy of the moved keys. In the case names, a partition is saved once it has a snapshot. Keys with
// the hash tag {b} stay in the parent.
//
// The cluster has three in-process nodes, runs with simulated time (bubble), and starts with
// partition 0 alone, so the child is partition 1. The helpers are:
//
//   - reserveSplit(0) requests a split in the normal way, so that the nodes copy the keys in
//     advance. split(0, 1) instead submits the split's log entry directly. awaitSplit waits until
//     all nodes have finished.
//   - failSnapshotsOf(p) sets each node's file system hook to fail the snapshots of partition p.
//   - putMany(want, prefix, n, value) writes n keys and records them in want.
//   - powerOff(i) simulates a power failure on node i.
func TestSplit_StartupInAContainerNeverHoldsTheMovedKeysTwice(t *testing.T) {
	// A quarter of the keys must add up to more than replayDrainBytes.
	const keys = 6000
	value := strings.Repeat("x", 6<<10)
	// Each function splits partition 0 and crashes node i.
	crashes := map[string]func(c *testCluster, i int, want map[string]string){
		"the child is not saved": func(c *testCluster, i int, _ map[string]string) {
			c.failSnapshotsOf(1)
			c.awaitSplit(0, c.reserveSplit(0))
			c.powerOff(i)
		},
		"only the child is saved": func(c *testCluster, i int, want map[string]string) {
			c.failSnapshotsOf(0)
			c.awaitSplit(0, c.reserveSplit(0))
			parent := c.nodes[i].set.Partitions()[0]
			suite.Eventually(c.t, "the child is saved", func() bool { return !parent.Splits.LogNeeded() })
			c.putMany(want, "key-", 10, "new")
			c.powerOff(i)
		},
		"a late child is saved, but not in the log": func(c *testCluster, i int, _ map[string]string) {
			// A late child is one whose keys were not copied ahead of the split, so it writes a
			// snapshot before its replica starts. Cut the power at the first log operation after it
			// has started.
			n, disk := c.nodes[i], c.disks[i]
			crashed := make(chan *vfs.Mem, 1)
			cutPower := sync.OnceFunc(func() { crashed <- disk.CutPower(nil) })
			c.hooks[i].set(func(op vfs.Op) error {
				if strings.HasPrefix(op.Name, n.dir.LogDir()) && n.set.Partitions()[1].Mode() == partition.ModeRaft {
					cutPower()
				}
				return nil
			})
			c.split(0, 1)
			c.disks[i] = <-crashed
			c.powerOff(i)
		},
		"a late child has started, but has no entries": func(c *testCluster, i int, want map[string]string) {
			// This keeps the child from reaching a majority.
			c.failSnapshotsOf(1)
			c.hooks[i].clear()
			c.split(0, 1)
			child := c.nodes[i].set.Partitions()[1]
			suite.Eventually(c.t, "the child starts", func() bool { return child.Mode() == partition.ModeRaft })
			c.putMany(want, "{b}", 10, "new")
			c.powerOff(i)
			for _, hook := range c.hooks {
				hook.clear()
			}
		},
		"an empty child waits for its snapshot": func(c *testCluster, i int, want map[string]string) {
			c.startEmptyChild(c.nodes[i], 1)
			c.failSnapshotsOf(1)
			// Let the child's snapshots fail only on node i.
			c.hooks[(i+1)%3].clear()
			c.hooks[(i+2)%3].clear()
			c.split(0, 1)
			// As can happen in a cache, the child shrinks while the parent grows.
			for key := range want {
				if c.leader(0).set.Partition([]byte(key)).Number == 1 {
					want[key] = "small"
					c.put(key, "small")
				}
			}
			c.putMany(want, "{b}", keys/2, value)
			c.powerOff(i)
		},
	}
	for name, crash := range crashes {
		bubble.Run(t, name, func(t *testing.T) {
			c := &testCluster{t: t, partitions: 1}
			for range 3 {
				c.add(wal.Always)
			}
			c.awaitConverged(3)
			want := map[string]string{}
			c.putMany(want, "key-", keys, value)
			c.awaitReplicated(want)
			follower := (slices.Index(c.nodes, c.leader(0)) + 1) % 3
			before := c.nodes[follower].set.Memory.Resident()
			crash(c, follower, want)

			// Allow the tables 25% more memory than they used before the crash.
			budget := footprint.NewBudget(128<<20, footprint.HostProcess{})
			reserved := budget.Size() - before*5/4
			budget.AddTables(reserved)
			c.opts[follower].Budget = budget
			// Sample the memory usage at every file operation during startup.
			var excess atomic.Int64
			c.hooks[follower].set(func(vfs.Op) error {
				if over := budget.Used() - budget.Size(); over > 0 {
					excess.Store(over)
				}
				return nil
			})
			c.start(follower)
			// Only startup is under test, so release the reservation before the node catches up.
			budget.AddTables(-reserved)
			if excess.Load() > 0 {
				t.Errorf("startup exceeded its budget by %d bytes; the tables used %d bytes before the crash",
					excess.Load(), before)
			}
			c.awaitReplicated(want)
		})
	}
}

//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A node is rolled back when its data directory is replaced with an older copy, such as a restored
// volume snapshot. (Identifiers and messages call this "set back".) It has then lost votes and
// entries that it acknowledged, so its peers must reject it. They detect the rollback by comparing
// the node's startup history with what they have recorded about it.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time. powerOff(i)
// simulates a power failure on node i, which loses its unsynced writes, and start(i) restarts the
// node. To roll a node back, a test copies its disk with CrashClone and later puts the copy back
// with setDisk. keyOf(p) returns a key in partition p, and contents returns a node's local data as
// text.

// setDisk replaces the disk of stopped node i.
func (c *testCluster) setDisk(i int, disk *vfs.Mem) {
	c.disks[i], c.opts[i].FS = disk, c.hooks[i].wrap(disk)
}

// awaitReason waits until node i reports that the cluster is unhealthy, with a reason that contains
// text.
func (c *testCluster) awaitReason(i int, text string) {
	c.t.Helper()
	suite.EventuallySucceeds(c.t, func() error {
		h := status.Evaluate(c.nodes[i].status.ClusterStatus(c.t.Context()))
		if h.Passes() || !strings.Contains(h.Line(), text) {
			return fmt.Errorf("node %d reports %q, want a failure containing %q", i, h.Line(), text)
		}
		return nil
	})
}

// The test copies the disk of node 1, either stopped or running, and later restarts the whole
// cluster with that copy. The peers must reject the node until its current disk is restored.
func TestRollback_NodeIsRejectedAfterAllNodesHaveRestarted(t *testing.T) {
	t.Parallel()
	for _, copied := range []string{"stopped", "running"} {
		t.Run(copied, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startPeers(t, 3, wal.Always)
				c.awaitConverged(3)
				if copied == "stopped" {
					c.powerOff(1)
				}
				old := c.disks[1].CrashClone(nil)
				if copied == "stopped" {
					c.start(1)
				}
				c.put("key", "value")
				c.awaitConverged(3)
				// Give the peers time to record the node's latest state.
				time.Sleep(time.Second)
				for i := range c.nodes {
					c.powerOff(i)
				}
				// Roll node 1 back while the whole cluster is down, so that the peers must rely on
				// what they have stored on disk.
				current := c.disks[1]
				c.setDisk(1, old)
				for i := range c.nodes {
					c.start(i)
				}
				// Restarting the node must not hide the rollback.
				for range 3 {
					for i := range c.nodes {
						c.awaitReason(i, "was set back to an old copy")
					}
					if why := c.nodes[1].status.Detached(); why != peers.RolledBackText {
						t.Errorf("Detached() = %q, want %q", why, peers.RolledBackText)
					}
					c.put("key", "the others go on")
					time.Sleep(10 * time.Second)
					if ends, _ := c.nodes[0].gossip.BrokenLinks(); len(ends) > 0 {
						t.Errorf("BrokenLinks() = %v, want none; a rejected node is not a broken link", ends)
					}
					c.powerOff(1)
					c.start(1)
				}
				// With its current disk back, the node must be accepted again.
				healthtest.Incident(t, health.NodeRolledBack, "", c.findings(0), func() {
					c.powerOff(1)
					c.setDisk(1, current)
					c.start(1)
				})
				c.awaitConverged(3)
				if ids := c.nodes[0].network.Starts.RolledBackNodes(); len(ids) != 0 {
					t.Errorf("after restoring the current directory, RolledBackNodes() = %v, want none", ids)
				}
			})
		})
	}
}

// Nodes 0 and 1 acknowledge a write while node 2 is down. Node 1 is then rolled back, and node 0
// rejects it before failing itself. Nodes 1 and 2 are both missing the write, so they must not
// elect a leader.
func TestRollback_RejectedNodeDoesNotHelpElectAStaleLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		key := c.keyOf(0)
		c.powerOff(2)
		old := c.disks[1].CrashClone(nil)
		c.put(key, "acknowledged")
		time.Sleep(time.Second)
		c.powerOff(0)
		c.powerOff(1)
		c.setDisk(1, old)
		c.start(0)
		c.start(1)
		c.awaitReason(1, "was set back")
		time.Sleep(time.Second)
		c.powerOff(0)
		c.start(2)
		// The second iteration follows a restart of node 1.
		for range 2 {
			time.Sleep(10 * time.Second)
			// Group 1 is partition 0, which contains the key.
			if leader, _ := c.nodes[2].leaders.Get(1); !leader.IsZero() {
				t.Fatalf("node %v is the leader, want no leader while the acknowledged write is unavailable", leader)
			}
			c.powerOff(1)
			c.start(1)
		}
		c.start(0)
		suite.Eventually(t, "node 2 receives the write", func() bool {
			// Node 0 has the write, and forms a majority with node 2.
			return strings.Contains(contents(c.nodes[2]), "acknowledged")
		})
	})
}

// A node whose directory was not rolled back must never be rejected, even if its startup history
// cannot be written, is corrupt, or has overflowed.
func TestRollback_IsNeverReportedFalsely(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		restart := func(what string, prepare func()) {
			t.Helper()
			c.powerOff(1)
			prepare()
			c.start(1)
			c.put("key", what)
			time.Sleep(time.Second)
			for i, n := range c.nodes {
				if n != nil && len(n.network.Starts.RolledBackNodes()) > 0 {
					t.Fatalf("%s: node %d falsely reports a rolled-back node", what, i)
				}
			}
		}
		for _, failing := range []vfs.Kind{vfs.OpCreate, vfs.OpSync, vfs.OpRename} {
			restart(fmt.Sprint("the file cannot be written: ", failing), func() {
				c.hooks[1].set(func(op vfs.Op) error {
					if op.Kind == failing && strings.Contains(op.Name, datadir.StartsFile) {
						return errors.New("injected")
					}
					return nil
				})
			})
			restart("a power failure after that", c.hooks[1].clear)
		}
		restart("the file is corrupt", func() { corruptFile(t, c.disks[1], "data/"+datadir.StartsFile) })
		restart("a restart after that", func() {})

		c.powerOff(2)
		for range 300 { // more than the startup history holds
			c.powerOff(1)
			c.start(1)
			time.Sleep(time.Millisecond)
		}
		c.start(2)
		restart("a peer has missed many restarts", func() {})
		c.awaitConverged(3)
	})
}

// snapshotContents returns the contents of a group's snapshot files, by path.
func snapshotContents(t *testing.T, disk vfs.FS, group uint32) map[string]string {
	all := map[string]string{}
	for _, path := range snapshotsOf(t, disk, group) {
		all[path] = string(readFile(t, disk, path))
	}
	return all
}

// Nodes 0 and 1 acknowledge writes while node 2 is down. Node 1 is then rolled back and continues
// with node 2, which cannot detect that. When node 0 returns, its replica has the only copy of
// those writes. It must halt and keep its files instead of overwriting them.
func TestHalt_ReplicaWithLostWritesKeepsItsFiles(t *testing.T) {
	t.Parallel()
	// catchUp is the way in which the new leader tries to overwrite node 0's replica: with log
	// entries or with a snapshot.
	for _, catchUp := range []string{"log", "snapshot"} {
		t.Run(catchUp, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startPeers(t, 3, wal.Always)
				c.awaitConverged(3)
				key := c.keyOf(0)
				c.powerOff(2)
				old := c.disks[1].CrashClone(nil)
				for range 3 {
					c.put(key, "acknowledged")
				}
				snapshotNow(t, c.nodes[0])
				time.Sleep(time.Second)
				termAt := func(i int) uint64 { return c.nodes[i].status.ClusterStatus(t.Context()).Partitions[0].Term }
				oldTerm := termAt(0)
				c.powerOff(0)
				c.powerOff(1)
				c.setDisk(1, old)
				c.start(1)
				c.start(2)
				c.put(key, "new")
				// Raise the term, because node 0 would otherwise win the next election and the
				// other two would halt.
				for termAt(2) < oldTerm {
					c.powerOff(2)
					c.start(2)
					c.put(key, "new")
					time.Sleep(5 * time.Second)
				}
				for range 10 {
					c.put(key, "new")
				}
				// Force a catch-up by snapshot. A restart discards the entries in memory, and new
				// snapshots truncate those on disk.
				if catchUp == "snapshot" {
					for _, i := range []int{1, 2} {
						c.powerOff(i)
						c.start(i)
						for range 2 {
							c.put(key, "new")
							snapshotNow(t, c.nodes[i])
						}
					}
					c.put(key, "new")
				}
				// Record node 0's files for group 1 (partition 0). They must outlast the snapshots
				// and restarts below.
				before := snapshotContents(t, c.disks[0], 1)
				segments := files(t, c.disks[0], "log", "")

				// The second iteration follows a restart of node 0.
				for range 2 {
					c.start(0)
					c.awaitReason(2, "may hold the only copy of acknowledged writes")
					suite.Eventually(t, "the replica has halted", func() bool { return c.nodes[0].dir.IsHalted(1) })
					if got := c.nodes[0].status.Stats().Cluster.Snapshots.Halted; got == 0 {
						t.Error("Snapshots.Halted = 0, want at least 1")
					}
					// Force an election that needs the vote of the rolled-back node.
					c.powerOff(2)
					c.start(2)
					c.put(key, "the others go on")
					for range 3 {
						snapshotNow(t, c.nodes[0])
					}
					time.Sleep(30 * time.Second)
					if !strings.Contains(contents(c.nodes[0]), "acknowledged") {
						t.Errorf("the halted replica contains %q, want the acknowledged write", contents(c.nodes[0]))
					}
					if _, err := c.nodes[0].set.Reader.BeginRead(c.nodes[0].set.Partitions()[0],
						wire.Local, 0, nil); err == nil {
						t.Error("BeginRead on the halted replica succeeded, want an error")
					}
					c.powerOff(0)
				}
				if after := snapshotContents(t, c.disks[0], 1); !maps.Equal(after, before) {
					t.Errorf("snapshot files = %v, want %v with unchanged contents",
						slices.Sorted(maps.Keys(after)), slices.Sorted(maps.Keys(before)))
				}
				if after := files(t, c.disks[0], "log", ""); !slices.Contains(after, segments[0]) {
					t.Errorf("log files = %v, want them to include %s", after, segments[0])
				}
				c.start(0)
				healthtest.Incident(t, health.ReplicaHalted, "", c.findings(2), func() {
					c.powerOff(0) // an operator would salvage its writes here
					time.Sleep(10 * time.Second)
					administer(t, c.nodes[2], wire.AdminRequest{Op: wire.AdminRemove, Node: c.ids[0].String(), Force: true})
				})
			})
		})
	}
}

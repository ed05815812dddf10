//go:build integration || long

package node

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests how a node detects that a power failure may have cost it log entries. Unless the
// fsync policy is "always", a node acknowledges entries before syncing them. A process crash does
// not lose those entries, but a power failure can, and the node could then help elect a leader that
// is missing acknowledged writes. datadir.PowerFile, a file in the data directory, lets the next
// startup tell these cases apart (see power_loss.go).
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time. powerOff(i)
// simulates a power failure on node i, which loses its unsynced writes, and start(i) restarts the
// node. keyOf(p) returns a key in partition p, and awaitReason(i, text) waits until node i reports
// the cluster as unhealthy with a reason that contains text.

// shutDown shuts node i down gracefully.
func (c *testCluster) shutDown(i int) {
	c.opts[i].Cluster.PeerAddr = c.nodes[i].network.PeerAddr()
	c.nodes[i].Close()
	c.nodes[i] = nil
}

// withoutPowerFile calls do while node i is unable to write datadir.PowerFile.
func (c *testCluster) withoutPowerFile(i int, do func(int)) {
	c.hooks[i].set(func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.Contains(op.Name, datadir.PowerFile) {
			return syscall.ENOSPC
		}
		return nil
	})
	defer c.hooks[i].clear()
	do(i)
}

// Under the fsync policy "never", nodes 0 and 1 acknowledge a write while node 2 is down. Then node
// 0 stops, and node 1 restarts together with node 2. If node 1 may have lost the write in a power
// failure, the two must wait for node 0. Otherwise they must serve the write without it.
func TestPowerLoss_NodeWaitsOnlyIfItMayHaveLostEntries(t *testing.T) {
	t.Parallel()
	// These steps act on node 1. A process crash is simulated by a shutdown that cannot be
	// recorded.
	crash := func(c *testCluster) { c.withoutPowerFile(1, c.shutDown) }
	losePower := func(c *testCluster) { c.powerOff(1) }
	start := func(c *testCluster) { c.start(1) }
	shutDown := func(c *testCluster) { c.shutDown(1) }
	// reboot discards whatever a stopped node has not synced.
	reboot := func(c *testCluster) { c.setDisk(1, c.disks[1].CrashClone(nil)) }
	useAlways := func(c *testCluster) { c.opts[1].Durability = wal.Always }
	startFull := func(c *testCluster) { c.withoutPowerFile(1, c.start) }
	corruptPowerFile := func(c *testCluster) { corruptFile(c.t, c.disks[1], "data/"+datadir.PowerFile) }
	type steps []func(*testCluster)
	for _, test := range []struct {
		name          string
		before, after steps // run before and after the write
		// waits is true if node 1 may have lost the write. For example, in the row "cut" it loses
		// power right after acknowledging the write. The rows that follow check that no later event
		// makes it forget that.
		waits bool
	}{
		{"crash", nil, steps{crash}, false},
		{"clean stop and reboot", nil, steps{shutDown, reboot}, false},
		{"crash after an earlier power loss", steps{losePower, start}, steps{crash}, false},
		{"power loss after a change to always", steps{crash, useAlways, start}, steps{losePower}, false},
		{"power loss after startup on a full disk", steps{shutDown, startFull}, steps{losePower}, false},
		{"cut", nil, steps{losePower}, true},
		{"power loss and crash", nil, steps{losePower, start, crash}, true},
		{"power loss and clean stop", nil, steps{losePower, start, shutDown}, true},
		{"power loss and change to always", nil, steps{losePower, useAlways, start, losePower}, true},
		{"power loss and corrupt file", nil, steps{losePower, corruptPowerFile}, true},
	} {
		bubble.Run(t, test.name, func(t *testing.T) {
			c := startPeers(t, 3, wal.Never)
			c.awaitConverged(3)
			key := c.keyOf(0)
			for _, step := range test.before {
				step(c)
			}
			c.awaitConverged(3)
			c.shutDown(2)
			// Wait for elections and meta group activity to finish, because they would sync the
			// write.
			time.Sleep(10 * time.Second)
			c.put(key, "acknowledged")
			c.shutDown(0)
			for _, step := range slices.Concat(test.after, steps{start}) {
				step(c)
			}
			c.start(2)
			if test.waits {
				time.Sleep(10 * time.Second)
				c.awaitReason(2, "must wait for node "+c.nodes[2].meta.NameOf(c.ids[0]))
				c.start(0)
			}
			if got := c.get(key); got != "acknowledged" {
				t.Errorf("get(%q) = %q, want %q", key, got, "acknowledged")
			}
		})
	}
}

// After all three nodes lose power, the two that return must wait for the third. Forcibly removing
// the third must let them continue.
func TestPowerLoss_RemovingTheMissingNodeEndsTheWait(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.EverySec)
		c.awaitConverged(3)
		c.put("old", "kept")
		// Wait for the once-per-second fsync, so that the write survives.
		time.Sleep(1100 * time.Millisecond)
		for i := range c.nodes {
			c.powerOff(i)
		}
		c.start(0)
		c.start(1)
		time.Sleep(10 * time.Second)
		c.awaitReason(0, "cluster remove "+c.nodes[0].meta.NameOf(c.ids[2])+" --force")
		remove := wire.AdminRequest{Op: wire.AdminRemove, Node: c.ids[2].String(), Force: true}
		healthtest.Incident(t, health.PowerFailure, "", c.findings(0), func() {
			suite.EventuallySucceeds(t, func() error {
				_, err := c.nodes[0].Admin(t.Context(), remove.Append(nil))
				return err
			})
		})
		c.add(wal.EverySec)
		c.awaitConverged(3)
		c.awaitReplicated(map[string]string{"old": "kept"})
	})
}

// Release 0.2.0 does not write datadir.PowerFile, and cannot start after this kind of power
// failure. A node that is upgraded at that point does not know that it has lost entries, so the
// leader must detect the loss.
func TestPowerLoss_BeforeAnUpgradeIsDetectedByTheLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Never)
		c.awaitConverged(3)
		// Wait for elections and meta group activity to finish, because they would sync the write.
		time.Sleep(10 * time.Second)
		// Group 1 is partition 0.
		leader, _ := c.nodes[0].leaders.Get(1)
		follower := (slices.Index(c.ids, leader) + 1) % 3
		key := c.keyOf(0)
		c.put(key, "acknowledged")
		c.awaitReplicated(map[string]string{key: "acknowledged"})
		// Build the disk that release 0.2.0 would leave behind: the unsynced write is lost, and
		// there is no PowerFile.
		disk := c.disks[follower].CrashClone(nil)
		c.powerOff(follower)
		if err := disk.Remove("data/" + datadir.PowerFile); err != nil {
			t.Fatal(err)
		}
		c.setDisk(follower, disk)
		c.start(follower)
		c.awaitConverged(3)
		c.awaitReplicated(map[string]string{key: "acknowledged"})
	})
}

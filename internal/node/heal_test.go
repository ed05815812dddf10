//go:build integration || long

package node

import (
	"bytes"
	"errors"
	"fmt"
	mathrand "math/rand"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover healing: a node whose replica of a partition is corrupt starts anyway,
// quarantines the replica (keeps it on disk without running it), and receives a new one from its
// peers. The corrupt files are kept in the damaged/ directory. Each partition is a Raft group. The
// new replica joins that group with a higher replica ID, which is how the tests recognize it.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time. powerOff(i)
// simulates a power failure on node i, which loses its unsynced writes, and start(i) restarts the
// node. awaitReplicated waits until all running replicas hold the given keys and values. c.hooks[i]
// intercepts the file operations of node i.

// clusterWithData returns a three-node cluster and its contents. The logs have been truncated, so
// part of the data exists only in snapshots.
func clusterWithData(t *testing.T) (c *testCluster, want map[string]string) {
	c = startPeers(t, 3, wal.Always)
	want = map[string]string{}
	c.awaitConverged(3)
	for round := 0; !c.allTruncated(); round++ {
		for i := range 30 {
			key := fmt.Sprint("key-", i)
			want[key] = strings.Repeat("v", 3000+round)
			c.put(key, want[key])
		}
		for _, n := range c.nodes {
			snapshotNow(t, n)
		}
	}
	c.put("key-0", "the last word")
	want["key-0"] = "the last word"
	return c, want
}

// allTruncated reports whether every node has truncated its log.
func (c *testCluster) allTruncated() bool {
	return !slices.ContainsFunc(c.nodes, func(n *Node) bool { return n.log.Stats().TruncatedSegments == 0 })
}

// snapshotsOf returns the paths of a group's snapshots on disk.
func snapshotsOf(t *testing.T, disk vfs.FS, group uint32) (paths []string) {
	t.Helper()
	infos, err := snapshot.ListGroup(disk, "data/snapshots", group)
	if err != nil {
		t.Fatal(err)
	}
	for _, info := range infos {
		paths = append(paths, info.Path)
	}
	return paths
}

// corruptGroup flips a bit in each of a group's snapshots and returns the number of snapshots.
func corruptGroup(t *testing.T, disk vfs.FS, group uint32) int {
	t.Helper()
	paths := snapshotsOf(t, disk, group)
	for _, path := range paths {
		corruptFile(t, disk, path)
	}
	return len(paths)
}

// replicaOn returns the group's replica on node i, and reports whether the group's placement has
// converged, that is, whether its actual replicas match the planned ones. It consults the first
// running node.
func (c *testCluster) replicaOn(i int, group uint64) (r meta.Replica, settled bool) {
	for _, n := range c.nodes {
		if n == nil {
			continue
		}
		pl := n.meta.View().Group(group)
		for _, r := range pl.Actual {
			if r.Node == c.ids[i] {
				return r, pl.Converged()
			}
		}
		return meta.Replica{}, pl.Converged()
	}
	panic("no node is running")
}

// A node restarts with all snapshots of one partition corrupt. It must receive a new replica from
// its peers, including the writes that it missed, and keep the corrupt files.
func TestHeal_CorruptPartitionIsRestoredFromPeers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := clusterWithData(t)
		for _, i := range []int{0, 2} { // the founder and a node that joined later
			// Corrupt the snapshots of partition i while node i is down. Group 0 is the meta group,
			// so partition i is group i+1.
			group := uint64(1 + i)
			before, _ := c.replicaOn(i, group)
			c.powerOff(i)
			corrupted := corruptGroup(t, c.disks[i], uint32(group))
			// The stopped node misses this write, and must receive it with its new replica.
			c.put("meanwhile", fmt.Sprint(i))
			want["meanwhile"] = fmt.Sprint(i)
			c.start(i)
			immediately := func() []health.Finding {
				return status.Evaluate(c.nodes[i].status.ClusterStatus(t.Context())).Findings
			}
			healthtest.Incident(t, health.ReplicasCorrupt, "", immediately, func() { c.awaitHealed(i, group, before.ID) })
			c.awaitConverged(3)
			c.awaitReplicated(want)
			for key, value := range want {
				if got := c.get(key); got != value {
					t.Errorf("get(%q) = %q, want %q", key, got, value)
				}
			}
			if kept := files(t, c.disks[i], "damaged", ""); len(kept) != corrupted {
				t.Errorf("damaged/ contains %q, want %d files", kept, corrupted)
			}
			if leftover := files(t, c.disks[i], "snapshots", ".bad"); len(leftover) != 0 {
				t.Errorf("snapshots/ still contains %q, want no *.bad files", leftover)
			}
			// The next startup must be a normal one.
			c.powerOff(i)
			c.start(i)
			c.awaitConverged(3)
			c.awaitReplicated(want)
		}
	})
}

// awaitHealed waits until node i has a voting replica of the group with an ID greater than id.
func (c *testCluster) awaitHealed(i int, group, id uint64) {
	c.t.Helper()
	suite.Eventually(c.t, "the node has a new voting replica", func() bool {
		r, settled := c.replicaOn(i, group)
		return settled && r.ID > id && r.Role == meta.Voter
	})
}

// This test simulates power failures between the file operations of a node that is healing. The
// node must always start again, with the corrupt replica either quarantined or already removed. The
// replica must never return to service, and its corrupt files must be kept.
func TestHeal_PowerLossAtAnyPointKeepsTheCorruptFiles(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := clusterWithData(t)
		// First pass: let node 2 heal its replica of partition 0 (group 1), and record a copy of
		// its disk before every file operation that changes it.
		const i, group = 2, 1
		before, _ := c.replicaOn(i, group)
		c.powerOff(i)
		corruptGroup(t, c.disks[i], group)
		var bad [][]byte
		for _, path := range snapshotsOf(t, c.disks[i], group) {
			bad = append(bad, readFile(t, c.disks[i], path))
		}
		recorder := &crasher{mem: c.disks[i], rng: mathrand.New(mathrand.NewSource(newRand(t).Int64())),
			every: 1, enabled: true}
		c.hooks[i].set(recorder.hook)
		c.start(i)
		c.awaitHealed(i, group, before.ID)
		c.awaitReplicated(want)
		for j := range c.nodes {
			if c.nodes[j] != nil {
				c.nodes[j].Close()
				c.nodes[j] = nil
			}
		}
		c.hooks[i].clear()
		// Second pass: start the node on each recorded disk, in order. Its peers are stopped, so
		// healing cannot advance and the node shows what the disk alone contains.
		quarantined := 0
		removed := 0
		total := len(recorder.crashes)
		for at, crash := range recorder.crashes {
			if at%(1+total/suite.Size(25, 100)) != 0 && crash.at.Kind != vfs.OpRename &&
				crash.at.Kind != vfs.OpSyncDir {
				// Test every rename and directory sync, but only a sample of the other operations.
				continue
			}
			for _, b := range bad {
				if !containsFile(t, crash.disk, b) {
					t.Fatalf("crash %d before %+v: a corrupt snapshot file was lost", at, crash.at)
				}
			}
			c.opts[i].FS = crash.disk
			c.start(i)
			n := c.nodes[i]
			c.nodes[i] = nil
			var st raftgroup.Status
			running := false
			n.loop.DoAndWait(func() { st, running = n.loop.Host().Status(group) })
			corruptID := n.lost.Corrupt(group).Replica
			switch {
			// Replica IDs only grow, so a running replica without a newer ID is the corrupt one.
			case running && st.Replica <= before.ID:
				t.Fatalf("crash %d before %+v: corrupt replica %d is running again", at, crash.at, st.Replica)
			// A quarantine is valid only for the original replica, and only until that replica has
			// been removed or replaced.
			case corruptID != 0 && (running || removed > 0 || corruptID != before.ID):
				t.Fatalf("crash %d before %+v: replica %d is unexpectedly quarantined (it was already "+
					"removed at %d earlier crash points)", at, crash.at, corruptID, removed)
			case corruptID != 0:
				quarantined++
			case n.lost.GoneUpTo(group) < before.ID && !running:
				t.Fatalf("crash %d before %+v: the replica is gone, but its removal was not recorded", at, crash.at)
			default:
				removed++
			}
			n.Close()
		}
		if quarantined < 3 || removed < 3 {
			t.Errorf("test setup: the replica was quarantined at %d crash points and removed at %d, want "+
				"at least 3 each", quarantined, removed)
		}
	})
}

// containsFile reports whether snapshots/ or damaged/ contains a file with the given contents.
func containsFile(t *testing.T, disk vfs.FS, contents []byte) bool {
	for _, dir := range []string{"snapshots", "damaged"} {
		if _, err := disk.List("data/" + dir); err != nil {
			continue
		}
		for _, path := range files(t, disk, dir, "") {
			if bytes.Equal(readFile(t, disk, path), contents) {
				return true
			}
		}
	}
	return false
}

// The node loses power while it is removing its corrupt replica. After a restart, it must finish
// healing.
func TestHeal_InterruptedHealingResumes(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]func(vfs.Op) bool{
		"syncing the damaged directory": func(op vfs.Op) bool {
			return op.Kind == vfs.OpSyncDir && strings.HasSuffix(op.Name, "damaged")
		},
		"removing the low watermark": func(op vfs.Op) bool {
			// The FLOORS file stores each group's low watermark, the index that recovery must
			// reach. It is updated by renaming a new file over it.
			return op.Kind == vfs.OpRename && strings.HasSuffix(op.To, "FLOORS")
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c, want := clusterWithData(t)
			const i, group = 1, 2
			before, _ := c.replicaOn(i, group)
			c.powerOff(i)
			bad := corruptGroup(t, c.disks[i], group)
			crashed := make(chan *vfs.Mem, 1)
			var started, off atomic.Bool
			c.hooks[i].set(func(op vfs.Op) error {
				if op.Kind.Changes() && at(op) && started.Load() && !off.Swap(true) {
					crashed <- c.disks[i].CutPower(nil)
				}
				return nil
			})
			c.start(i)
			// The group needs longer than this to agree on removing the replica, so the hook cannot
			// have missed it.
			started.Store(true)
			disk := <-crashed
			n := c.nodes[i]
			c.nodes[i] = nil
			n.Close()
			c.hooks[i].clear()
			c.disks[i], c.opts[i].FS = disk, c.hooks[i].wrap(disk)
			c.put("meanwhile", name)
			want["meanwhile"] = name
			c.start(i)
			c.awaitHealed(i, group, before.ID)
			c.awaitConverged(3)
			c.awaitReplicated(want)
			if kept := files(t, disk, "damaged", ""); len(kept) != bad {
				t.Errorf("damaged/ contains %q, want %d files", kept, bad)
			}
		})
	}
}

// keyOf returns a key that belongs to the given partition.
func (c *testCluster) keyOf(partition int) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("of-", i); c.partitionOf(key) == partition {
			return key
		}
	}
}

// lastInLog returns the highest index of a group in the log on disk, or 0 if the log contains no
// entry of that group.
func lastInLog(t *testing.T, disk *vfs.Mem, dir string, group uint32) (last uint64) {
	t.Helper()
	log, err := wal.Open(wal.Options{FS: disk.CrashClone(nil), Dir: dir}, func(r wal.Record) error {
		if r.Group == group {
			last = max(last, r.Index)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	return last
}

// The same partition is corrupt on two of three nodes. Neither node may remove its replica, even
// when its log is truncated, and the other partitions must stay available. Once the files on one
// node are restored, all data must be available again.
func TestHeal_NoReplicaIsDroppedIfAMajorityIsCorrupt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := clusterWithData(t)
		const group = 1
		// Group 1 is partition 0, so partition 1 is not affected by the corruption.
		healthyKey := c.keyOf(1)
		// roll writes until each of the given nodes has truncated the oldest segments of its log.
		roll := func(nodes ...int) {
			t.Helper()
			for _, i := range nodes {
				from := c.nodes[i].log.Stats().TruncatedSegments
				for round := 0; c.nodes[i].log.Stats().TruncatedSegments < from+2; round++ {
					for j := range 30 {
						want[healthyKey] = strings.Repeat("w", 4000+round+j)
						c.put(healthyKey, want[healthyKey])
					}
					for _, n := range c.nodes {
						if n != nil {
							snapshotNow(t, n)
						}
					}
					if round > 200 {
						t.Fatal("the log was not truncated after 200 rounds of snapshots")
					}
				}
			}
		}
		// Entries of a corrupt replica prevent log truncation, so the log must not contain any. A
		// leader change can append one at any time, so retry until the log is free of them.
		logDir := c.nodes[1].dir.LogDir()
		suite.Eventually(t, "node 1 stops with no entry of the group in its log", func() bool {
			roll(1, 2)
			c.powerOff(1)
			if lastInLog(t, c.disks[1], logDir, group) == 0 {
				return true
			}
			c.start(1)
			return false
		})
		c.powerOff(2)
		// Save node 1's intact snapshots for later, and then corrupt the group on nodes 1 and 2.
		good := map[string][]byte{}
		for _, path := range snapshotsOf(t, c.disks[1], group) {
			good[path] = readFile(t, c.disks[1], path)
		}
		for _, i := range []int{1, 2} {
			corruptGroup(t, c.disks[i], group)
			c.start(i)
		}
		// The quarantined replicas and their Raft hard state must survive log truncation and two
		// restarts.
		hard := c.nodes[1].lost.Corrupt(group)
		c.put("another", "partition")
		roll(1)
		for range 2 {
			for _, i := range []int{1, 2} {
				if !c.nodes[i].lost.IsCorrupt(group) {
					t.Fatalf("node %d removed its corrupt replica, want it to stay quarantined", i)
				}
				c.powerOff(i)
				c.start(i)
			}
		}
		if now := c.nodes[1].lost.Corrupt(group); now.Replica != hard.Replica || now.Term < hard.Term ||
			now.Vote != hard.Vote {
			t.Errorf("hard state changed from %+v to %+v, want the same replica and vote, "+
				"and no lower term", hard, now)
		}
		c.powerOff(1)
		// Restore node 1's snapshots, as an operator would from a backup.
		for _, path := range files(t, c.disks[1], "snapshots", ".bad") {
			if err := c.disks[1].Remove(path); err != nil {
				t.Fatal(err)
			}
		}
		for path, b := range good {
			f, err := c.disks[1].Create(path)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.Write(b); err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(f.Sync(), f.Close()); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.disks[1].SyncDir("data/snapshots"); err != nil {
			t.Fatal(err)
		}
		// Nodes 0 and 1 now form a healthy majority, which can replace the replica on node 2.
		before, _ := c.replicaOn(2, group)
		c.start(1)
		c.awaitHealed(2, group, before.ID)
		c.awaitConverged(3)
		want["another"] = "partition"
		c.awaitReplicated(want)
	})
}

// In a two-node cluster, the healthy node is not a majority and cannot replace the corrupt replica.
func TestHeal_StartupFailsWithoutAHealthyMajority(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		for i := range 40 {
			c.put(fmt.Sprint("key-", i), "v")
		}
		for range 2 {
			snapshotNow(t, c.nodes[1])
		}
		c.powerOff(1)
		// Corrupt partition 0 and start the node twice. The first failure must not change the
		// directory in a way that lets the second startup succeed.
		corruptGroup(t, c.disks[1], 1)
		for range 2 {
			n, err := Open(c.opts[1])
			if err != nil {
				t.Fatal(err)
			}
			err = n.Load(t.Context())
			n.Close()
			if !errors.Is(err, raftgroup.ErrGap) || !strings.Contains(err.Error(), "group 1:") ||
				!strings.Contains(err.Error(), "only 1 of 2 voters") ||
				!strings.Contains(err.Error(), "vega-server check") {
				t.Fatalf("Load() = %v, want ErrGap with the group, its remaining voters and advice to run "+
					"vega-server check", err)
			}
		}
	})
}

// Here the disk returns read errors instead of corrupt data. The file keeps its name until the
// replica is removed, because the next startup might be able to read it.
func TestHeal_UnreadableSnapshotIsReplaced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := clusterWithData(t)
		const i, group = 2, 3
		before, _ := c.replicaOn(i, group)
		c.powerOff(i)
		unreadable := snapshotsOf(t, c.disks[i], group)
		eio := func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && slices.Contains(unreadable, op.Name) {
				return syscall.EIO
			}
			return nil
		}
		c.hooks[i].set(eio)
		c.start(i)
		c.awaitHealed(i, group, before.ID)
		c.awaitConverged(3)
		c.awaitReplicated(want)
		if kept := files(t, c.disks[i], "damaged", ".bad"); len(kept) != len(unreadable) {
			t.Errorf("damaged/ contains %q, want one file for each of %q", kept, unreadable)
		}
	})
}

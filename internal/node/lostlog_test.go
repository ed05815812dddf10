//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests startup after log files have been deleted. The FLOORS file in the data directory
// records how far the log must reach, which lets a node detect the loss.
//
// The founder is the node that created the cluster. It began as the only voter of every Raft group,
// so if it lost the records of later membership changes, it could elect itself and serve stale
// data. The groups are the partitions and the meta group.
//
// open(t, smallOptions(disk, policy)) starts a standalone node with four partitions, small log
// segments and the given fsync policy. startPeers(t, n, policy) starts n in-process nodes with
// in-memory disks and the given fsync policy, and awaitConverged(r) waits until the cluster has
// settled with r replicas per partition. bubble runs a test with a simulated clock and network, so
// sleeps take no real time. CrashClone(nil) copies the synced contents of a disk.

// A node whose log is missing must start neither as a new node nor from its snapshots alone,
// because either would silently lose writes.
func TestLostLog_NodeThatHasLostItsLogDoesNotStart(t *testing.T) {
	for _, snapshots := range []bool{false, true} {
		disk := vfs.NewMem()
		n := open(t, smallOptions(disk, wal.Always))
		mustPut(t, n, "key", "value")
		if snapshots {
			if err := n.snapshots.Write(t.Context()); err != nil {
				t.Fatal(err)
			}
			mustPut(t, n, "key", "a value that no snapshot has")
		}
		closeNode(t, n)
		for _, f := range files(t, disk, "log", ".wal") {
			if err := disk.Remove(f); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := Open(smallOptions(disk, wal.Always)); !errors.Is(err, datadir.ErrLogLost) || !strings.Contains(err.Error(), "data") {
			t.Errorf("snapshots=%v: Open() = %v, want ErrLogLost naming the directory", snapshots, err)
		}
	}
}

// Older versions did not write the FLOORS file, which records that the log is in use. A node must
// be able to start on such a directory even if there is no space to create the file.
func TestLostLog_StandaloneNodeStartsOnAFullDisk(t *testing.T) {
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	mustPut(t, n, "key", "value")
	closeNode(t, n)
	if err := disk.Remove("data/FLOORS"); err != nil {
		t.Fatal(err)
	}
	// With no free space, startup must succeed without FLOORS.
	disk.SetLimit(disk.Used())
	closeNode(t, open(t, smallOptions(disk, wal.Always)))
	if _, err := disk.Stat("data/FLOORS"); err == nil {
		t.Fatal("test setup: FLOORS was created although the disk should be full")
	}
	// Once there is space, the next startup must create the file.
	disk.SetLimit(1 << 30)
	closeNode(t, open(t, smallOptions(disk, wal.Always)))
	if _, err := disk.Stat("data/FLOORS"); err != nil {
		t.Error(err)
	}
}

// memberDisk runs a three-node cluster for the given number of snapshot rounds and returns the disk
// and options of one node. Node 0 is the founder. The last write is only in the log.
func memberDisk(t *testing.T, node, rounds int) (disk *vfs.Mem, o Options) {
	t.Helper()
	c := startPeers(t, 3, wal.Always)
	c.awaitConverged(3)
	for round := range rounds {
		for i := range 40 {
			c.put(fmt.Sprint("key-", i), strings.Repeat("v", 2000+round))
		}
		snapshotNow(t, c.nodes[node])
	}
	c.put("key-0", "the last word")
	suite.Eventually(t, "all three nodes are voters in the meta group", func() bool {
		pl := c.nodes[node].meta.View().Group(0)
		return len(pl.Actual) == 3 && pl.Converged() && !slices.ContainsFunc(pl.Actual, func(r meta.Replica) bool { return r.Role != meta.Voter })
	})
	suite.Eventually(t, "the founder has recorded that it has peers", func() bool {
		return c.nodes[0].dir.LowWatermarks()[0] > 0
	})
	disk = c.disks[node].CrashClone(nil)
	for i, n := range c.nodes {
		c.nodes[i] = nil
		n.Close()
	}
	return disk, c.opts[node]
}

// startFounder starts a node on a disk from which files may be missing. It returns the startup
// error, or else the groups in which the node considers itself the only voter.
func startFounder(t *testing.T, o Options, disk vfs.FS) (alone []int, err error) {
	t.Helper()
	o.FS = disk
	n, err := Open(o)
	if err != nil {
		return nil, err
	}
	defer n.Close()
	if err := n.Load(t.Context()); err != nil {
		return nil, err
	}
	for group := range len(n.set.Present()) + 1 {
		var st raftgroup.Status
		running := false
		n.loop.DoAndWait(func() { st, running = n.loop.Host().Status(uint32(group)) })
		if running && len(st.Conf.Voters) == 1 {
			alone = append(alone, group)
		}
	}
	return alone, nil
}

// This test deletes log segments and other files from the founder's disk in every combination that
// an operator might. The founder was once the only voter of its groups, and must never fall back to
// that state.
func TestLostLog_FounderThatHasLostRecordsDoesNotServeAlone(t *testing.T) {
	t.Parallel()
	for _, rounds := range []int{0, 3} {
		bubble.Run(t, fmt.Sprint(rounds, " rounds of snapshots"), func(t *testing.T) { testLostRecords(t, rounds) })
	}
}

// testLostRecords deletes each contiguous range of log segments, together with each set of other
// files, and starts the founder on the result. Where the whole log is deleted, it also tries an
// empty log in its place. rounds is the number of times that the founder writes snapshots
// beforehand.
func testLostRecords(t *testing.T, rounds int) {
	intact, o := memberDisk(t, 0, rounds)
	segments := files(t, intact, "log", ".wal")
	if alone, err := startFounder(t, o, intact.CrashClone(nil)); err != nil || len(alone) > 0 {
		t.Fatalf("with no files deleted: error = %v, groups served alone = %v; want nil and none", err, alone)
	}
	remove := func(disk vfs.FS, paths ...string) {
		for _, path := range paths {
			if err := disk.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
	}
	snapshots := func(disk vfs.FS, meta, others bool) (paths []string) {
		for _, path := range files(t, disk, "snapshots", ".snap") {
			// Snapshot file names begin with the group number, and group 0 is the meta group.
			if isMeta := strings.Contains(path, "p00000"); (isMeta && meta) || (!isMeta && others) {
				paths = append(paths, path)
			}
		}
		return paths
	}
	// Each function deletes the files that are lost in addition to the log segments. VEGA is the
	// directory's manifest.
	others := map[string]func(vfs.FS){
		"nothing else": func(vfs.FS) {},
		"FLOORS":       func(d vfs.FS) { remove(d, "data/FLOORS") },
		"snapshots":    func(d vfs.FS) { remove(d, snapshots(d, true, true)...) },
		"meta":         func(d vfs.FS) { remove(d, snapshots(d, true, false)...) },
		"partitions":   func(d vfs.FS) { remove(d, snapshots(d, false, true)...) },
		"all but VEGA": func(d vfs.FS) { remove(d, append(snapshots(d, true, true), "data/FLOORS")...) },
	}
	for what, removeOthers := range others {
		for from := range segments {
			for to := from + 1; to <= len(segments); to++ {
				for _, newLog := range []bool{false, true} {
					all := to-from == len(segments)
					// A new log is only created in place of a completely deleted one. The other two
					// conditions skip cases in which no remaining file shows that the node had
					// peers.
					if (newLog && !all) || (all && what == "all but VEGA") ||
						(rounds == 0 && all && what != "nothing else" && what != "partitions" && what != "meta") {
						// These cases are indistinguishable from a new directory, or from one that
						// never had peers.
						continue
					}
					disk := intact.CrashClone(nil)
					removeOthers(disk)
					remove(disk, segments[from:to]...)
					if newLog {
						if err := wal.Begin(disk, "data/log", time.Now()); err != nil {
							t.Fatal(err)
						}
					}
					alone, err := startFounder(t, o, disk)
					if len(alone) > 0 {
						t.Errorf("deleted segments %d to %d of %d and %s, new log=%v: groups %v are served "+
							"alone, want none", from, to, len(segments), what, newLog, alone)
					}
					if all && err == nil {
						t.Errorf("deleted the whole log and %s, new log=%v: startup "+
							"succeeded, want an error", what, newLog)
					}
				}
			}
		}
	}
}

// Only the manifest is left, so the directory looks as if the node had not joined yet. The cluster
// knows that the node is a member and must reject it.
func TestLostLog_MemberThatHasLostEverythingIsRejected(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		o := c.opts[2]
		c.nodes[2].Close()
		c.nodes[2] = nil
		suite.Eventually(t, "the cluster reports that the node has lost its data", func() bool {
			disk := c.disks[2].CrashClone(nil)
			for _, path := range append(slices.Concat(files(t, disk, "log", ".wal"), files(t, disk, "snapshots", "")), "data/FLOORS", "data/CHECKPOINT") {
				if err := disk.Remove(path); err != nil {
					t.Fatal(err)
				}
			}
			o.FS = disk
			n, err := Open(o)
			if err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			n.network.Advertise("client-2:1", "", "")
			if err = n.Load(t.Context()); err == nil {
				t.Fatal("Load succeeded, want the cluster to reject the node")
			}
			return strings.Contains(err.Error(), "has lost its contents")
		})
	})
}

// A node can catch up and become a voter while its join request is waiting for a slow seed. The
// next seed then mistakes it for a member that has lost its data. Join must succeed anyway.
func TestLostLog_JoinSucceedsIfTheNodeIsAlreadyAVoter(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		n := c.nodes[2]
		suite.Eventually(t, "all seeds list the node as a voter", func() bool {
			return !slices.ContainsFunc(c.nodes, func(seed *Node) bool {
				return !slices.ContainsFunc(seed.meta.View().Meta.Actual, func(r meta.Replica) bool {
					return r.Node == n.dir.Node && r.Role == meta.Voter
				})
			})
		})
		if err := n.member.Join(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

//go:build integration || long

package node

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/salvage"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// This file tests disaster recovery. RecoverLastCopy builds one new data directory from whatever
// directories survive of a lost cluster, taking each key range from the newest readable replica.
// Each test runs a cluster, copies the disks of some of its nodes at various times, and checks the
// data that is salvaged from those copies.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time.
// clusterWithData returns a converged three-node cluster and its contents, part of which exist only
// in snapshots. putMany(want, prefix, n, value) writes n keys and records them in want.
// reserveSplit(p) starts moving half of partition p's slots to a new partition, and returns that
// partition's number.

// A rescueDisk holds copies of several nodes' data directories, named a, b, c and so on, as input
// for RecoverLastCopy.
type rescueDisk struct {
	t     *testing.T
	fs    *vfs.Mem
	paths LastCopyPaths
}

// newRescueDisk copies the data directory of each disk to a new rescueDisk.
func newRescueDisk(t *testing.T, disks ...*vfs.Mem) *rescueDisk {
	d := &rescueDisk{t: t, fs: vfs.NewMem(), paths: LastCopyPaths{To: "data"}}
	for i, disk := range disks {
		d.paths.From = append(d.paths.From, string(rune('a'+i)))
		d.copyTree(disk, "data", d.paths.From[i])
	}
	return d
}

func (d *rescueDisk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *rescueDisk) copyTree(disk *vfs.Mem, from, to string) {
	if names, err := disk.List(from); err == nil {
		d.must(d.fs.MkdirAll(to))
		for _, name := range names {
			d.copyTree(disk, from+"/"+name, to+"/"+name)
		}
		return
	}
	d.must(vfs.ReplaceFile(d.fs, to, string(readFile(d.t, disk, from))))
}

// wantData runs RecoverLastCopy and checks that the resulting node contains want, both with a peer
// address and standalone.
func (d *rescueDisk) wantData(want map[string]string) *LastCopy {
	d.t.Helper()
	report, err := RecoverLastCopy(d.t.Context(), smallOptions(d.fs, wal.Always), d.paths)
	d.must(err)
	if report.Keys != int64(len(want)) {
		d.t.Errorf("RecoverLastCopy() = %+v, want %d keys", report, len(want))
	}
	for _, o := range []Options{peerOptions(d.t, d.fs, wal.Always), smallOptions(d.fs, wal.Always)} {
		o.Partitions = 0
		n := open(d.t, o)
		for key, value := range want {
			if got := lookUp(n.set.Partition([]byte(key)), key); got != value {
				d.t.Errorf("key %s = %.20q, want %.20q", key, got, value)
			}
		}
		closeNode(d.t, n)
	}
	return report
}

// wantError checks that RecoverLastCopy fails with an error that contains text, and does not create
// the target directory.
func (d *rescueDisk) wantError(text string) {
	d.t.Helper()
	_, err := RecoverLastCopy(d.t.Context(), smallOptions(d.fs, wal.Always), d.paths)
	if err == nil || !strings.Contains(err.Error(), text) {
		d.t.Errorf("RecoverLastCopy(%+v) = %v, want an error containing %q", d.paths, err, text)
	}
	if _, err := d.fs.Stat(d.paths.To); err == nil {
		d.t.Error("the target directory exists after RecoverLastCopy failed")
	}
}

// volumeSnapshot gives running node i time to catch up and returns a copy of its disk.
func (c *testCluster) volumeSnapshot(i int) *vfs.Mem {
	time.Sleep(time.Second) // simulated time
	return c.disks[i].CrashClone(nil)
}

// loseGroup returns a copy of disk on which all snapshots of the given partition are corrupt.
func loseGroup(t *testing.T, disk *vfs.Mem, number int) *vfs.Mem {
	disk = disk.CrashClone(nil)
	corruptGroup(t, disk, partition.GroupID(number))
	return disk
}

func TestLastCopy_ThreeOfFiveNodesHaveAllKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 5, wal.Always)
		c.awaitConverged(3)
		want := map[string]string{}
		c.putMany(want, "key-", 40, "old")
		// This copy has only the old values, which must lose to those in the three later copies.
		// With three replicas on five nodes, any three nodes include a replica of every partition.
		stale := c.volumeSnapshot(0)
		c.putMany(want, "key-", 40, "new")
		newRescueDisk(t, stale, c.volumeSnapshot(2), c.volumeSnapshot(3), c.volumeSnapshot(4)).wantData(want)
	})
}

// One copy predates two splits and the other follows them. Recovery must prefer the newer copy, and
// fall back to the older one only for the slots of a partition that is corrupt in the newer copy.
func TestLastCopy_TakesEachSlotFromEitherSideOfASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, older := clusterWithData(t)
		before := c.volumeSnapshot(0)
		child := c.reserveSplit(0)
		c.awaitSplit(0, child)
		c.awaitConverged(3)
		grandchild := c.reserveSplit(child)
		c.awaitSplit(child, grandchild)
		newer := map[string]string{}
		// Write enough to truncate the splits from the log.
		for round := range 8 {
			c.putMany(newer, "key-", 60, strings.Repeat("n", 3000+round))
			snapshotNow(t, c.nodes[1])
		}
		after := c.volumeSnapshot(1)
		newRescueDisk(t, before, after).wantData(newer)

		for _, lost := range []int{0, child, grandchild} {
			want := maps.Clone(newer)
			maps.DeleteFunc(want, func(key, _ string) bool { return c.partitionOf(key) == lost })
			// From the newer copy alone, recovery must omit the corrupt partition's keys and report
			// it as missing.
			corrupt := loseGroup(t, after, lost)
			report := newRescueDisk(t, corrupt).wantData(want)
			if !slices.Equal(report.Missing, []int{lost}) || len(report.Sources[0].Corruption) != 1 {
				t.Errorf("report = %+v, want partition %d corrupt and missing", report, lost)
			}
			// With the older copy as a second source, those keys must return with their old values,
			// and the partition must be reported as behind.
			for key, value := range older {
				if c.partitionOf(key) == lost {
					want[key] = value
				}
			}
			report = newRescueDisk(t, corrupt, before).wantData(want)
			if !slices.Equal(report.Sources[1].Supplies, []int{lost}) || !slices.Contains(report.Behind, lost) {
				t.Errorf("report = %+v, want partition %d to come from the older copy", report, lost)
			}
		}
	})
}

// Two copies have different entries at the same term and index. Recovery must fail until the
// operator prefers one of them.
func TestLastCopy_OperatorResolvesConflictingCopies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 1, wal.Always)
		c.put("key", "common")
		c.powerOff(0)
		common := c.disks[0]
		var forks []*vfs.Mem
		// Both forks use the same terms and indexes.
		for _, value := range []string{"a", "b"} {
			c.setDisk(0, common.CrashClone(nil))
			c.start(0)
			c.put("key", value)
			if _, err := c.nodes[0].meta.Propose(t.Context(), &meta.SetSetting{Key: "note", Value: value}); err != nil {
				t.Fatal(err)
			}
			snapshotNow(t, c.nodes[0])
			c.powerOff(0)
			forks = append(forks, c.disks[0])
		}
		for _, side := range []string{"a", "b"} {
			d := newRescueDisk(t, forks[0], forks[1], common)
			d.wantError("users and settings: a and b; partition ")
			// Copy c is consistent with both forks, so preferring it resolves nothing.
			d.paths.Prefer = []string{"c"}
			d.wantError(salvage.ErrContradiction.Error())
			d.paths.Prefer = []string{side}
			if report := d.wantData(map[string]string{"key": side}); report.MetaFrom != side {
				t.Errorf("MetaFrom = %s, want %s", report.MetaFrom, side)
			}
		}
	})
}

// A transaction is prepared on two partitions, each of which survives in a different directory.
// Recovery must combine the evidence and commit it.
func TestLastCopy_CommitsATransactionSpreadOverDirectories(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := clusterWithData(t)
		for _, number := range []int{1, 2} {
			key := c.nthKey(number, 100)
			// Prepare transaction 1, with timestamp 0, whose participants are partitions 1 and 2.
			// No commit message is ever sent.
			c.mustParticipate(number, prepareSet(1, key, 0, 1, 2))
			want[key] = "new"
		}
		disk := c.volumeSnapshot(1)
		report := newRescueDisk(t, loseGroup(t, disk, 1), loseGroup(t, disk, 2)).wantData(want)
		if report.CommittedBatches != 1 || len(report.Torn) > 0 {
			t.Errorf("report = %+v, want one committed transaction and none torn", report)
		}
	})
}

func TestLastCopy_ChecksItsDirectories(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := clusterWithData(t)
		disk := c.volumeSnapshot(1)
		// Directories of two different clusters must not be combined.
		newRescueDisk(t, disk, startPeers(t, 1, wal.Always).volumeSnapshot(0)).wantError("different clusters")

		// A corrupt log in one copy is reported, but is not fatal if another copy has the data.
		badLog := disk.CrashClone(nil)
		segments, _ := badLog.List("data/log")
		overwrite(t, badLog, "data/log/"+segments[0], 20, []byte("bad header"))
		if report := newRescueDisk(t, badLog, disk).wantData(want); len(report.Sources[0].Corruption) != 1 {
			t.Errorf("reported corruption = %v, want one item for the log", report.Sources[0].Corruption)
		}

		// Group 0, the meta group, stores the users and settings. At least one copy of it must be
		// readable.
		withoutUsers := disk.CrashClone(nil)
		corruptGroup(t, withoutUsers, 0)
		newRescueDisk(t, withoutUsers).wantError("users and settings in a cannot be read")
		d := newRescueDisk(t, withoutUsers, disk)
		d.must(vfs.ReplaceFile(d.fs, "a/snapshots/"+snapshot.FileName(1, 9999)+".tmp", "left by a crash"))
		d.wantData(want)

		// Each key is the error text expected for an invalid combination of paths.
		for text, paths := range map[string]LastCopyPaths{
			"listed twice":         {From: []string{"a", "a"}, To: "new"},
			"must not be modified": {From: []string{"a"}, To: "a/new"},
			"must be one of a":     {From: []string{"a"}, Prefer: []string{"b"}, To: "new"},
		} {
			d.paths = paths
			d.wantError(text)
		}
	})
}

func TestLastCopy_DropsAnEntryOfTheMetaGroup(t *testing.T) {
	disk := vfs.NewMem()
	o := smallOptions(disk, wal.Always)
	o.Cluster = &ClusterOptions{Version: "test"}
	n := open(t, o)
	mustPut(t, n, "key", "value")
	users := &meta.SetUsers{Document: "dropped", Seen: n.meta.View().UsersRevision}
	if _, err := n.meta.Commit(t.Context(), users); err != nil {
		t.Fatal(err)
	}
	at, _ := n.meta.SnapshotState()
	closeNode(t, n)
	d := newRescueDisk(t, disk)
	d.paths.Drop = []EntryID{{0, at.Index}}
	report, err := RecoverLastCopy(t.Context(), smallOptions(d.fs, wal.Always), d.paths)
	d.must(err)
	if report.Keys != 1 || report.Users != "" || report.Dropped[0].Commands[0].Command != "set-users" {
		t.Errorf("RecoverLastCopy() = %+v, want one key, and that the new users are dropped", report)
	}
}

//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// The log can be truncated only after snapshots have been written, so it must leave enough disk
// space free for them. This file tests that a node on a small disk therefore recovers from a full
// log without help.
//
// open(t, smallOptions(disk, policy)) starts a standalone node with four partitions, small log
// segments and the given fsync policy. SetLimit sets the capacity of an in-memory disk. The tests
// mirror each write in a model, a map of the expected contents, and checkRecovers restarts the node
// and compares it with that model. suite.Size chooses between the sizes for normal and long test
// runs.

// smallDisk is a disk size that fits a dozen log segments. The tests write many times that amount,
// and are configured so that the log's size never triggers a snapshot.
const smallDisk = 12 * 32 << 10

// This test overwrites a few keys with much more data than the disk can hold. The log must leave
// enough space for the snapshots that allow it to be truncated, so writes are rejected only
// temporarily.
func TestReservedSpace_LogThatFillsItsDiskIsTruncatedAutomatically(t *testing.T) {
	for _, policy := range policies {
		t.Run(policy.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testAutomaticTruncation(t, policy) })
		})
	}
}

func testAutomaticTruncation(t *testing.T, policy wal.SyncPolicy) {
	disk := vfs.NewMem()
	disk.SetLimit(smallDisk)
	o := smallOptions(disk, policy)
	// Disable the snapshots that log growth would trigger, so that only a lack of disk space can
	// cause one.
	o.SnapshotLogBytes = 1 << 40
	n := open(t, o)
	model := map[string]string{}
	// This key's partition stays idle, and must not prevent log truncation.
	mustPut(t, n, "idle", "written once")
	model["idle"] = "written once"
	rejected := 0
	for i := range suite.Size(1200, 3000) {
		m := put(n, fmt.Sprintf("key-%d", i%20), strings.Repeat(string(rune('a'+i%26)), 1000), command.PutOp{})
		deadline := time.Now().Add(10 * time.Minute) // simulated time
		err := write(t, n, m)
		for ; errors.Is(err, wal.ErrNoSpace) && time.Now().Before(deadline); err = write(t, n, m) {
			rejected++
			time.Sleep(100 * time.Millisecond)
		}
		if err != nil {
			t.Fatalf("write %d failed (%d rejections so far): %v", i, rejected, err)
		}
		m.model(model)
	}
	if n.snapshots.Status().Written == 0 {
		t.Error("test setup: the disk is so large that no snapshot was needed")
	}
	closeNode(t, n)
	checkRecovers(t, disk, policy, canonical(model))
}

// This test fills the log up to its reserve while snapshots cannot be written. One partition in the
// log is idle. It then frees only enough space for snapshots, which must let the node truncate its
// log and accept writes again.
func TestReservedSpace_FullLogIsTruncatedOnceSnapshotsFit(t *testing.T) {
	for _, policy := range policies {
		t.Run(policy.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testFullLogTruncation(t, policy) })
		})
	}
}

func testFullLogTruncation(t *testing.T, policy wal.SyncPolicy) {
	disk := vfs.NewMem()
	var s switchableHook
	s.set(func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.HasPrefix(op.Name, "data/snapshots") {
			return syscall.ENOSPC
		}
		return nil
	})
	disk.SetLimit(2 * smallDisk)
	n := open(t, smallOptions(s.wrap(disk), policy))
	model := map[string]string{}
	tryPut := func(i, size int) error {
		m := put(n, fmt.Sprintf("key-%d", i%20), strings.Repeat("x", size), command.PutOp{})
		err := write(t, n, m)
		if err == nil {
			m.model(model)
		}
		return err
	}
	mustPut(t, n, "idle", "written once")
	model["idle"] = "written once"
	err := error(nil)
	// Write large values until one is rejected, and then fill the remaining space with empty
	// values.
	for _, size := range []int{1000, 0} {
		for i := 0; i == 0 || err == nil; i++ {
			err = tryPut(i, size)
		}
	}
	if free, _, limited := n.log.FreeBytes(); !errors.Is(err, wal.ErrNoSpace) || !limited || free > 100 {
		t.Fatalf("last write returned %v with %d free log bytes, want ErrNoSpace and at most 100", err, free)
	}
	disk.SetLimit(disk.Used() + 2*40_000) // enough for two snapshots of 20 keys
	s.clear()
	for deadline := time.Now().Add(10 * time.Minute); ; time.Sleep(time.Second) { // simulated time
		if err = tryPut(0, 1000); err == nil || time.Now().After(deadline) {
			break
		}
	}
	if err != nil {
		t.Errorf("writes still fail ten minutes after space was freed for snapshots: %v", err)
	}
	closeNode(t, n)
	checkRecovers(t, disk, policy, canonical(model))
}

// Like a standalone node, the nodes of a cluster must truncate their logs automatically when their
// disks fill up.
func TestReservedSpace_FullLogsAreTruncatedInACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		for i := range c.nodes {
			// Leave space for four log segments of 256 KiB. The writes below add up to about four
			// times that.
			c.disks[i].SetLimit(c.disks[i].Used() + 4*256<<10)
		}
		want := map[string]string{}
		for i := range 4000 {
			key := fmt.Sprintf("key-%d", i%20)
			want[key] = strings.Repeat(string(rune('a'+i%26)), 1000)
			c.put(key, want[key]) // retries for up to a minute
		}
		for i, n := range c.nodes {
			if n.snapshots.Status().Written == 0 {
				t.Errorf("test setup: the disk of node %d is so large that no snapshot was needed", i)
			}
		}
		c.awaitReplicated(want)
	})
}

// The log must leave as much disk space free as the snapshots that have not been written yet will
// need.
func TestReservedSpace_IsLeftFreeByTheLog(t *testing.T) {
	n := open(t, smallOptions(vfs.NewMem(), wal.Always))
	for i := range 200 {
		mustPut(t, n, fmt.Sprint("key-", i), strings.Repeat("x", 1000))
	}
	// The node retains two snapshots per partition and has written none yet, so it must reserve
	// space for both.
	appended := int64(n.log.Stats().RecordBytes)
	before := n.files.ReservedBytesAt(appended)
	if before < 2*min(appended, n.set.Limiter.Usage.Used()) {
		t.Errorf("ReservedBytesAt() = %d, want enough for two snapshots of %d bytes", before, appended)
	}
	snapshotNow(t, n)
	mustPut(t, n, "key-0", "x")
	snapshotNow(t, n)
	// Both retained snapshots exist now, so the reservation must shrink to about the size of one.
	// The check allows 64 KiB of slack.
	after := n.files.ReservedBytesAt(int64(n.log.Stats().RecordBytes))
	var total int64
	for _, path := range files(t, n.opts.FS, "snapshots", ".snap") {
		total += int64(len(readFile(t, n.opts.FS, path)))
	}
	if after > total/2+64<<10 || total == 0 {
		t.Errorf("ReservedBytesAt() = %d with %d bytes of snapshots on disk, want about half "+
			"of that at most", after, total)
	}
	closeNode(t, n)
}

//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests when snapshots are written and how they allow the log to be truncated. All
// partitions share one log, so a segment can be deleted only when no partition needs it. A round is
// one pass of the snapshot scheduler over the partitions.
//
// open(t, smallOptions(disk, policy)) starts a standalone node with four partitions, small log
// segments and the given fsync policy. Each segment is one 32 KiB log file. snapshotNow runs a
// round and waits for it. fill applies random writes to both the node and a model, a map of the
// expected contents, and canonical formats the model for comparison with the node's contents.
// FLOORS is the file that records how far the log must reach, which a round updates when it
// truncates the log.

// This test writes to every partition and then to only one. The log must stay bounded even though
// the other partitions receive no new writes.
func TestSnapshot_IdlePartitionDoesNotPinTheLog(t *testing.T) {
	seed := suite.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	model := map[string]string{}
	// mutate applies a random write to the given partition only, or to any partitions if only is
	// -1.
	mutate := func(only int) {
		for {
			m := randomMutation(rng, n)
			if _, hit := m.ops[only]; only >= 0 && (!hit || len(m.ops) > 1) {
				continue
			}
			m.model(model)
			if err := write(t, n, m); err != nil {
				t.Fatalf("seed %d: write failed: %v", seed, err)
			}
			return
		}
	}
	for range 100 {
		mutate(-1)
	}
	var segments int
	for range 8 {
		for range 300 {
			mutate(0)
		}
		snapshotNow(t, n)
		segments = n.log.Stats().Segments
	}
	if segments > 8 {
		t.Errorf("seed %d: the log has %d segments after 8 rounds of snapshots, want at most 8", seed, segments)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = open(t, smallOptions(disk, wal.Always))
	defer n.Close()
	if got := contents(n); got != canonical(model) {
		t.Errorf("seed %d: after a restart, node contains\n%s\nwant\n%s", seed, got, canonical(model))
	}
}

// This test repeatedly requests snapshots of an idle node. The first few rounds shrink the log as
// far as possible, and later rounds must not write anything.
func TestSnapshot_IdleRoundsWriteNothing(t *testing.T) {
	for _, keep := range []int{1, 2, 3} {
		rng := newRand(t)
		disk := vfs.NewMem()
		var changes atomic.Int64
		o := smallOptions(vfs.Inject(disk, func(op vfs.Op) error {
			if op.Kind.Changes() && (strings.Contains(op.Name, "snapshots") || strings.Contains(op.Name, "FLOORS")) {
				changes.Add(1)
			}
			return nil
		}), wal.Always)
		o.SnapshotKeep = keep
		n := open(t, o)
		model := fill(t, n, rng, 1000, map[string]string{})
		before := n.log.Stats()
		// The log is retained back to the oldest of the keep snapshots, so it takes several rounds
		// to shrink.
		for range 2 * keep {
			snapshotNow(t, n)
		}
		settled := changes.Load()
		records := n.log.Stats().Records
		for range 3 {
			snapshotNow(t, n)
		}
		if got := changes.Load() - settled; got != 0 || n.log.Stats().Records != records {
			t.Errorf("keep=%d: idle rounds made %d file changes and appended %d records, want none",
				keep, got, n.log.Stats().Records-records)
		}
		if st := n.log.Stats(); st.LiveBytes > 2*o.LogSegmentBytes {
			t.Errorf("keep=%d: %d of %d log bytes remain, want at most two segments",
				keep, st.LiveBytes, before.LiveBytes)
		}
		if got := len(files(t, disk, "snapshots", ".snap")); got != keep*len(n.set.Present()) {
			t.Errorf("keep=%d: found %d snapshot files for %d partitions, want keep files per partition",
				keep, got, len(n.set.Present()))
		}
		closeNode(t, n)
		o.FS = disk
		n = open(t, o)
		if got := contents(n); got != canonical(model) {
			t.Errorf("keep=%d: after a restart, node contains\n%s\nwant\n%s", keep, got, canonical(model))
		}
		closeNode(t, n)
	}
}

// A snapshot is due when the log's growth exceeds both SnapshotLogBytes and the size of the data.
// Growth is the size of the records since the last successful snapshot. It includes records
// replayed at startup, but not the older log that is retained as a fallback.
func TestSnapshot_LogGrowthTriggersASnapshot(t *testing.T) {
	disk := vfs.NewMem()
	var s switchableHook
	o := smallOptions(s.wrap(disk), wal.Always)
	o.SnapshotLogBytes = 20_000
	n := open(t, o)
	value := strings.Repeat("x", 970) // about 1000 bytes of log each
	puts := func(count int, key func(i int) string) {
		t.Helper()
		for i := range count {
			mustPut(t, n, key(i), value)
		}
	}
	sameKey := func(int) string { return "key" }
	restart := func() {
		t.Helper()
		closeNode(t, n)
		n = open(t, o)
	}
	checkGrown := func(when string, want bool) {
		t.Helper()
		if got := n.snapshots.LogHasGrown(); got != want {
			t.Errorf("%s: LogHasGrown() = %v, want %v", when, got, want)
		}
	}
	puts(15, sameKey)
	// 15 writes are about 15,000 bytes of log, below the setting of 20,000. Another 10 will exceed
	// it.
	checkGrown("below the setting", false)
	restart()
	checkGrown("below the setting, after a restart", false)
	puts(10, sameKey)
	checkGrown("above the setting, across a restart", true)
	restart()
	checkGrown("above the setting, replayed", true)
	s.set(func(op vfs.Op) error {
		// Make the snapshot fail when it is published. That must not reset the growth.
		if op.Kind == vfs.OpRename {
			return syscall.ENOSPC
		}
		return nil
	})
	if err := n.snapshots.Write(t.Context()); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	checkGrown("after a failed snapshot", true)
	s.clear()
	snapshotNow(t, n)
	checkGrown("after a snapshot", false)
	restart()
	checkGrown("after a snapshot and a restart, with the old log retained as a fallback", false)
	puts(15, sameKey)
	checkGrown("15 writes later", false)
	puts(10, sameKey)
	checkGrown("25 writes later", true)
	snapshotNow(t, n)
	// Grow the data beyond SnapshotLogBytes, so that the size of the data becomes the threshold.
	puts(60, func(i int) string { return fmt.Sprint("key-", i) })
	if used := n.set.Limiter.Usage.Used(); used < 40_000 {
		t.Fatalf("test setup: Used() = %d, want at least 40000", used)
	}
	snapshotNow(t, n)
	puts(30, sameKey)
	checkGrown("above the setting, below the data's size", false)
	puts(400, sameKey)
	checkGrown("above the data's size", true)
	closeNode(t, n)
}

// The meta state rarely changes, so its records are at the beginning of the log. They must not
// prevent truncation.
func TestSnapshot_IdleMetaGroupDoesNotPinTheLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			c := startPeers(t, nodes, wal.Always)
			c.awaitConverged(nodes)
			value := strings.Repeat("v", 4<<10)
			for range 12 {
				for i := range 100 {
					c.put(fmt.Sprint("key-", i), value)
				}
				for _, n := range c.nodes {
					snapshotNow(t, n)
				}
			}
			for i, n := range c.nodes {
				// The limit allows for the segments of the two rounds whose snapshots are retained,
				// plus the spare segments.
				if st := n.log.Stats(); st.Segments > 14 {
					t.Errorf("node %d of %d: the log has %d segments after 12 rounds, want at most 14; "+
						"groups blocking truncation: %v", i, nodes, st.Segments, n.log.GroupsBlockingTruncation())
				}
			}
		}
	})
}

func TestCancelSnapshot_AbortsTheRoundAndLosesNothing(t *testing.T) {
	disk := vfs.NewMem()
	o := smallOptions(disk, wal.Always)
	o.SnapshotRate = 1 // a round takes hours
	n := open(t, o)
	if n.snapshots.Cancel() {
		t.Error("Cancel() = true with no snapshot running, want false")
	}
	model := fill(t, n, rand.New(rand.NewPCG(1, 2)), 100, map[string]string{})
	done, err := n.snapshots.Start()
	if err != nil {
		t.Fatal(err)
	}
	suite.Eventually(t, "a file is being written", func() bool { return len(files(t, disk, "snapshots", ".tmp")) > 0 })
	if !n.snapshots.Cancel() {
		t.Fatal("Cancel() = false with a snapshot running, want true")
	}
	if err := done(t.Context()); err != snapshots.ErrCanceled {
		t.Errorf("waiting for the canceled snapshot returned %v, want the cancellation error", err)
	}
	if status := n.snapshots.Status(); status.Running || status.Failed > 0 {
		t.Errorf("Status() = %+v, want no running round and no failures", status)
	}
	closeNode(t, n)
	checkRecovers(t, disk, wal.Always, canonical(model))
}

package datadir

import (
	"errors"
	"math/rand"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// This file checks that a node's data directory survives a power failure at any moment. The
// directory holds one write-ahead log that all groups (here, partitions) share, snapshots of each
// group, and a file named FLOORS. That file stores each group's low watermark, the index up to
// which its log may have been truncated and which recovery must therefore reach.
//
// The tests run on an in-memory disk (newMem). Its CrashClone method returns the files as a power
// failure would leave them. A fixture is an open directory and its log, testWant(3, 1) selects
// three partitions and random seed 1, and recoverIndexes starts up like a node and returns the
// index that each group reaches. Check is the offline checker for a directory.

// powerFailures simulates a power failure before every change to the disk. For each one it records
// the disk image that would survive, along with the indexes that had been acknowledged by then.
type powerFailures struct {
	disk *vfs.Mem

	mu sync.Mutex
	// acked is the highest index that each group has acknowledged as durable. It is guarded by mu.
	acked    map[uint32]uint64
	failures []powerFailure // guarded by mu
}

// A powerFailure is one simulated power failure: the disk operation that it preceded, the disk
// image that survived, and the indexes that had been acknowledged.
type powerFailure struct {
	at    string
	image *vfs.Mem
	acked map[uint32]uint64
}

// hook is a vfs.Inject hook that records a power failure before each change. Every second failure
// retains a random part of the unsynced data.
func (p *powerFailures) hook(op vfs.Op) error {
	if !op.Kind.Changes() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	acked := make(map[uint32]uint64, len(p.acked))
	for g, i := range p.acked {
		acked[g] = i
	}
	rng := rand.New(rand.NewSource(int64(len(p.failures))))
	if len(p.failures)%2 == 0 {
		rng = nil // discard all unsynced data, which is the worst case
	}
	p.failures = append(p.failures, powerFailure{op.Kind.String() + " of " + op.Name, p.disk.CrashClone(rng), acked})
	return nil
}

// verify checks that the disk image passes Check and that recovery finds all acknowledged entries.
// It then corrupts the newest snapshot of every group that has two, and recovers again.
func (c *powerFailure) verify(t *testing.T, i int) {
	if _, err := c.image.Stat(testDir); err != nil {
		// The power failed before the directory was created, so nothing had been acknowledged.
		return
	}
	r, err := Check(c.image, testDir)
	if err != nil || r.Verdict != OK {
		t.Errorf("power failure %d, before %s: Check error = %v, want nil and verdict OK; report:\n%s",
			i, c.at, err, reportText(&r))
	}
	// Recovery modifies the disk, so each attempt works on its own clone of the image.
	complete := c.image.CrashClone(nil)
	c.checkRecovery(t, i, "", complete)
	bad := c.image.CrashClone(nil)
	if corruptNewest(t, bad) {
		c.checkRecovery(t, i, " with the newest snapshots corrupted", bad)
	}
}

// checkRecovery recovers from fs and checks that each group reaches its acknowledged index. i and
// variant identify the case in failure messages.
func (c *powerFailure) checkRecovery(t *testing.T, i int, variant string, fs vfs.FS) {
	reached, err := recoverIndexes(fs, 3)
	if err != nil {
		t.Errorf("power failure %d, before %s%s: startup failed: %v", i, c.at, variant, err)
		return
	}
	for g, want := range c.acked {
		if reached[g] < want {
			t.Errorf("power failure %d, before %s%s: group %d recovered to index %d, want at least %d",
				i, c.at, variant, g, reached[g], want)
		}
	}
}

// corruptNewest corrupts the newest snapshot of each group that has at least two. It reports
// whether there was such a group.
func corruptNewest(t *testing.T, fs vfs.FS) bool {
	dir := testDir + "/snapshots"
	if _, err := fs.Stat(dir); err != nil {
		return false
	}
	infos, err := snapshot.List(fs, dir)
	check(t, err)
	corrupted := false
	for i := 0; i+1 < len(infos); i++ {
		// The list is sorted by group, newest first. Select a group's first snapshot if a second
		// one follows it.
		if infos[i].Group == infos[i+1].Group && (i == 0 || infos[i-1].Group != infos[i].Group) {
			flipBit(t, fs, infos[i].Path)
			corrupted = true
		}
	}
	return corrupted
}

// This test shows why the FLOORS file is needed. Once a group's log has been truncated and its only
// snapshot is deleted, the low watermark is the only evidence that the group ever had data.
func TestCrash_CompletelyLostGroupIsNotMistakenForAnEmptyOne(t *testing.T) {
	fs := newMem(t)
	w := newFixture(t, fs, 3)
	// Write entries 1 through 40 of group 2, snapshot them, and truncate them from the log.
	w.append(2, 1, 40)
	path := w.publish(2, 40)
	w.append(1, 1, 40) // fill up all segments that contain records of group 2
	w.truncate(map[uint32]uint64{2: 40})
	w.close()
	remove(t, fs, path)
	if _, err := recoverIndexes(fs, 3); !errors.Is(err, raftgroup.ErrGap) {
		t.Errorf("startup without the group's snapshot: error = %v, want ErrGap", err)
	}
}

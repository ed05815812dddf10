package datadir

import (
	"errors"
	"math/rand"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file tests how a data directory records that its node belongs to a cluster. Such a node's
// log contains its Raft votes, so Open must not mistake a directory that lost its log for a new
// one. Two files provide the evidence. VEGA, the manifest, holds the cluster ID and the join time.
// FLOORS exists once the log is in use, and holds the "has had peers" marker and each group's low
// watermark, the index up to which its log may have been truncated.
//
// newMem returns an in-memory disk, and open opens testDir on it. testWant(16, 1) returns the
// options for 16 partitions (0 means unspecified) and random seed 1. beginLog creates an empty log,
// and readTree and assertUnchanged verify that no file was modified.

func TestJoin_DirectoryRecordsTheClusterThatItJoins(t *testing.T) {
	fs := newMem(t)
	w := testWant(16, 1)
	w.Cluster = ID{7, 7}
	d := open(t, fs, w)
	// A nonzero w.Cluster (an arbitrary ID here) means that the node was started with --join and
	// has found that cluster.
	if d.Cluster != w.Cluster || d.Node == (ID{}) || d.Joined != d.Manifest.Created ||
		d.Joined.IsZero() || !d.HadPeers() {
		t.Errorf("manifest of a joining node = %+v, want the given cluster ID, a node ID, a join time "+
			"equal to the creation time, and HadPeers() = true", d.Manifest)
	}
	check(t, d.Close())
	text := string(readAll(t, fs, testDir+"/VEGA"))
	if !strings.HasPrefix(text, "vega-directory 1\n") || !strings.Contains(text, "\njoined 2026-01-02T03:04:05Z\n") {
		t.Errorf("want a version 1 manifest with a joined line, got:\n%s", text)
	}
	// Joining again, or starting without --join, opens the existing directory.
	for _, cluster := range []ID{w.Cluster, {}} {
		again := testWant(0, 2)
		again.Cluster = cluster
		e := open(t, fs, again)
		if e.Manifest != d.Manifest || e.Created || !e.HadPeers() {
			t.Errorf("manifest after reopening = %+v, want the existing manifest %+v and HadPeers() = true",
				e.Manifest, d.Manifest)
		}
		check(t, e.Close())
	}
}

// Releases without cluster support must still be able to open the directory of a standalone node.
func TestJoin_StandaloneDirectoryKeepsItsFormat(t *testing.T) {
	fs := newMem(t)
	d := open(t, fs, testWant(16, 1))
	defer d.Close()
	if text := string(readAll(t, fs, testDir+"/VEGA")); !strings.HasPrefix(text, "vega-directory 1\n") || strings.Contains(text, "joined") {
		t.Errorf("want a version 1 manifest without a joined line, got:\n%s", text)
	}
	if !d.Joined.IsZero() || d.HadPeers() {
		t.Errorf("manifest of a standalone node = %+v, want no join time and HadPeers() = false", d.Manifest)
	}
}

func TestJoin_DirectoryOfAnotherClusterIsRejectedWithBothIDs(t *testing.T) {
	fs := newMem(t)
	d := open(t, fs, testWant(16, 1))
	check(t, d.Close())
	before := readTree(t, fs, "/srv")
	w := testWant(0, 2)
	w.Cluster = ID{7, 7}
	_, err := Open(fs, testDir, w)
	if !errors.Is(err, ErrCluster) || !strings.Contains(err.Error(), d.Cluster.String()) || !strings.Contains(err.Error(), w.Cluster.String()) ||
		!strings.Contains(err.Error(), testDir) {
		t.Errorf("Open error = %v, want ErrCluster with both cluster IDs and the directory's path", err)
	}
	assertUnchanged(t, fs, "/srv", before)
}

// TestJoin_ClusteredMarkerIsPermanent interleaves MarkHadPeers and SetLowWatermarks. Both rewrite
// the FLOORS file, and neither may erase what the other wrote.
func TestJoin_ClusteredMarkerIsPermanent(t *testing.T) {
	fs := newMem(t)
	d := open(t, fs, testWant(16, 1))
	beginLog(t, fs, d)
	check(t, d.SetLowWatermarks(map[uint32]uint64{1: 10}))
	check(t, d.MarkHadPeers())
	check(t, d.MarkHadPeers())
	check(t, d.SetLowWatermarks(map[uint32]uint64{0: 5, 1: 12}))
	check(t, d.MarkHadPeers())
	if !d.HadPeers() || d.LowWatermarks()[0] != 5 {
		t.Errorf("HadPeers() = %v, LowWatermarks() = %v; want true, and 5 for group 0",
			d.HadPeers(), d.LowWatermarks())
	}
	check(t, d.Close())
	d = open(t, fs, testWant(16, 1))
	defer d.Close()
	if !d.HadPeers() || d.LowWatermarks()[0] != 5 || d.LowWatermarks()[1] != 12 {
		t.Errorf("after a restart, HadPeers() = %v, LowWatermarks() = %v; want true, 5 for group 0 "+
			"and 12 for group 1", d.HadPeers(), d.LowWatermarks())
	}
}

// TestJoin_DirectoryThatLostItsLogIsRejectedAndLeftUnchanged deletes the log of a directory. Each
// case but the last first calls a method that creates the FLOORS file, the marker from which Open
// learns that a log once existed.
func TestJoin_DirectoryThatLostItsLogIsRejectedAndLeftUnchanged(t *testing.T) {
	for name, c := range map[string]struct {
		use     func(*Dir) error
		wantErr bool
	}{
		"in use":               {(*Dir).MarkInUse, true},
		"clustered":            {(*Dir).MarkHadPeers, true},
		"low watermark raised": {func(d *Dir) error { return d.SetLowWatermarks(map[uint32]uint64{3: 9}) }, true},
		// Without a marker, the loss cannot be detected. The same is true for the directory of an
		// older server that never wrote a snapshot.
		"not yet in use": {func(*Dir) error { return nil }, false},
	} {
		t.Run(name, func(t *testing.T) {
			fs := newMem(t)
			d := open(t, fs, testWant(16, 1))
			beginLog(t, fs, d)
			check(t, c.use(d))
			check(t, d.Close())
			check(t, open(t, fs, testWant(16, 2)).Close()) // it opens while the log exists
			remove(t, fs, logFiles(t, fs)...)
			before := readTree(t, fs, "/srv")
			d, err := Open(fs, testDir, testWant(16, 3))
			if !c.wantErr {
				check(t, err)
				check(t, d.Close())
				return
			}
			if !errors.Is(err, ErrLogLost) || !strings.Contains(err.Error(), testDir) || !strings.Contains(err.Error(), "--join") {
				t.Errorf("Open error = %v, want ErrLogLost with the directory's path and a mention of --join", err)
			}
			assertUnchanged(t, fs, "/srv", before)
			// The result must be the same if the log directory itself is gone.
			check(t, fs.Remove(testDir+"/log"))
			if _, err := Open(fs, testDir, testWant(16, 3)); !errors.Is(err, ErrLogLost) {
				t.Errorf("without the log directory: Open error = %v, want ErrLogLost", err)
			}
		})
	}
}

// This test simulates a power failure before every change that the first startup makes to the disk.
// The node must always be able to start afterward. Once a startup has completed, however, the node
// must not start without its log.
func TestJoin_PowerFailureDuringFirstStartupIsNotMistakenForALostLog(t *testing.T) {
	for _, join := range []bool{false, true} {
		disk := newMem(t)
		// Before each write, p.hook adds to p.failures an image of the disk as a power failure
		// would leave it.
		p := &powerFailures{disk: disk, acked: map[uint32]uint64{}}
		fs := vfs.Inject(disk, p.hook)
		w := testWant(3, 1)
		if join {
			w.Cluster = ID{5}
		}
		firstStart := func(fs vfs.FS, w Want) error {
			d, err := Open(fs, testDir, w)
			if err != nil {
				return err
			}
			defer d.Close()
			log, err := wal.Open(wal.Options{FS: fs, Dir: d.LogDir(), SegmentBytes: segmentBytes, MaxRecordBytes: 4 << 10},
				func(wal.Record) error { return nil })
			if err != nil {
				return err
			}
			return errors.Join(d.MarkInUse(), log.Close())
		}
		check(t, firstStart(fs, w))
		p.mu.Lock()
		failures := p.failures
		p.mu.Unlock()
		// marked records whether any power failure came after MarkInUse had created the FLOORS
		// file.
		marked := false
		for i, c := range failures {
			r, err := Check(c.image, testDir)
			if _, statErr := c.image.Stat(testDir); statErr == nil && (err != nil || r.Verdict != OK) {
				t.Errorf("power failure %d, before %s: Check error = %v, want nil and verdict OK; report:\n%s",
					i, c.at, err, reportText(&r))
			}
			_, err = c.image.Stat(testDir + "/FLOORS")
			marked = marked || err == nil
			// The interrupted startup must succeed when it is repeated.
			w.Rand = rand.New(rand.NewSource(int64(i)))
			if err := firstStart(c.image, w); err != nil {
				t.Errorf("power failure %d, before %s: startup failed: %v", i, c.at, err)
				continue
			}
			// Now that a startup has completed, the loss of the log must be detected.
			remove(t, c.image, logFiles(t, c.image)...)
			left := c.image.CrashClone(nil)
			if err := firstStart(left, w); !errors.Is(err, ErrLogLost) {
				t.Errorf("power failure %d, before %s: later startup without the log: error = %v, want ErrLogLost",
					i, c.at, err)
			}
		}
		if !marked {
			t.Error("no disk image contains FLOORS, so the test does not cover the in-use marker")
		}
	}
}

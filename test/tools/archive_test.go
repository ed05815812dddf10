//go:build integration || long

package tools

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/background"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover the archive, the continuous backup that nodes upload to an object store. For
// each partition it holds base snapshots and the log records that follow them, so that any point in
// time can be restored. A gap is a range of records that is missing. The archive forks into two
// timelines when nodes with diverging histories upload to it. Records are uploaded from the change
// log, a node's on-disk history of recent writes.
//
// The fixture w (an archiveEnv) holds an in-memory object store and a client. Its nodes have two
// partitions, with key "a" in partition 1 and key "b" in partition 0:
//   - w.set changes a cluster setting. Setting "archive" starts the uploads, and w.awaitUploads
//     waits until they include all earlier writes.
//   - w.write(v) sets both keys to v in one transaction, and returns a time just after the write.
//   - w.expect(target, v) restores the archive to a point in time and checks that both keys equal
//     v. w.valuesAt returns the two values instead, as in "[v] [v]".
//   - w.failPaths(s) fails the requests whose path contains s, until w.heal is called. Partition 1
//     is stored under "p00001", and w.files(1, suffix) lists its objects.
//   - w.problems verifies the archive, and w.latest returns the plan for restoring the newest
//     state.
//
// bubble.Test runs a test on a simulated clock and network, so sleeps and timeouts take no real
// time. must(v, err) returns v and panics on an error; must(0, err) checks a lone error.

const archivedLibrary = "#!lua name=lib\nredis.register_function('hello', function() return 'world' end)"

// After its node is gone, the archive must still provide the FLUSHALL event and the state before
// it, and a new node must be able to import all keys and functions from it.
func TestArchive_RestoresAllDataOfALostSingleNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		dataDir := t.TempDir()
		node := w.start(dataDir)
		w.set("archive", archiveURL)
		w.write("early")
		// Flush sends FLUSHALL, which the archive records as an event.
		must(0, w.db.FlushAll(t.Context()))
		w.awaitUploads()
		vegadbtest.Stop(t, node)

		node = w.start(dataDir)
		w.awaitUploads()
		w.do("FUNCTION", "LOAD", archivedLibrary)
		w.do("HSET", "h", "field", "value")
		w.do("EVAL", "for i = 1, 6 do redis.call('APPEND', KEYS[1], string.rep('x', 100000)) end", "1", "large")
		w.write("last")
		w.awaitUploads()
		vegadbtest.Stop(t, node)

		past := undo.FromArchive(w.open())
		events := must(past.Events(t.Context()))
		if len(events) != 1 || events[0].Command != "FLUSHALL" || events[0].User != "default" {
			t.Fatalf("Events() = %+v, want one FLUSHALL by the default user", events)
		}
		w.expect(events[0].Before(), "early")
		if err := w.problems(); err != nil {
			t.Error(err)
		}

		// Import the archive into a new node with a different number of partitions. That node is a
		// new cluster, so it must not upload to the same archive.
		w.start(t.TempDir(), func(c *vegadb.Config) { c.Import, c.Partitions = archiveURL+"/", 3 })
		got := w.do("GET", "a") + w.do("HGET", "h", "field") + w.do("STRLEN", "large") + w.do("FCALL", "hello", "0")
		if want := "$4\r\nlast\r\n$5\r\nvalue\r\n:600000\r\n$5\r\nworld\r\n"; got != want {
			t.Errorf("replies after the import = %q, want %q", got, want)
		}
		w.expectError(w.trySet("archive", archiveURL), "is the archive of another cluster")

		// The imported keys do not appear in any log record, so the new archive needs base
		// snapshots.
		directory := t.TempDir()
		w.dir = backup.Local(vfs.OS(), directory)
		w.set("archive", directory)
		w.awaitUploads()
		w.expect(undo.Latest(), "last")
	})
}

func TestArchive_IdleNodeUploadsOnlyProgressReports(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		w.start(t.TempDir())
		w.set("archive", archiveURL)
		w.write("1")
		w.awaitUploads()
		var uploads atomic.Int64
		w.inject(func(path string) error {
			// Directories and progress reports have no file extension, so they are not counted.
			if strings.Contains(path, ".") {
				uploads.Add(1)
			}
			return nil
		})
		w.awaitUploads()
		w.awaitUploads()
		if n := uploads.Load(); n > 0 {
			t.Errorf("an idle node uploaded %d objects, want 0", n)
		}
	})
}

func TestSetting_RejectsAnUnusableArchiveLocation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		w.start(t.TempDir())
		w.expectError(w.trySet("archive", "relative/path"), "absolute path")
		w.failPaths("")
		w.expectError(w.trySet("archive", archiveURL), errDown.Error())
		w.heal()
		must(w.dir.Make())
		archiveObject{w.dir, "notes.txt"}.replace(nil)
		w.expectError(w.trySet("archive", archiveURL), "is not empty")

		w.start(t.TempDir(), func(c *vegadb.Config) { c.ObjectStore = nil })
		w.expectError(w.trySet("archive", archiveURL), "does not support object storage")
		w.start(t.TempDir(), func(c *vegadb.Config) { c.History = 0 })
		w.expectError(w.trySet("archive", archiveURL), "keeps no change log")
	})
}

// While the object store is down and clients keep writing, a partition splits and a node stops.
// Once the store is back, the archive must catch up and restore every acknowledged write.
func TestArchive_CatchesUpAfterAnOutageAFailoverAndASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		cluster := vegadbtest.StartCluster(t, 3, w.useStore)
		w.connect(cluster.Addrs()...)
		w.set("archive", archiveURL)
		w.awaitUploads()
		seed := suite.Seed(t)
		work := background.Start(t, w.db, background.Options{Seed: seed, Pause: 40 * time.Millisecond})
		work.Await(20)

		w.failPaths("")
		w.awaitError(errDown.Error())
		suite.EventuallySucceeds(w, func() error {
			topology, err := w.db.Topology(t.Context())
			if err != nil || len(topology.Partitions) > 2 {
				return err
			}
			_, err = w.db.Admin(t.Context(), []byte(`{"op":"split","partition":1,"force":true}`))
			return fmt.Errorf("the partition has not split yet: %v", err)
		})
		suite.EventuallySucceeds(w, func() error { return cluster.WaitSettled(t.Context()) })
		must(0, cluster.Stop(t.Context(), 0))
		work.Await(20)
		w.heal()
		work.Stop()
		w.awaitUploads()

		// On a busy machine, a replica may have skipped over the split by installing a snapshot.
		// That leaves a gap in the archive, which the reader reports.
		r := w.open()
		since, _ := changelog.Reach(len(r.Ends), r.Spans, nil)
		if gaps := r.Gaps(); len(gaps) > 0 || since > work.Began.UnixMilli() {
			t.Log("gaps:", gaps, "since:", since)
			if strings.Contains(fmt.Sprint(gaps), "partition 0") {
				t.Error("partition 0 has a gap although it was not split")
			}
		} else {
			work.CheckPoints(undo.FromArchive(r), 8)
		}
		state := must(checker.Restored(t.Context(), undo.FromArchive(r), undo.Latest()))
		if err := work.Check(state, work.Ended, time.Now()); err != nil {
			t.Error(err)
		}
	})
}

// Some writes are never uploaded, and the node's change log is then deleted. The archive must
// report the gap, and become restorable again once a new base snapshot has been uploaded.
func TestArchive_ReportsAGapAndHealsIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		dataDir := t.TempDir()
		node := w.start(dataDir)
		w.set("archive", archiveURL)
		before := w.write("before")
		w.write("last archived")
		w.awaitUploads()
		w.failPaths("")
		inGap := w.write("never archived")
		w.write("only in a base")
		// After the snapshot, the two blocked writes exist as records only in the change log, which
		// is then deleted.
		must(0, node.Snapshot(t.Context()))
		vegadbtest.Stop(t, node)
		must(0, os.RemoveAll(dataDir+"/history"))

		// Records continue to be uploaded while the base upload is blocked, but they cannot be
		// restored without the base.
		release := make(chan struct{})
		unblock := sync.OnceFunc(func() { close(release) })
		defer unblock()
		w.inject(func(path string) error {
			if strings.HasSuffix(path, ".snap") {
				<-release
			}
			return nil
		})
		w.start(dataDir)
		for range 2 {
			count := len(w.files(0, ".records"))
			w.write("after")
			suite.EventuallySucceeds(w, func() error {
				if len(w.files(0, ".records")) == count {
					return errors.New("no new records were uploaded while the base is blocked")
				}
				return nil
			})
		}
		_, err := w.valuesAt(undo.Latest())
		w.expectError(err, "has a gap")
		w.expectError(w.problems(), "onward can be restored")
		w.awaitStatus(func(s *wire.ArchiveStatus) bool { return !s.Complete && s.LagMs > 0 })

		unblock()
		w.awaitUploads()
		w.expect(undo.Latest(), "after")
		// Times on either side of the gap can now be restored, but times inside it never can.
		w.expect(undo.At(before), "before")
		_, err = w.valuesAt(undo.At(inGap))
		w.expectError(err, "has a gap")
		w.expectError(w.problems(), "partition 1 has a gap")
	})
}

// Shortening archive-keep deletes the old records. The latest state must remain restorable from the
// base snapshots, and corruption in a base must be detected.
func TestRetention_DeletesOnlyWhatIsTooOld(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		node := w.start(t.TempDir())
		w.set("archive", archiveURL)
		old := w.write("old")
		w.write("new")
		w.awaitUploads()
		w.expect(undo.At(old), "old")
		w.set("archive-keep", "1s")
		suite.EventuallySucceeds(w, func() error {
			if left := slices.Concat(w.files(0, ".records"), w.files(1, ".records")); len(left) > 0 {
				return fmt.Errorf("%d expired objects remain", len(left))
			}
			return nil
		})
		w.set("archive-keep", "1h")
		w.expect(undo.Latest(), "new")
		_, err := w.valuesAt(undo.At(old))
		w.expectError(err, "has a gap")

		vegadbtest.Stop(t, node)
		if err := w.problems(); err != nil {
			t.Error(err)
		}
		// Flip one bit in a base snapshot. Both verification and a restore must name it.
		base := w.files(0, ".snap")[0]
		content := base.read()
		content[len(content)/2] ^= 1
		base.replace(content)
		w.expectError(w.problems(), base.dir.Path(base.name)+" is corrupt")
		_, err = w.valuesAt(undo.Latest())
		w.expectError(err, base.name)
	})
}

// Each case deletes or truncates part of the archive while the node is running. The node must
// notice and upload enough to make the latest state restorable again.
func TestArchive_ReplacesALostObjectWithinTenSeconds(t *testing.T) {
	remove := func(f archiveObject) { must(0, f.dir.Remove(f.name)) }
	truncate := func(f archiveObject) { f.replace(f.read()[:len(f.read())/2]) }
	for name, lose := range map[string]func(w *archiveEnv){
		// The marker is the file at the top of the archive that identifies it.
		"half a marker":   func(w *archiveEnv) { truncate(archiveObject{w.dir, must(w.dir.List())[0]}) },
		"half a snapshot": func(w *archiveEnv) { truncate(w.files(1, ".snap")[0]) },

		"marker":      func(w *archiveEnv) { remove(archiveObject{w.dir, must(w.dir.List())[0]}) },
		"base":        func(w *archiveEnv) { remove(w.files(1, ".base")[0]) },
		"snapshot":    func(w *archiveEnv) { remove(w.files(1, ".snap")[0]) },
		"records":     func(w *archiveEnv) { remove(w.files(1, ".records")[0]) },
		"last object": func(w *archiveEnv) { remove(w.files(1, ".records")[len(w.files(1, ".records"))-1]) },
		"partition": func(w *archiveEnv) {
			removeAll(w.dir.Sub("p00001"))
			remove(archiveObject{w.dir, "p00001"})
		},
		"functions":  func(w *archiveEnv) { removeAll(w.dir.Sub("functions")) },
		"progress":   func(w *archiveEnv) { removeAll(w.dir.Sub("progress")) },
		"everything": func(w *archiveEnv) { removeAll(w.dir) },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			w := newArchiveEnv(t)
			w.start(t.TempDir())
			w.write("in the base")
			w.set("archive", archiveURL)
			for _, value := range []string{"1", "2", "3"} {
				w.awaitUploads()
				w.write(value)
			}
			w.awaitUploads()
			lose(w)
			lostAt := time.Now()
			suite.EventuallySucceeds(w, func() error {
				time.Sleep(200 * time.Millisecond) // simulated time; each restore costs real time
				if got, err := w.valuesAt(undo.Latest()); got != "[3] [3]" {
					return fmt.Errorf("%s, %v", got, err)
				}
				if moment, _ := w.latest().Complete(); !moment.After(lostAt) {
					return fmt.Errorf("the archive is only complete up to %v", moment)
				}
				return nil
			})
			if took := time.Since(lostAt); took > 10*time.Second {
				t.Errorf("replacing the lost object took %v, want at most 10s", took)
			}
			w.awaitUploads()
		})
	}
}

// A node is restarted from an old copy of its data directory, which forks the archive. Both
// timelines must stay restorable, and archiving must resume on the one that the operator chooses.
func TestArchive_KeepsBothTimelinesAfterARollback(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		dataDir := t.TempDir()
		copied := t.TempDir()
		node := w.start(dataDir)
		w.set("archive", archiveURL)
		w.write("shared")
		vegadbtest.Stop(t, node)
		must(0, os.CopyFS(copied, os.DirFS(dataDir)))
		node = w.start(dataDir)
		w.write("original")
		w.awaitUploads()
		vegadbtest.Stop(t, node)

		w.failPaths("") // until the copy's log is longer than the archive
		node = w.start(copied)
		for range 3 {
			w.write("copy")
		}
		w.heal()
		w.awaitProblem("it has forked")
		timelines := w.awaitFork()
		for i, value := range []string{"copy", "original"} {
			w.timeline = timelines[i]
			w.expect(undo.Latest(), value)
		}

		// Choose the copy's timeline. The original's, which w.timeline still selects, must remain
		// restorable.
		must(0, archive.Choose(t.Context(), w.dir, timelines[0]))
		w.awaitUploads()
		w.expect(undo.Latest(), "original")
		vegadbtest.Stop(t, node)
		w.start(copied)
		w.write("chosen")
		w.awaitUploads()
		w.timeline = ""
		w.expect(undo.Latest(), "chosen")
		if err := w.problems(); err != nil {
			t.Error(err)
		}
	})
}

// A node and a copy of it run at the same time. In each partition, one node's log extends the
// other's, so they never disagree about an index. The archive must still detect the fork and keep
// their writes apart.
func TestArchive_DoesNotMixACopyWithItsRunningOriginal(t *testing.T) {
	for name, wantB := range map[string]string{"the original is idle": "shared",
		"the original writes to another partition": "original"} {
		bubble.Run(t, name, func(t *testing.T) {
			w := newArchiveEnv(t)
			dataDir := t.TempDir()
			copied := t.TempDir()
			node := w.start(dataDir)
			w.set("archive", archiveURL)
			w.write("shared")
			vegadbtest.Stop(t, node)
			must(0, os.CopyFS(copied, os.DirFS(dataDir)))
			copyNode := w.start(copied)
			w.awaitUploads()
			copyDB := w.db
			w.start(dataDir)
			w.awaitUploads()
			must(copyDB.Put(t.Context(), "a", []byte("trial")))
			if wantB != "shared" {
				w.do("SET", "b", wantB)
			}
			w.awaitProblem("it has forked")
			vegadbtest.Stop(t, copyNode)
			stoppedAt := time.Now()
			// Wait for the original to report again, which makes its timeline the newest.
			suite.EventuallySucceeds(w, func() error {
				w.timeline = w.awaitFork()[0]
				if moment, _ := w.latest().Complete(); !moment.After(stoppedAt) {
					return errors.New("the original has not reported since the copy stopped")
				}
				return nil
			})

			must(0, archive.Choose(t.Context(), w.dir, w.timeline))
			w.awaitUploads()
			w.timeline = ""
			if got, err := w.valuesAt(undo.Latest()); got != "[shared] ["+wantB+"]" {
				t.Errorf("restored values = %s, %v; want only the original's writes", got, err)
			}
		})
	}
}

// The store loses one snapshot upload in each of three writers: the archive, a backup, and a backup
// composed from the archive. Each must start the upload again.
func TestUpload_RestartsIfTheStoreLosesIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		w.start(t.TempDir())
		w.write("1")
		loseOnce := func(part string) {
			var lost atomic.Bool
			w.inject(func(path string) error {
				if strings.Contains(path, part) && strings.HasSuffix(path, ".snap") && !lost.Swap(true) {
					return backup.ErrUploadLost
				}
				return nil
			})
		}
		loseOnce("p00001")
		w.set("archive", archiveURL)
		w.awaitUploads()
		w.expect(undo.Latest(), "1")

		disk := vfs.NewMem()
		loseOnce("taken")
		must(backup.Take(t.Context(), w.db, faultyFolder{backup.Local(disk, "/taken"), w}, backup.Options{}))
		loseOnce("composed")
		plan := must(undo.FromArchive(w.open()).Plan(t.Context(), undo.Latest()))
		must(plan.Write(t.Context(), faultyFolder{backup.Local(disk, "/composed"), w},
			undo.Selection{}, backup.Options{}))
		for _, dir := range []string{"/taken", "/composed"} {
			checkEntries(t, contents(t, open(t, disk, dir)), map[string]string{"a": "1", "b": "1"})
		}
	})
}

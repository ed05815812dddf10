//go:build integration || long

package tools

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/background"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests check what can be restored from an incomplete or corrupt archive. The archive is the
// continuous backup: for each partition, it holds base snapshots and the log records that follow
// them. Each node also uploads progress reports, which state how far the archive is complete.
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

// A base snapshot of partition 1 contains its half of a transaction, but the other half never
// reaches the archive. A restore must not use that base, or it would apply only part of the
// transaction.
func TestRestore_SkipsABaseWithAPartialTransaction(t *testing.T) {
	for name, nodes := range map[string]int{"a single node": 1, "a cluster": 2, "a node joins": 1} {
		bubble.Run(t, name, func(t *testing.T) {
			w := newArchiveEnv(t)
			mode := inprocess.StandaloneIfAlone(nodes)
			if name == "a node joins" {
				mode = func(*vegadb.Config) {}
			}
			cluster := vegadbtest.StartCluster(t, nodes, w.useStore, mode)
			w.connect(cluster.Addrs()...)
			w.set("archive", archiveURL)
			w.awaitUploads()
			suite.EventuallySucceeds(w, func() error { return w.tryWrite("whole") })
			suite.EventuallySucceeds(w, func() error {
				if got, err := w.valuesAt(undo.Latest()); got != "[whole] [whole]" {
					return fmt.Errorf("%s, %v", got, err)
				}
				return nil
			})
			// Block the uploads of partition 0, so that only partition 1's half of the next write
			// is archived.
			w.failPaths("p00000")
			suite.EventuallySucceeds(w, func() error { return w.tryWrite("torn") })
			if name == "a node joins" {
				must(cluster.Add())
				must(0, cluster.WaitSettled(t.Context()))
			}
			written := time.Now().Add(background.ClockError).UnixMilli()
			// Shorten the retention period to force new bases, and wait for one that contains the
			// partial transaction.
			w.set("archive-keep", "1s")
			suite.EventuallySucceeds(w, func() error {
				_, _ = w.db.Put(t.Context(), "{a}more", nil) // a new base requires new records
				isNew := func(f archiveObject) bool {
					return must(strconv.ParseInt(strings.Split(f.name, "-")[3], 10, 64)) > written
				}
				if !slices.ContainsFunc(w.files(1, ".base"), isNew) {
					return errors.New("partition 1 has no new base")
				}
				return nil
			})
			w.expect(undo.Latest(), "whole")
		})
	}
}

// The test removes or corrupts one object at a time. Verification must name the problem, and a
// restore that needs the object must fail.
func TestReader_ReportsAMissingOrCorruptObject(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		node := w.start(t.TempDir())
		w.set("archive", archiveURL)
		w.awaitUploads()
		for _, value := range []string{"1", "2"} {
			w.write(value)
			w.awaitUploads()
		}
		vegadbtest.Stop(t, node)
		objects := w.files(1, ".records")
		newest := objects[len(objects)-1]
		// Remove the newest records and the progress report in turn. Each map key is the error that
		// verification must report.
		reportName := must(w.dir.Sub("progress").List())[0]
		for text, f := range map[string]archiveObject{
			"is missing its newest records": newest, "progress contains no report": {w.dir.Sub("progress"), reportName},
		} {
			content := f.read()
			must(0, f.dir.Remove(f.name))
			w.expectError(w.problems(), text)
			f.replace(content)
		}

		// Corrupt an object in the middle of the log in four ways, and then remove it, which leaves
		// a gap.
		f := objects[len(objects)-2]
		content := f.read()
		for name, corrupt := range map[string][]byte{
			"cut": content[:len(content)-1], "empty": nil, "from another partition": w.files(0, ".records")[1].read(),
			"changed": slices.Concat(content[:5], []byte{content[5] ^ 1}, content[6:]),
		} {
			t.Log(name)
			f.replace(corrupt)
			_, err := w.valuesAt(undo.Latest())
			w.expectError(err, f.dir.Path(f.name)+" is corrupt")
			w.expectError(w.problems(), f.dir.Path(f.name)+" is corrupt")
		}
		must(0, f.dir.Remove(f.name))
		_, err := w.valuesAt(undo.Latest())
		w.expectError(err, "partition 1 has a gap")
		w.expectError(w.problems(), "partition 1 has a gap")

		// Finally, remove all of the partition's records.
		for _, f := range w.files(1, ".records") {
			must(0, f.dir.Remove(f.name))
		}
		_, err = w.valuesAt(undo.Latest())
		w.expectError(err, "partition 1 has a gap")
		w.expectError(w.problems(), "partition 1 has no base")
	})
}

// A split creates a partition whose uploads all fail. The reader must notice that the partition is
// missing, although the archive has no object for it.
func TestReader_ReportsAChildPartitionWithoutObjects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		w.connect(vegadbtest.StartCluster(t, 3, w.useStore).Addrs()...)
		w.set("archive", archiveURL)
		w.write("before")
		w.awaitUploads()
		// Ends has one entry per partition, so its length is the number of the next partition.
		child := len(w.open().Ends)
		w.failPaths(fmt.Sprintf("p%05d", child))
		split(w, w.db, 0)
		suite.EventuallySucceeds(w, func() error {
			if err := w.problems(); !strings.Contains(fmt.Sprint(err), fmt.Sprint("partition ", child)) {
				return fmt.Errorf("Verify reported %v, want a problem that names the new partition", err)
			}
			return nil
		})
		if w.latest().Warning() == "" {
			t.Error("the restore plan does not warn that writes may be missing")
		}
	})
}

// A restore plan reports the latest time up to which every partition is complete. An idle partition
// must not hold that time back, but a partition whose uploads fail must.
func TestRestore_ReportsTheLatestCompleteTime(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		bubble.Run(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			w := newArchiveEnv(t)
			w.connect(vegadbtest.StartCluster(t, nodes, w.useStore, inprocess.StandaloneIfAlone(nodes)).Addrs()...)
			w.set("archive", archiveURL)
			w.write("1")
			w.awaitUploads()
			// Write only to partition 0, so that partition 1 is idle.
			idleSince := time.Now()
			w.do("SET", "b", "2")
			suite.EventuallySucceeds(w, func() error {
				if moment, _ := w.latest().Complete(); !moment.After(idleSince) {
					return errors.New("the idle partition still holds back the latest complete time")
				}
				return nil
			})

			// Now block partition 1's uploads and write to it. The complete time must stay before
			// that write, however far partition 0 advances.
			w.failPaths("p00001")
			w.do("SET", "a", "lost")
			lostAt := time.Now().Add(background.ClockError)
			w.awaitProblem(errDown.Error())
			suite.EventuallySucceeds(w, func() error {
				w.do("SET", "b", "later")
				plan := w.latest()
				if moment, limited := plan.Complete(); !limited || moment.After(lostAt) {
					t.Fatalf("the plan claims to be complete up to %v, but is missing a write from %v",
						moment, lostAt)
				}
				text := plan.Describe() + plan.Warning()
				if !strings.Contains(text, "some have later writes") || !strings.Contains(text, "partitions [1]") {
					return errors.New(text)
				}
				return nil
			})
		})
	}
}

// The "progress" directory holds the nodes' progress reports. Without them, a restore still works
// but must warn.
func TestRestore_WarnsIfTheReportsAreLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		node := w.start(t.TempDir())
		w.set("archive", archiveURL)
		w.write("1")
		w.awaitUploads()
		vegadbtest.Stop(t, node)
		removeAll(w.dir.Sub("progress"))
		if warning := w.latest().Warning(); !strings.Contains(warning, "timelines") {
			t.Errorf("Warning() = %q, want it to mention timelines", warning)
		}
	})
}

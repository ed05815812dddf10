//go:build integration || long

package tools

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests check that the cluster status reports the archive (the continuous backup in an object
// store) as healthy only if it can really be restored. Restoring a partition requires its base, a
// snapshot from which the uploaded log records continue.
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
//   - w.awaitError and w.awaitProblem wait until the status field of that name contains a text.
//
// bubble.Test runs a test on a simulated clock and network, so sleeps and timeouts take no real
// time.

func TestStatus_WaitsForTheBaseOfAPartitionThatWasJustSplitOff(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		w.connect(vegadbtest.StartCluster(t, 3, w.useStore).Addrs()...)
		w.write("before")
		split(w, w.db, 0)
		// The split created partition 2. Fail only the upload of its snapshot.
		w.inject(func(path string) error {
			if strings.Contains(path, "p00002") && strings.HasSuffix(path, ".snap") {
				return errDown
			}
			return nil
		})
		w.set("archive", archiveURL)
		suite.EventuallySucceeds(w, func() error {
			if len(w.files(0, ".base")) == 0 {
				return errors.New("the parent partition has no base yet")
			}
			return nil
		})
		w.awaitError("upload a base snapshot of partition 2")
		// Watch the status for long enough that every partition makes an upload pass.
		for end := time.Now().Add(1500 * time.Millisecond); time.Now().Before(end); {
			w.awaitStatus(func(s *wire.ArchiveStatus) bool {
				if s.Complete {
					t.Fatal("the status reports a complete archive, but the new partition cannot be restored")
				}
				return true
			})
		}
		w.heal()
		w.awaitUploads()
		w.expect(undo.Latest(), "before")
	})
}

func TestStatus_FailsUntilALostObjectIsReplaced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		w.start(t.TempDir())
		w.set("archive", archiveURL)
		w.write("1")
		w.awaitUploads()
		// Delete partition 1 from the archive, and block the snapshot that would replace it until
		// heal is called.
		w.failPaths(".snap")
		removeAll(w.dir.Sub("p00001"))
		w.awaitProblem("partition 1")
		w.heal()
		w.awaitUploads()
		w.expect(undo.Latest(), "1")
	})
}

func TestStatus_FailsUntilANewLocationHasItsFirstUploads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		w.start(t.TempDir())
		w.write("1")
		w.set("archive", archiveURL)
		// As soon as the status reports no problem, a restore must work without further waiting.
		w.awaitStatus(func(s *wire.ArchiveStatus) bool { return s.Problem == "" })
		w.expect(undo.Latest(), "1")
	})
}

// Each node sees its own directory that contains only the marker file that identifies the archive,
// as could happen after a lost mount. Every node therefore finds everything that it uploaded, yet
// the status must still report a problem.
func TestStatus_FailsIfTheNodesSeeDifferentDirectories(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		open := func(context.Context, string) (backup.Folder, error) {
			names := must(w.dir.List())
			if len(names) == 0 {
				return w.dir, nil
			}
			private := backup.Local(vfs.NewMem(), "/archive")
			must(private.Make())
			archiveObject{private, names[0]}.replace(archiveObject{w.dir, names[0]}.read())
			return private, nil
		}
		cluster := vegadbtest.StartCluster(t, 2, w.useStore, func(c *vegadb.Config) { c.ObjectStore = open })
		w.connect(cluster.Addrs()...)
		w.set("leaders", "spread") // only leaders upload
		w.set("archive", archiveURL)
		w.awaitProblem("all nodes must have access to the same location")
	})
}

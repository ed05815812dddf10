//go:build integration || long

package clientcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// An archive is a directory to which a cluster continuously copies its writes. It allows the data
// to be restored as of an earlier time, even if the cluster itself has been lost.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. run executes vega-client in process, and want checks its exit code, standard
// output and standard error. An expected text that starts with "~" matches any output that contains
// the rest of it. exitCondition means that a precondition failed, and exitCheck that data is
// corrupt. bubble.Test runs a test with a fake clock and a simulated network.

// One node archives its writes, a function and a flush. Every command that reads archives is then
// run against the result, mostly from a second, unrelated node. Finally, an archive file is
// truncated, which both verify and restore must detect.
func TestArchive_SupportsHistoryUndoVerifyAndRestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dataDir := t.TempDir()
		archiveDir := filepath.Join(t.TempDir(), "archive")
		w := serve(t, func(c *vegadb.Config) {
			c.InMemory = false
			c.DataDir = dataDir
			c.Fsync = "never"
			c.Partitions = 1
		})
		other := serve(t)
		other.run(t, "history", "--archive", archiveDir).want(t, exitError, "", "~has no archive")
		w.run(t, "cluster", "settings", "archive", archiveDir).want(t, exitOK, "~"+archiveDir, "")
		w.run(t, "mset", "a", "old", "b", "old")
		w.run(t, "function", "load", "#!lua name=lib\nredis.register_function('f', function() return 7 end)")
		w.run(t, "flushall")
		w.run(t, "set", "a", "new")
		// Archiving is asynchronous, so keep restoring into the other node until everything has
		// arrived.
		restored := func() bool {
			other.run(t, "restore", archiveDir, "--into-other-cluster", "--overwrite")
			return other.run(t, "get", "a").out == "new\n" && other.run(t, "fcall", "f", "0").out == "7\n" &&
				strings.Contains(other.run(t, "history", "--archive", archiveDir).out, "FLUSHALL  default") &&
				strings.Contains(w.run(t, "cluster", "status").out, "archive "+archiveDir+" is at most")
		}
		for deadline := time.Now().Add(3 * time.Minute); !restored(); time.Sleep(100 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("timed out waiting for the archive to contain the last write, the function and the flush")
			}
		}
		// Another cluster may verify the archive, but needs a flag to restore from it.
		other.run(t, "restore", archiveDir).want(t, exitCondition, "", "~--into-other-cluster")
		other.run(t, "backup", "verify", archiveDir).want(t, exitOK, "~has no gaps and no corruption", "")
		other.run(t, "backup", "verify", archiveDir).want(t, exitOK, "~the last moment that all partitions have", "")
		other.run(t, "backup", "choose", archiveDir, "0000abcd").want(t, exitError, "", "~has no timeline 0000abcd")

		// Undo the flush. Another cluster may only write the old state to a backup. On the original
		// node, only b is missing, because a was set again.
		undo := []string{"undo", "--archive", archiveDir, "--before", "last"}
		other.run(t, undo...).want(t, exitCondition, "", "~from another cluster")
		other.run(t, append(undo, "--into", filepath.Join(t.TempDir(), "b"))...).want(t, exitOK, "~2 entries", "")
		w.run(t, append(undo, "--dry-run", "--overwrite")...).want(t, exitOK, "~missing now: 1 key", "")

		// Corrupt the file that lists partition 0's flushes.
		flushes, _ := filepath.Glob(filepath.Join(archiveDir, "p00000", "*", "*.events"))
		if err := os.Truncate(flushes[0], 10); err != nil {
			t.Fatal(err)
		}
		other.run(t, "backup", "verify", archiveDir).want(t, exitCheck, "", "~"+flushes[0]+" is corrupt")
		other.run(t, "restore", archiveDir, "--into-other-cluster", "--overwrite").
			want(t, exitCheck, "", "~"+flushes[0]+" is corrupt")
	})
}

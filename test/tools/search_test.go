//go:build integration || long

package tools

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/tools/putback"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests check how the tools treat search index definitions. The definitions are stored under
// a hidden key. They must travel with the data through backups, archives (continuous backups),
// standbys (read-only copies of a cluster) and undo (restoring a past state), but must never appear
// as an ordinary key.
//
// start(t, nodes, partitions) starts a cluster and returns it with a client, and startNode(t,
// partitions) starts a single node that can be restarted. run(t, db, words(...)) executes commands
// that must succeed and returns the last reply. must(v, err) returns v and panics on an error;
// must(0, err) checks a lone error. bubble.Test runs a test on a simulated clock and network, so
// sleeps and timeouts take no real time.

func createIndex(name string) []any { return words("FT.CREATE", name, "SCHEMA", "n", "NUMERIC") }

func expectIndexes(t *testing.T, db *client.Client, when, want string) {
	t.Helper()
	if got := fmt.Sprintf("%s", run(t, db, words("FT._LIST"))); got != want {
		t.Errorf("%s: indexes = %s, want %s", when, got, want)
	}
}

func TestIndexes_SurviveABackupAnArchiveAndAStandby(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		node := w.start(t.TempDir())
		w.set("archive", archiveURL)
		run(t, w.db, createIndex("early"))

		_, target := start(t, 1, 3)
		f := startFollower(t, &standby.Follower{Source: w.db, Target: target})
		f.await()
		if keys := f.Status().Keys; keys != 0 {
			t.Errorf("the standby reports %d copied keys, want 0 because index definitions do "+
				"not count as a key", keys)
		}
		run(t, w.db, createIndex("late"))
		f.awaitEqual()
		expectIndexes(t, target, "on the standby", "[early late]")
		f.stop()

		dir := t.TempDir()
		if m := must(backup.Take(t.Context(), w.db, backup.Local(vfs.OS(), dir), backup.Options{})); m.Entries != 0 {
			t.Errorf("the backup reports %d entries, want 0 because index definitions do "+
				"not count as a key", m.Entries)
		}
		_, restored := start(t, 1, 1, func(c *vegadb.Config) { c.Import = dir })
		expectIndexes(t, restored, "after the import of a backup", "[early late]")

		w.awaitUploads()
		vegadbtest.Stop(t, node)
		w.start(t.TempDir(), func(c *vegadb.Config) { c.Import = archiveURL + "/" })
		expectIndexes(t, w.db, "after the import of the archive", "[early late]")
	})
}

// The index "lost" exists only before the flush, "new" only after it, and "recreated" at both
// times. The test restores the state before the flush in each mode, one after another, and checks
// which indexes exist.
func TestIndexes_AreRestoredByUndoingAFlush(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, flush := range [][]string{{"FLUSHALL"}, {"EVAL", "return redis.call('FLUSHALL')", "0"}} {
			n := startNode(t, 2)
			run(t, n.db, createIndex("lost"), createIndex("recreated"))
			must(dial(t, n.Addr()).Do(flush...))
			run(t, n.db, createIndex("recreated"), createIndex("new"))

			past := must(undo.Open(t.Context(), n.db))
			fs := vfs.NewMem()
			plan := must(past.Plan(t.Context(), must(past.Events(t.Context()))[0].Before()))
			must(plan.Write(t.Context(), backup.Local(fs, "/b"), undo.Selection{}, backup.Options{}))
			// KeepPresent adds only what is missing. Overwrite also resets what exists to its old
			// definition, and Exact additionally removes what the restored state does not contain.
			for mode, want := range []string{
				putback.KeepPresent: "[recreated new lost]",
				putback.Overwrite:   "[lost recreated new]",
				putback.Exact:       "[lost recreated]",
			} {
				o := putback.Options{Mode: putback.Mode(mode), Now: time.Now}
				counts := must(putback.Put(t.Context(), n.db, open(t, fs, "/b"), o)).Total()
				if counts.Missing+counts.Gone != 0 {
					t.Errorf("undo counts = %+v, want no keys", counts)
				}
				expectIndexes(t, n.db, fmt.Sprintf("after %v and an undo in mode %d", flush, mode), want)
			}
		}
	})
}

func TestIndexes_SurviveRestoringAKeyNamedLikeTheirTag(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n := startNode(t, 1)
		// IndexTag is the hash tag of the hidden key. A user's key with that name shares its slot,
		// and must not be mistaken for it.
		run(t, n.db, words("SET", database.IndexTag, "mine"))
		fs := vfs.NewMem()
		must(backup.Take(t.Context(), n.db, backup.Local(fs, "/b"), backup.Options{}))
		run(t, n.db, words("DEL", database.IndexTag), createIndex("new"))

		must(putback.Put(t.Context(), n.db, open(t, fs, "/b"), putback.Options{Mode: putback.Overwrite, Now: time.Now}))
		expectIndexes(t, n.db, "after the restore", "[new]")
		if got := must(n.db.Get(t.Context(), database.IndexTag)); string(got) != "mine" {
			t.Errorf(`restored value = %q, want "mine"`, got)
		}
	})
}

func TestIndexes_DoNotAppearAsKeysInTheFeedOrADump(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n := startNode(t, 1)
		feed := must(n.db.Feed(t.Context()))
		run(t, n.db, createIndex("a"), words("FT.DROPINDEX", "a"), createIndex("b"), words("SET", "k", "v"))
		for first, err := range feed.Transactions(t.Context()) {
			if err != nil || len(first.Commands) != 1 || first.Commands[0].Keys[0] != "k" {
				t.Errorf("the feed starts with %+v (%v), want the SET of k", first.Commands, err)
			}
			break
		}
		var dump bytes.Buffer
		must(0, backup.WriteRDB(t.Context(), n.db, rdb.NewWriter(&dump), true))
		if bytes.Contains(dump.Bytes(), []byte(database.IndexKeyName)) {
			t.Errorf("the dump contains the index definitions as a key: %q", dump.Bytes())
		}
		file := filepath.Join(t.TempDir(), "dump.rdb")
		must(0, os.WriteFile(file, dump.Bytes(), 0o600))
		imported := vegadbtest.Start(t, func(c *vegadb.Config) { c.Import = file })
		expectIndexes(t, inprocess.Open(t, client.Options{Addresses: []string{imported.Addr()}}), "after an import", "[b]")
	})
}

// A live migration from Redis does not carry over search indexes, so the final switchover must fail
// and name each index until it is dropped. old is a fake Redis, and writeAs(nil, ...) puts commands
// in its replication stream without executing them. expectMissing checks that the switchover fails,
// and expectEqual that it succeeds.
func TestSwitch_NamesEachSearchIndexUntilItIsDropped(t *testing.T) {
	t.Parallel()
	old := startFakeRedis(t)
	old.write("HSET book:1 t title")
	m := startMigration(t, old.Server)
	// These are the internal forms in which Redis replicates FT.CREATE and, below, FT.DROPINDEX.
	old.writeAs(nil, "FT._CREATEIFNX books SCHEMA t TEXT", "_FT._CREATEIFNX films SCHEMA t TEXT",
		"FT.ALIASUPDATE a books")
	m.expectMissing(`index "books"`, `index "films"`)
	old.writeAs(nil, "FT._DROPINDEXIFX books", "MULTI", "_FT._DROPINDEXIFX films _FORCEKEEPDOCS", "EXEC")
	m.expectEqual()
}

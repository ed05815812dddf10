//go:build integration || long

package tools

import (
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Every write gives its key a higher version. Applications use these versions as fencing tokens for
// locks, so versions must keep increasing when data moves to another cluster: by an import, or when
// a standby (a read-only copy that a Follower keeps up to date) takes over through a planned Switch
// or an emergency Promote.
//
// The new cluster ensures this by adding an offset to the versions that it reports.
// loader.Announce(ctx, db, description, n) raises that offset to at least n and returns it.
//
// start(t, nodes, partitions) starts a cluster and returns it with a client, and startNode(t,
// partitions) starts a single node that can be restarted. must(v, err) returns v and panics on an
// error; must(0, err) checks a lone error. bubble.Test runs a test on a simulated clock and
// network, so sleeps and timeouts take no real time.

// A tokenChecker checks that a lock's fencing tokens keep increasing.
type tokenChecker struct {
	*testing.T
	last uint64
}

// acquire acquires the lock and checks its token. It then releases the lock, so that no backup
// contains the key.
func (k *tokenChecker) acquire(db *client.Client, when string) {
	k.Helper()
	token := must(db.Put(k.Context(), "lock", nil, client.IfAbsent()))
	must(db.Delete(k.Context(), "lock", client.IfVersion(token)))
	// Tokens must stay below 2^53, so that Lua and JavaScript numbers represent them exactly.
	if token <= k.last || token >= 1<<53 {
		k.Errorf("%s: token = %d, want more than %d and less than 2^53", when, token, k.last)
	}
	k.last = token
}

func TestVersions_IncreaseAfterASwitchAndAPromotion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, first := start(t, 1, 1)
		_, second := start(t, 3, 4)
		_, third := start(t, 1, 2)
		k := tokenChecker{T: t}
		for range 100 {
			k.acquire(first, "at the start")
		}
		startFollower(t, &standby.Follower{Source: first, Target: second}).await()
		must(standby.Switch(t.Context(), first, second, time.Minute))
		k.acquire(second, "after the switch")

		f := startFollower(t, &standby.Follower{Source: second, Target: third})
		f.await()
		must(loader.Announce(t.Context(), second, "", 1e12)) // as a restore does
		time.Sleep(time.Second)
		// The standby never sees the next 100 tokens, but must still issue a higher one after its
		// promotion.
		f.stop()
		for range 100 {
			k.acquire(second, "without a follower")
		}
		must(standby.Promote(t.Context(), third, false))
		k.acquire(third, "after the promotion")
	})
}

func TestVersions_IncreaseAfterEachImport(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		k := tokenChecker{T: t}
		db := startNode(t, 1).db
		dir := ""
		for _, source := range []string{"a backup", "a backup of that", "the same backup", "an undo"} {
			for range 20 {
				k.acquire(db, "before "+source)
			}
			if source != "the same backup" {
				dir = t.TempDir()
			}
			switch location := backup.Local(vfs.OS(), dir); source {
			case "the same backup":
				time.Sleep(time.Second)
			case "an undo":
				plan := must(must(undo.Open(t.Context(), db)).Plan(t.Context(), undo.At(time.Now())))
				must(plan.Write(t.Context(), location, undo.Selection{}, backup.Options{}))
			default:
				must(backup.Take(t.Context(), db, location, backup.Options{}))
			}
			k.acquire(db, "after "+source+" was made")

			// Import into a new node and restart it, so that the offset must have been persisted.
			data := t.TempDir()
			durable := func(c *vegadb.Config) { c.InMemory, c.DataDir, c.Partitions = false, data, 3 }
			vegadbtest.Stop(t, vegadbtest.Start(t, durable, func(c *vegadb.Config) { c.Import = dir }))
			db = connect(t, vegadbtest.Start(t, durable).Addr())
			k.acquire(db, "after the import of "+source+" and a restart")
		}
	})
}

func TestVersions_AreTheSameOnEveryRouteWithAnOffset(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			cluster, direct := start(t, nodes, 4)
			proxy := inprocess.StartRouter(t, cluster.Addrs()).Addr()
			old := must(direct.Put(t.Context(), "k", nil))
			offset := must(loader.Announce(t.Context(), connect(t, proxy), "test", 1<<40))
			if _, err := direct.CompareAndPut(t.Context(), "k", old, nil); !errors.Is(err, client.ErrVersionMismatch) {
				t.Errorf("CompareAndPut with a version from before the offset = %v, want ErrVersionMismatch", err)
			}
			if _, err := loader.Announce(t.Context(), direct, "", wire.MaxVersionOffset+1); err == nil {
				t.Error("Announce accepted an offset above MaxVersionOffset")
			}
			for _, db := range []*client.Client{direct, connect(t, proxy)} {
				checkVersionRoutes(t, db, uint64(offset))
			}
			// VEGA VERSION must also include the offset inside a transaction that uses WATCH.
			conn := dial(t, proxy)
			for _, keys := range [][]string{{"k", "k"}, {"k", "other"}} {
				must(conn.Do("WATCH", keys[0], keys[1], "absent"))
				want := fmt.Sprint(must(direct.GetEntry(t.Context(), "k")).Version)
				for _, args := range [][]string{{"MULTI"}, {"VEGA", "VERSION", "k"}, {"SET", keys[1], "1"}} {
					must(conn.Do(args...))
				}
				if v := must(conn.Do("EXEC")); len(v.Elements) != 2 || string(v.Elements[0].Elements[0].Bulk) != want {
					t.Errorf("%d nodes: EXEC returned %+v, want version %s", nodes, v, want)
				}
			}
		}
	})
}

// checkVersionRoutes checks that every API that exposes a key's version reports the same value,
// including the offset.
func checkVersionRoutes(t *testing.T, db *client.Client, offset uint64) {
	ctx := t.Context()
	watcher := must(db.Watch(ctx, "k"))
	before := must(db.GetEntry(ctx, "k")).Version
	var b client.Batch
	b.CompareAndPut("k", must(db.CompareAndPut(ctx, "k", before, nil)), nil)
	want := must(db.Batch(ctx, &b))[0].Version
	if before <= offset || want <= before {
		t.Fatalf("version = %d after %d, want increasing versions above the offset %d", want, before, offset)
	}
	var changes []client.Change
	for c, err := range watcher.Changes(ctx) {
		if changes = append(changes, must(c, err)); len(changes) == 2 {
			break
		}
	}
	first := changes[0]
	second := changes[1]
	number := func(reply any) uint64 { return must(strconv.ParseUint(reply.([]any)[0].(string), 10, 64)) }
	got := map[string]uint64{
		"GET":          must(db.GetEntry(ctx, "k", client.WithConsistency(client.SessionReads))).Version,
		"GETBATCH":     must(db.GetBatch(ctx, []string{"k"}))[0].Version,
		"WATCH":        second.Version,
		"VEGA VERSION": number(run(t, db, words("VEGA", "VERSION", "k"))),
		"a script":     number(run(t, db, words("EVAL", "return redis.call('VEGA', 'VERSION', 'k')", 1, "k"))),
	}
	for e := range db.Scan(ctx, client.WithPrefix("k")) {
		got["SCAN"] = e.Version
	}
	for route, version := range got {
		if version != want {
			t.Errorf("%s reports version %d, want %d", route, version, want)
		}
	}
	if first.PreviousVersion != before {
		t.Errorf("PreviousVersion = %d, want %d", first.PreviousVersion, before)
	}
	err := db.Transact(ctx, func(tx *client.Txn) error {
		tx.Require("k", want)
		tx.Put("other", nil)
		return nil
	})
	if err != nil {
		t.Errorf("a transaction that requires the current version failed: %v", err)
	}
}

func TestVersions_IncreaseAfterImportingAnArchive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		w := newArchiveEnv(t)
		k := tokenChecker{T: t}
		old := w.start(t.TempDir())
		w.set("archive", archiveURL)
		must(loader.Announce(t.Context(), w.db, "", 1<<40))
		k.acquire(w.db, "in the old cluster")
		w.awaitUploads()
		vegadbtest.Stop(t, old)
		w.start(t.TempDir(), func(c *vegadb.Config) { c.Import = archiveURL + "/" })
		k.acquire(w.db, "after the import")
	})
}

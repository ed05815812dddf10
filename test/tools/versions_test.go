//go:build integration || long

package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/client/recipes"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cli/clientcmd"
	vnode "github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Every write gives its key a higher version. Applications use these versions as fencing tokens for
// locks, so versions must keep increasing when data moves to another cluster: by a restore, an import
// or a recovery, or when a standby (a read-only copy that a Follower keeps up to date) takes over
// through a planned Switch or an emergency Promote.
//
// The new cluster ensures this by adding an offset to the versions that it reports.
// loader.Announce(ctx, db, description, n) raises that offset to at least n and returns it.
//
// start(t, nodes, partitions) starts a cluster and returns it with a client. must(v, err) returns v
// and panics on an error; must(0, err) checks a lone error.
// bubble.Test runs a test on a simulated clock and
// network, so sleeps and timeouts take no real time.

// A tokenChecker checks that a lock's fencing tokens keep increasing.
type tokenChecker struct {
	*testing.T
	last uint64
}

// acquire acquires and releases a lock several times, and checks each token.
func (k *tokenChecker) acquire(db *client.Client, when string) {
	k.Helper()
	for range 5 {
		lock := must(recipes.Acquire(k.Context(), db, "lock", recipes.Options{}))
		lock.Release()
		// Tokens must stay below 2^53, so that Lua and JavaScript numbers represent them exactly.
		if token := lock.Token(); token <= k.last || token >= 1<<53 {
			k.Fatalf("%s: token = %d, want more than %d and less than 2^53", when, token, k.last)
		}
		k.last = lock.Token()
	}
	time.Sleep(time.Second) // the simulated clock does not advance while the nodes work
}

// A lockHost is a standalone node with one partition.
type lockHost struct {
	*archiveEnv
	addr, dataDir string
}

func startLockHost(t *testing.T, dataDir, importFrom string) *lockHost {
	s := &lockHost{archiveEnv: newArchiveEnv(t), dataDir: dataDir}
	s.addr = s.start(dataDir, smallLog, func(c *vegadb.Config) {
		c.Import = importFrom
		c.Partitions = 1
		c.Fsync = "never"
	}).Addr()
	return s
}

// runClient runs vega-client against s.
func (s *lockHost) runClient(args ...string) {
	var output strings.Builder
	code := clientcmd.Run(s.Context(), &clientcmd.Env{
		Args: append([]string{"--addr", s.addr}, args...), In: strings.NewReader(""), Out: &output, Err: &output,
		Getenv: func(string) string { return "" }, Width: func() int { return 100 },
		Now: time.Now, Dial: bubble.Dialer(s.T), Interruptible: context.WithCancel,
	})
	if code != 0 {
		s.Fatalf("vega-client %q exited with code %d: %s", args, code, &output)
	}
}

// A procedure copies a node's data. The function that it returns brings that copy back on a new
// node, and may be called up to three times.
type procedure func(from *lockHost) (bringBack func() *lockHost)

// byImport and byRestore return the procedures that bring back the copy that write has made.
func byImport(write func(*lockHost) string) procedure {
	return func(from *lockHost) func() *lockHost {
		path := write(from)
		return func() *lockHost { return startLockHost(from.T, from.TempDir(), path) }
	}
}

func byRestore(write func(*lockHost) string) procedure {
	return func(from *lockHost) func() *lockHost {
		path := write(from)
		return func() *lockHost {
			s := startLockHost(from.T, from.TempDir(), "")
			s.runClient("restore", path, "--into-other-cluster")
			s.runClient("restore", path, "--into-other-cluster", "--overwrite")
			return s
		}
	}
}

func byRecover(drop bool) procedure {
	return func(from *lockHost) func() *lockHost {
		paths := vnode.LastCopyPaths{From: []string{from.TempDir()}}
		if version := must(from.db.Put(from.Context(), "last write", nil)); drop {
			index := must(loader.Announce(from.Context(), from.db, "", 0)).Index(version)
			paths.Drop = append(paths.Drop, must(vnode.ParseEntryID(fmt.Sprint("0:", index))))
		}
		time.Sleep(time.Second) // an idle node's directory can be copied
		must(0, os.CopyFS(paths.From[0], os.DirFS(from.dataDir)))
		return func() *lockHost {
			paths.To = filepath.Join(from.TempDir(), "new")
			must(vnode.RecoverLastCopy(from.Context(), vnode.Options{Commands: types.Table()}, paths))
			return startLockHost(from.T, paths.To, "")
		}
	}
}

func byPromotion(from *lockHost) func() *lockHost {
	var standbys []*lockHost
	for range 3 {
		s := startLockHost(from.T, from.TempDir(), "")
		f := startFollower(from.T, &standby.Follower{Source: from.db, Target: s.db})
		f.await()
		f.stop()
		standbys = append(standbys, s)
	}
	return func() *lockHost {
		s := standbys[0]
		standbys = standbys[1:]
		s.runClient("promote")
		return s
	}
}

func writeBackup(s *lockHost) string {
	path := filepath.Join(s.TempDir(), "backup")
	s.runClient("backup", path)
	return path
}

func writeArchive(s *lockHost) string {
	path := s.TempDir()
	s.set("archive", path)
	s.awaitUploads()
	s.set("archive", "")
	return path
}

func writeUndo(s *lockHost) string {
	path := s.TempDir()
	plan := must(must(undo.Open(s.Context(), s.db)).Plan(s.Context(), undo.At(time.Now())))
	must(plan.Write(s.Context(), backup.Local(vfs.OS(), path), undo.Selection{}, backup.Options{}))
	return path
}

func writeDump(s *lockHost) string {
	path := filepath.Join(s.TempDir(), "dump.rdb")
	s.runClient("dump", path)
	return path
}

// writeExport writes the file that a server sends for SYNC, and with which it refreshes dump.rdb.
func writeExport(s *lockHost) string {
	file := must(os.Create(filepath.Join(s.TempDir(), "dump.rdb")))
	defer file.Close()
	must(0, backup.WriteRDB(s.Context(), s.db, rdb.NewWriter(file), true))
	return file.Name()
}

func TestVersions_IncreaseAfterEveryWayOfBringingDataBack(t *testing.T) {
	t.Parallel()
	for name, copyOf := range map[string]procedure{
		"recover":            byRecover(false),
		"recover --drop":     byRecover(true),
		"restore a backup":   byRestore(writeBackup),
		"restore an archive": byRestore(writeArchive),
		"import a backup":    byImport(writeBackup),
		"import an archive":  byImport(writeArchive),
		"import an undo":     byImport(writeUndo),
		"import a dump":      byImport(writeDump),
		"import an export":   byImport(writeExport),
		"promote":            byPromotion,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			k := tokenChecker{T: t}
			s := startLockHost(t, t.TempDir(), "")
			use := func(bringBack func() *lockHost, when string) {
				k.acquire(s.db, "before "+when) // the copy does not know these tokens
				s = bringBack()
				k.acquire(s.db, "after "+when)
			}
			k.acquire(s.db, "at the start")
			first := copyOf(s)
			use(first, "the first copy")
			use(first, "the same copy again")
			use(copyOf(s), "a copy of the restored node")
			use(first, "a return to the first copy")

			// A restore with a fast clock leaves versions that the right clock does not reach.
			future := must(wire.VersionMark{}.NextOffset(time.Now().AddDate(10, 0, 0)))
			must(loader.Announce(t.Context(), s.db, "", future))
			k.acquire(s.db, "ahead of the clock")
			ahead := copyOf(s)
			use(ahead, "a copy that is ahead of the clock")
			use(ahead, "that copy again")
		})
	}
}

func TestVersions_IncreaseAfterASwitchAndAPromotion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, first := start(t, 1, 1)
		_, second := start(t, 3, 4)
		_, third := start(t, 1, 2)
		k := tokenChecker{T: t}
		k.acquire(first, "at the start")
		startFollower(t, &standby.Follower{Source: first, Target: second}).await()
		must(standby.Switch(t.Context(), first, second, time.Minute))
		k.acquire(second, "after the switch")

		f := startFollower(t, &standby.Follower{Source: second, Target: third})
		f.await()
		f.stop()
		// The standby never learns that its source was restored.
		must(loader.Announce(t.Context(), second, "", must(wire.VersionMark{}.NextOffset(time.Now()))))
		k.acquire(second, "without a follower")
		must(standby.Promote(t.Context(), third, false))
		k.acquire(third, "after the promotion")
	})
}

func TestVersions_ImportedOffsetSurvivesARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		k := tokenChecker{T: t}
		s := startLockHost(t, t.TempDir(), "")
		k.acquire(s.db, "at the start")
		dir := t.TempDir()
		vegadbtest.Stop(t, s.start(dir, func(c *vegadb.Config) { c.Import = writeDump(s) }))
		s.start(dir)
		k.acquire(s.db, "after the import and a restart")
	})
}

func TestVersions_LoadLeavesOtherKeysAlone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from := startLockHost(t, t.TempDir(), "")
		must(loader.Announce(t.Context(), from.db, "", 1<<40))
		must(from.db.Put(t.Context(), "loaded", nil))
		s := startLockHost(t, t.TempDir(), "")
		want := must(s.db.Put(t.Context(), "other", nil))
		s.runClient("load", writeDump(from))
		if got := must(s.db.GetEntry(t.Context(), "other")).Version; got != want {
			t.Errorf("version after load = %d, want %d", got, want)
		}
	})
}

func TestVersions_ImportRejectsAnImplausibleOffset(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, mark := range []string{"4503599627370000 1 0", "18446744073709551615 2 0", "-1 1 0", "text"} {
			file := must(os.Create(filepath.Join(t.TempDir(), "dump.rdb")))
			w := rdb.NewWriter(file)
			w.AddVersions(mark)
			must(0, errors.Join(w.Close(), file.Close()))
			config := vegadb.DefaultConfig()
			config.Addr = "127.0.0.1:0"
			config.InMemory = true
			config.Import = file.Name()
			config.Machine = &vnode.Machine{Network: bubble.Network(t)}
			if _, err := vegadb.Start(config); !errors.Is(err, wire.ErrImplausibleVersions) {
				t.Errorf("importing the mark %q returned %v, want ErrImplausibleVersions", mark, err)
			}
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

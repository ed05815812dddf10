//go:build integration || long

package servercmd

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// noSchedule makes a durable server write the file only when a client asks for it.
const noSchedule = "--save --appendonly yes --shutdown-on-sigterm nosave"

// takenOver returns a volume in which a server has imported k = old and then set k to new.
func takenOver(t *testing.T) testVolume {
	v := newVolume(t)
	v.write("dump.rdb", snapshot("old", library), 0)
	v.expect(noSchedule, "SET k new", "exit 0, reply OK")
	return v
}

// read returns the concatenated contents of the files that match pattern.
func (v testVolume) read(pattern string) (text string) {
	paths, _ := filepath.Glob(filepath.Join(v.dir, pattern))
	for _, path := range paths {
		data, _ := os.ReadFile(path) // a temporary file may have been removed
		text += string(data)
	}
	return text
}

// session starts a server, calls use with a connection to it, and shuts it down.
func (v testVolume) session(args string, use func(c *resptest.Client)) {
	v.t.Helper()
	got := v.run(args, func(addr string) string {
		c := resptest.Dial(v.t, addr)
		defer c.Close()
		use(c)
		return "done"
	})
	if !strings.HasPrefix(got, "exit 0, reply done") {
		v.t.Errorf("%s: got %s, want a clean run", args, got)
	}
}

// awaitInfo waits until INFO contains field.
func awaitInfo(t *testing.T, c *resptest.Client, field string) {
	t.Helper()
	suite.Eventually(t, "INFO shows "+field, func() bool { return strings.Contains(c.Do("INFO"), field) })
}

func TestDumpFile_BackupJobCopiesCurrentData(t *testing.T) {
	v := takenOver(t)
	var last int
	v.session(noSchedule, func(c *resptest.Client) {
		c.WantWords("dir "+v.dir+" dbfilename dump.rdb", "CONFIG", "GET", "dir", "dbfilename")
		c.Do("BGREWRITEAOF") // a snapshot of the server's own is not a save
		awaitInfo(t, c, "aof_rewrite_in_progress:0")
		last = c.Int("LASTSAVE")
		if last != int(savedAt.Unix()) {
			t.Errorf("LASTSAVE = %d, want the time of the imported file", last)
		}
		c.Do("SELECT", 3)
		for _, value := range []string{"first", "second"} { // usually within one second
			c.Do("SET", "k", value)
			c.Want("+Background saving started", "BGSAVE", "SCHEDULE")
			awaitInfo(t, c, "rdb_bgsave_in_progress:0")
			previous := last
			last = c.Int("LASTSAVE")
			if last <= previous || !strings.Contains(v.read("dump.rdb"), value) {
				t.Errorf("LASTSAVE went from %d to %d, want a later file with %q", previous, last, value)
			}
		}
		awaitInfo(t, c, "rdb_changes_since_last_save:0")
		c.Do("SELECT", 0)
		c.Do("SET", "k", "newest")
	})
	v.session(noSchedule, func(c *resptest.Client) {
		c.Want(last, "LASTSAVE")
		c.WantWords("newest", "GET", "k")
	})
	info, err := os.Stat(filepath.Join(v.dir, "dump.rdb"))
	if runtime.GOOS != "windows" && (err != nil || info.Mode() != 0o600) {
		t.Errorf("the file is %v (%v), want the permissions of the original", info, err)
	}
	restored := newVolume(t)
	restored.write("dump.rdb", v.read("dump.rdb"), 60)
	restored.write("appendonly.aof", "*1", 0)
	restored.expect("", "FCALL read 1 k", "exit 0, reply new,")
}

func TestDumpFile_IsWrittenOnlyWhereRedisWouldBeExpected(t *testing.T) {
	const export = "REDIS0010\xff\x00\x00\x00\x00\x00\x00\x00\x00" // empty, from release 0.4.0
	const peers = "--peer-addr 127.0.0.1:0 --allow-no-auth"
	old := snapshot("old", library)
	for _, test := range []struct {
		first, later string // dump.rdb before the first and the second startup
		args, want   string
		refreshed    bool
	}{
		{old, "", "", "reply OK", true},
		{old, "", "--data-dir DIR/vega-data", "reply OK", true},
		{old, "", "--in-memory", "reply OK", true},
		{old, "", peers, "a cluster member does not write this file, so it holds old data", false},
		{old, snapshot("odd", library), "", "is new or has changed", false},
		{"", "", "--dir DIR", "reply OK", true},
		{"", "", "--dbfilename dump.rdb", "reply OK", true},
		{"", "", "", "reply OK", false},
		{"", export, "--dir DIR", "was exported from other data", false},
	} {
		v := newVolume(t)
		if test.first != "" {
			v.write("dump.rdb", test.first, 0)
		}
		v.expect(noSchedule, "SET k new", "reply OK")
		if test.later != "" {
			v.write("dump.rdb", test.later, 0)
		}
		v.write("interrupted.rdb", export[:10], 0)
		before := v.read("dump.rdb")
		v.expect(test.args, "SAVE", test.want)
		if refreshed := v.read("dump.rdb") != before; refreshed != test.refreshed {
			t.Errorf("%+v: refreshed = %v", test, refreshed)
		}
	}
}

// Each server has set k to "unsaved" before it gets the commands, and then receives SIGTERM.
func TestDumpFile_IsWrittenAtShutdownUnlessDataMayBeDiscarded(t *testing.T) {
	for _, test := range []struct {
		args, commands string
		written        bool
	}{
		{"--dir DIR", "PING", true},
		{"--dir DIR", "SHUTDOWN", true},
		{"--dir DIR", "SHUTDOWN NOSAVE", false},
		{"--dir DIR", `CONFIG SET save ""`, true},
		{"--shutdown-on-sigterm nosave", "PING", false},
		{"--save --appendonly yes", "PING", true},
		{"--save --appendonly yes", "SHUTDOWN NOSAVE", false},
		{"--save", "SHUTDOWN", false},
		{"--save", "SHUTDOWN SAVE", true},
		{"--save", `CONFIG SET save "900 1"`, true},
		{"", "PING", false}, // not in Redis's place
	} {
		v := newVolume(t)
		v.session(test.args, func(c *resptest.Client) {
			c.Do("SET", "k", "unsaved")
			c.SendAll(test.commands)
			_, _ = c.TryReceive() // SHUTDOWN has no reply
		})
		if written := strings.Contains(v.read("dump.rdb"), "unsaved"); written != test.written {
			t.Errorf("%+v: written = %v", test, written)
		}
	}
}

func TestDumpFile_FollowsTheScheduleAndFlushAll(t *testing.T) {
	v := newVolume(t)
	var full atomic.Bool
	v.fs = vfs.Inject(v.fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && full.Load() {
			return syscall.ENOSPC
		}
		return nil
	})
	has := func(text string) bool { return strings.Contains(v.read("dump.rdb"), text) }
	got := v.run("--save 1 3", func(addr string) string {
		c := resptest.Dial(t, addr)
		defer c.Close()
		c.Do("SADD", "set", "first", "second", "third") // three changes
		awaitInfo(t, c, "rdb_saves:1")
		if !has("third") {
			t.Error("the scheduled save lacks the write")
		}
		if c.Do("FLUSHALL"); has("third") {
			t.Error("FLUSHALL has replied, but the file still has the data")
		}
		c.DoAll("SET k fourth", "SAVE", `CONFIG SET save "900 1"`, "MULTI", "FLUSHALL", "EXEC")
		suite.Eventually(t, "a FLUSHALL in a transaction is saved", func() bool { return !has("fourth") })
		awaitInfo(t, c, "rdb_changes_since_last_save:0")

		full.Store(true)
		last := c.Int("LASTSAVE")
		c.DoAll("SET k fifth", `CONFIG SET save "1 1"`)
		awaitInfo(t, c, "rdb_last_bgsave_status:err")
		c.Want(last, "LASTSAVE")
		c.Want("-ERR Errors trying to SHUTDOWN. Check logs.", "SHUTDOWN")
		c.Want("+OK", "SET", "k", "sixth")
		return "done"
	})
	if !strings.HasPrefix(got, "exit 1,") || !strings.Contains(got, "Redis would find old data") {
		t.Errorf("SIGTERM with a full disk: got %s, want exit code 1 and the reason", got)
	}
	full.Store(false)
	v.session("--dir DIR", func(c *resptest.Client) { awaitInfo(t, c, "rdb_changes_since_last_save:2") })
	if !has("sixth") || v.read("temp-*") != "" {
		t.Error("want the last write in the file, and no temporary file")
	}
}

func TestDumpFile_CountsChangesToFunctionLibraries(t *testing.T) {
	const added = "#!lua name=added\nredis.register_function('added', function() end)"
	v := takenOver(t)
	v.session(noSchedule, func(c *resptest.Client) {
		for _, command := range [][]any{
			{"FUNCTION", "LOAD", added},
			{"FUNCTION", "DELETE", "added"},
			{"FUNCTION", "RESTORE", string(rdb.DumpLibraries([][]byte{[]byte(added)}))},
			{"FUNCTION", "FLUSH"},
			{"FUNCTION", "LOAD", added},
		} {
			c.Do("SAVE")
			awaitInfo(t, c, "rdb_changes_since_last_save:0")
			c.Do(command...)
			awaitInfo(t, c, "rdb_changes_since_last_save:1")
		}
	})
	v.session(noSchedule, func(c *resptest.Client) {
		awaitInfo(t, c, "rdb_changes_since_last_save:1") // the restart has not saved the library
		c.Want("+OK", "CONFIG", "SET", "save", "1 1")
		awaitInfo(t, c, "rdb_changes_since_last_save:0")
		if !strings.Contains(v.read("dump.rdb"), "name=added") {
			t.Error("the scheduled save lacks the library")
		}
	})
	v.session(noSchedule, func(c *resptest.Client) { awaitInfo(t, c, "rdb_changes_since_last_save:0") })
}

func TestDumpFile_HasEveryWriteThatWasAcknowledgedBeforeShutdown(t *testing.T) {
	v := newVolume(t)
	var acknowledged atomic.Int64
	var writers sync.WaitGroup
	v.run("--dir DIR", func(addr string) string {
		for range 4 {
			c := resptest.Dial(t, addr)
			writers.Go(func() {
				for strings.HasPrefix(c.Do("INCR", "k"), ":") {
					acknowledged.Add(1)
				}
			})
		}
		suite.Eventually(t, "the writers are running", func() bool { return acknowledged.Load() > 20 })
		return ""
	})
	writers.Wait()
	restored := newVolume(t)
	restored.write("dump.rdb", v.read("dump.rdb"), 0)
	restored.expect("", "GET k", fmt.Sprintf("reply %d,", acknowledged.Load()))
}

// From the chosen step on, no operation reaches the disk, which leaves it as a crash would.
func TestDumpFile_SurvivesACrashAtEveryStep(t *testing.T) {
	old := snapshot("old", library)
	for step, saved := int64(0), false; !saved && !t.Failed(); step++ {
		v := newVolume(t)
		v.write("dump.rdb", old, 0)
		v.write("appendonly.aof", "*single", -60)
		v.write("appendonlydir/appendonly.aof.1.incr.aof", "*part", -60)
		v.write("appendonlydir/appendonly.aof.manifest", "manifest", -60)
		var steps atomic.Int64
		crashing := v
		crashing.fs = vfs.Inject(v.fs, func(op vfs.Op) error {
			if op.Kind.Changes() && steps.Add(1) > step {
				return syscall.EIO
			}
			return nil
		})
		got := crashing.run("--save --appendonly yes", func(addr string) string {
			c := resptest.Dial(t, addr)
			defer c.Close()
			c.Do("SET", "k", "new")
			if c.Do("SAVE") != "+OK\r\n" {
				awaitInfo(t, c, "rdb_last_bgsave_status:err")
				c.Want(int(savedAt.Unix()), "LASTSAVE")
			}
			return c.Do("SET", "k", "newer")
		})
		saved = strings.HasPrefix(got, "exit 0")
		if file := v.read("dump.rdb"); file != old {
			restored := newVolume(t)
			restored.write("dump.rdb", file, 0)
			restored.expect("", "GET k", "reply new")
		}
		v.session("", func(c *resptest.Client) {
			c.WantWords("newer", "GET", "k")
			c.Want("+OK", "SAVE")
		})
		if v.read("dump.rdb.imported-*") != old || v.read("temp-*") != "" {
			t.Errorf("step %d: want one copy of the original and no temporary file", step)
		}
		if kept := v.read("*.aof.imported-*") + v.read("*/*.imported-*"); kept != "*single*partmanifest" {
			t.Errorf("step %d: the kept files hold %q, want Redis's append-only files", step, kept)
		}
		if v.read("appendonly.aof") != v.read("dump.rdb") || v.read("*/*.manifest") != "" {
			t.Errorf("step %d: want a copy of dump.rdb as the only append-only file", step)
		}
	}
}

// Redis reads either dump.rdb or the append-only files, so neither may hold old data.
func TestDumpFile_LeavesRedisNoOutdatedAppendOnlyFile(t *testing.T) {
	v := takenOver(t)
	v.expect("--save --appendonly yes", "SET k newer", "exit 0")
	if file := v.read("appendonly.aof"); !strings.Contains(file, "newer") || file != v.read("dump.rdb") {
		t.Errorf("appendonly.aof = %q, want a copy of the current dump.rdb", file)
	}
	v.session("", func(c *resptest.Client) {
		suite.Eventually(t, "the copy is unusable while the server runs", func() bool {
			return !strings.Contains(v.read("appendonly.aof"), "newer")
		})
		c.Do("SET", "k", "newest")
	})
	if !strings.Contains(v.read("appendonly.aof"), "newest") || v.read("*.aof.imported-*") != "" {
		t.Error("want the second shutdown to replace the copy")
	}

	onlyCopy := newVolume(t)
	onlyCopy.write("appendonly.aof", v.read("appendonly.aof"), 0)
	onlyCopy.expect("--appendonly yes", "PING", "may have writes")

	// The files of a Redis server that runs in the same directory must stay where they are.
	const part = "appendonlydir/appendonly.aof.1.incr.aof"
	got := v.run("", func(string) string {
		v.write(part, "*1", 0)
		return ""
	})
	if !strings.HasPrefix(got, "exit 1") || v.read(part) != "*1" {
		t.Errorf("shutdown next to a new append-only file: got %s, want exit code 1 and an intact file", got)
	}
}

// download returns the file that redis-cli --rdb would write.
func download(t *testing.T, addr string) string {
	link, err := (&redis.Server{Address: addr}).Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer link.Close()
	if _, err := link.Do("REPLCONF", "capa", "eof", "rdb-only", "1"); err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(link.Conn, "SYNC\r\n")
	in := bufio.NewReader(link.Conn)
	header := ""
	for header == "" && err == nil {
		header, err = in.ReadString('\n')
		header = strings.TrimSpace(header)
	}
	var file []byte
	for mark := []byte(strings.TrimPrefix(header, "$EOF:")); err == nil; {
		if whole, found := bytes.CutSuffix(file, mark); found {
			return string(whole)
		}
		var b byte
		b, err = in.ReadByte()
		file = append(file, b)
	}
	t.Fatalf("SYNC: %v after %q", err, header)
	return ""
}

func TestDumpFile_RestoredFileIsNeitherIgnoredNorOverwritten(t *testing.T) {
	other := newVolume(t)
	v := takenOver(t)
	var olderSave, olderExport, newerExport string
	v.run(noSchedule, func(addr string) string {
		send(t, addr, "SAVE")
		olderSave = v.read("dump.rdb")
		olderExport = download(t, addr)
		send(t, addr, "SET k newer")
		send(t, addr, "SAVE")
		return ""
	})
	// Release 0.6.0 saves no origin. Its newest save is accepted, as after a rollback and another upgrade.
	withoutOrigin := func(save string) string { return strings.Replace(save, "vegadb-origin", "vegadb-unused", 1) }
	v.write("dump.rdb", withoutOrigin(v.read("dump.rdb")), 0)
	v.run(noSchedule, func(addr string) string {
		send(t, addr, "SAVE")
		newerExport = download(t, addr)
		return ""
	})
	other.expect("--dir DIR", "SET k other", "exit 0")
	for _, test := range []struct{ file, reason string }{
		{olderSave, "is older than VegaDB's last save"},
		{withoutOrigin(olderSave), "is older than VegaDB's last save"},
		{olderExport, "is older than VegaDB's last save"},
		{snapshot("old", library), "is older than VegaDB's last save"}, // the imported file
		{other.read("dump.rdb"), "was exported from other data"},
	} {
		v.write("dump.rdb", test.file, 0)
		v.expect("", "PING", test.reason)
		v.write("dump.rdb", newerExport, 0)
		v.session(noSchedule, func(c *resptest.Client) {
			v.write("dump.rdb", test.file, 0)
			if reply := c.Do("SAVE"); !strings.Contains(reply, test.reason) || v.read("dump.rdb") != test.file {
				t.Errorf("SAVE = %q, want an error with %q and an intact file", reply, test.reason)
			}
		})
	}

	// A directory from release 0.6.0 has no record, so its file is accepted, but a copy is kept.
	if err := os.Remove(filepath.Join(v.dir, "vega-data", datadir.SavedFile)); err != nil {
		t.Fatal(err)
	}
	v.expect("", "GET k", "exit 0, reply newer")
	if !strings.Contains(v.read("dump.rdb.imported-*"), other.read("dump.rdb")) {
		t.Error("the file that was found after the upgrade has not been kept")
	}

	v.write("dump.rdb", olderSave, 0)
	if err := os.RemoveAll(filepath.Join(v.dir, "vega-data")); err != nil {
		t.Fatal(err)
	}
	v.expect("--appendonly yes", "GET k", "exit 0, reply new,")
}

func TestDumpFile_FailingSaveRaisesAFinding(t *testing.T) {
	v := newVolume(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	admin := listener.Addr().String()
	listener.Close()
	v.session(noSchedule+" --admin-addr "+admin, func(c *resptest.Client) {
		c.Want("+OK", "SAVE")
		v.write("temp-dump.rdb/obstacle", "", 0)
		c.Want("-ERR...", "SAVE")
		suite.Eventually(t, "the metrics show the finding", func() bool {
			reply, err := http.Get("http://" + admin + "/metrics")
			if err != nil {
				return false
			}
			defer reply.Body.Close()
			text, _ := io.ReadAll(reply.Body) // the next attempt follows an error
			return regexp.MustCompile(`check="snapshots-failing".*} [1-9]`).Match(text)
		})
	})
}

func TestDumpFile_HungDiskBlocksNeitherSnapshotsNorShutdown(t *testing.T) {
	v := takenOver(t)
	v.fs = vfs.Inject(v.fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			<-t.Context().Done()
		}
		return nil
	})
	v.session("--shutdown-timeout 2s", func(c *resptest.Client) {
		c.Want("+Background saving started", "BGSAVE")
		c.Want("-ERR Background save already in progress", "BGSAVE", "SCHEDULE")
		c.Do("BGREWRITEAOF")
		awaitInfo(t, c, "aof_rewrite_in_progress:0")
		c.Want("+Background saving cancelled", "BGSAVE", "CANCEL")
		awaitInfo(t, c, "rdb_last_bgsave_status:err")
		c.Send("SHUTDOWN", "SAVE", "FORCE")
		c.WantClosed()
	})
}

func TestConfigSet_RejectsPersistenceSettingsThatWouldHaveNoEffect(t *testing.T) {
	newVolume(t).session("", func(c *resptest.Client) { // not in Redis's place
		c.Want("-ERR...", `CONFIG SET save "900 1"`)
		c.Want("-ERR...", "CONFIG SET appendonly no")
		c.Want("+OK", `CONFIG SET save ""`)
		c.Want("+OK", "CONFIG SET appendonly yes")
	})
}

func TestConfigRewrite_ExplainsThatItLeavesRedisConfAlone(t *testing.T) {
	v := newVolume(t)
	v.write("redis.conf", "stop-writes-on-bgsave-error yes\n", 0)
	v.expect("--include DIR/redis.conf", "CONFIG REWRITE", "does not rewrite Redis's configuration file")
}

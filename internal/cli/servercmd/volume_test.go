package servercmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// These tests start real nodes in a directory where Redis has left its files. The server must
// import Redis's snapshot on the first start, and must fail rather than start with missing or stale
// data (see volume.plan).

// savedAt is the creation time recorded in the test snapshots.
var savedAt = time.Unix(1_700_000_000, 0)

// snapshot returns the contents of an RDB file without a checksum. The file holds the key k with
// the given value, and a function library with the given source.
func snapshot(value, library string) string {
	// An RDB string starts with its length, and 0x40 selects the two-byte form. The opcodes are
	// 0xfa (header field), 0xf5 (function library), 0x00 (string key) and 0xff (end of file).
	text := func(s string) string { return string([]byte{0x40, byte(len(s))}) + s }
	return "REDIS0010\xfa" + text("ctime") + text(fmt.Sprint(savedAt.Unix())) +
		"\xf5" + text("#!lua name=lib\n"+library) +
		"\x00" + text("k") + text(value) + "\xff" + strings.Repeat("\x00", 8)
}

// library defines the function "read", which returns the value of its key. Calling it verifies that
// both the keys and the functions of a snapshot were imported.
const library = "redis.register_function('read', function(keys) return redis.call('get', keys[1]) end)"

// testVolume is a directory on the real file system, in which tests place Redis's files and start
// real nodes.
type testVolume struct {
	t   *testing.T
	dir string
	fs  vfs.FS // used for the dump file
}

func newVolume(t *testing.T) testVolume { return testVolume{t, t.TempDir(), vfs.OS()} }

// write creates a file whose modification time is the given number of seconds after savedAt.
func (v testVolume) write(name, text string, seconds time.Duration) {
	path := filepath.Join(v.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		v.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		v.t.Fatal(err)
	}
	if err := os.Chtimes(path, savedAt, savedAt.Add(seconds*time.Second)); err != nil {
		v.t.Fatal(err)
	}
}

// expect starts a server with args, sends it command, and shuts it down. It checks that want
// appears in the summary "exit CODE, reply REPLY, LOG". In args, "DIR" stands for the volume's
// directory.
func (v testVolume) expect(args, command, want string) {
	v.t.Helper()
	got := v.run(args, func(addr string) string { return send(v.t, addr, command) })
	if !strings.Contains(got, want) {
		v.t.Errorf("%s, then %s: got %swant %q", args, command, got, want)
	}
}

// run is like expect, but takes the reply from the function use, and returns the summary.
func (v testVolume) run(args string, use func(addr string) string) string {
	const small = "--addr 127.0.0.1:0 --admin-addr= --log-segment-bytes 4MiB --max-value-bytes 64KiB --partitions 1 "
	w := newTestEnv(strings.Fields(small + strings.ReplaceAll(args, "DIR", v.dir))...)
	if v.dir != "." {
		w.Environ = []string{"VEGA_DATA_DIR=" + v.dir}
	}
	w.FS = v.fs
	w.ReadFile = os.ReadFile
	reply := ""
	w.Launch = func(c vegadb.Config) (Node, error) {
		node, err := vegadb.Start(c)
		if err != nil {
			return nil, err
		}
		reply = use(node.Addr())
		w.signals <- syscall.SIGTERM
		return node, nil
	}
	code := Run(&w.Env)
	return fmt.Sprintf("exit %d, reply %s, %s", code, reply, w.err.String())
}

// send runs command on the server at addr, and returns the reply or the error as text.
func send(t *testing.T, addr, command string) string {
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{addr}})
	if err != nil {
		return err.Error()
	}
	defer db.Close()
	words := strings.Fields(command)
	var args []any
	for _, word := range words[1:] {
		args = append(args, word)
	}
	reply, err := db.Do(t.Context(), words[0], args...)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%s", reply)
}

func TestVolume_SnapshotIsImportedOnceAndAChangeBlocksStartup(t *testing.T) {
	v := newVolume(t)
	v.write("dump.rdb", snapshot("old", library), 0)
	v.expect("--shutdown-on-sigterm nosave", "SET k new", "exit 0, reply OK")
	v.write("dump.rdb", snapshot("old", library), 60) // only the modification time changes, as in a copy
	v.expect("--dir DIR", "FCALL read 1 k", "exit 0, reply new")
	// Disabling persistence must not hide the data that VegaDB has already stored.
	v.expect("--save --appendonly no", "GET k", "stays durable")

	// A new append-only file blocks startup even if it is older than the snapshot. So does a
	// snapshot with different contents, after the append-only file has been emptied.
	v.write("appendonlydir/appendonly.aof.1.incr.aof", "*1", -60)
	v.expect("", "PING", "incr.aof is new or has changed")
	v.write("appendonlydir/appendonly.aof.1.incr.aof", "", 0)
	v.write("dump.rdb", snapshot("odd", library), 0)
	v.expect("--save", "PING", "dump.rdb is new or has changed")

	// Removing Redis's snapshot resolves the conflict, and VegaDB's data is intact.
	if err := os.Remove(filepath.Join(v.dir, "dump.rdb")); err != nil {
		t.Fatal(err)
	}
	v.expect("", "GET k", "exit 0, reply new")
}

func TestVolume_SnapshotAddedLaterBlocksStartup(t *testing.T) {
	v := newVolume(t)
	v.expect("", "SET k new", "exit 0, reply OK")
	v.write("dump.rdb", snapshot("old", library), 0)
	v.expect("", "PING", "dump.rdb is new or has changed")
}

func TestVolume_WorkingDirectoryIsCheckedUnlessUnrelatedToRedis(t *testing.T) {
	v := testVolume{t, ".", vfs.OS()}
	t.Chdir(t.TempDir())
	v.write("dump.rdb", snapshot("old", library), 0)
	// An in-memory server without Redis arguments ignores the snapshot. A durable server imports
	// it, and from then on checks it for changes.
	v.expect("--in-memory", "FCALL read 1 k", "Function not found")
	v.expect("", "GET k", "exit 0, reply old")
	v.write("dump.rdb", snapshot("odd", library), 0)
	v.expect("", "PING", "dump.rdb is new or has changed")

	t.Chdir(t.TempDir())
	v.expect("", "SET k new", "exit 0, reply OK")
	// This second node began without Redis's files, so it ignores a later dump unless it is given
	// Redis arguments.
	v.write("dump.rdb", snapshot("new", library), 0)
	v.expect("", "GET k", "exit 0, reply new")
	v.expect("--appendonly yes", "PING", "dump.rdb is new or has changed")
}

func TestVolume_InMemoryLoadsTheSnapshotAndWritesNothing(t *testing.T) {
	v := newVolume(t)
	v.write("cache", snapshot("old", library), 0)
	v.expect("--save --dbfilename cache", "FCALL read 1 k", "exit 0, reply old")
	if files, err := os.ReadDir(v.dir); err != nil || len(files) != 1 {
		t.Errorf("the directory has %v (%v), want only the snapshot", files, err)
	}
}

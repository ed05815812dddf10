//go:build integration || long

package clientcmd

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb"
)

// These tests check which files "vega-client load" and the server's --import flag accept. A file
// that cannot be loaded completely must cause an error, never a silent loss of data.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. run executes vega-client in process, and want checks its exit code, standard
// output and standard error. An expected text that starts with "~" matches any output that contains
// the rest of it.

// snapshotOfN is an RDB file (a Redis snapshot) in which key n is 1. Its 23 bytes are the header,
// the string type 0x00, the length-prefixed key and value, the end marker 0xff and an 8-byte
// checksum of zero. incrN is the command INCR n as it appears in an append-only file.
const (
	snapshotOfN = "REDIS0009\x00\x01n\x011\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	incrN       = "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"
)

func writeTempFile(t *testing.T, dir, name, content string) string {
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func gzipped(t *testing.T, content string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := z.Write([]byte(content))
	if err := errors.Join(err, z.Close()); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func jsonLine(key, value string) string { return fmt.Sprintf(`{"key":%q,"value":%q}`+"\n", key, value) }

// The file's contents take precedence over its name. The only trailing data that may follow an RDB
// snapshot is the 40-character end mark that Redis appends during diskless replication.
func TestLoad_DetectsTheFormatByContentAndRejectsTrailingData(t *testing.T) {
	w := serve(t)
	dir := t.TempDir()
	for _, c := range []struct {
		name, content, message string
		code                   int
	}{
		// Each row holds a file name, its content, the expected message and the exit code. This
		// file is loaded as RDB despite its extension.
		{"snapshot.csv", snapshotOfN, "1 record", exitOK},
		{"with a mark.rdb", snapshotOfN + strings.Repeat("0f", 20), "1 record", exitOK},
		{"dump.rdb.gz", gzipped(t, snapshotOfN+incrN), "the loaded keys are missing their later writes", exitError},
		// The last byte of the checksum is changed. A checksum of zero means "not computed", so
		// only now is it verified.
		{"flipped.rdb", snapshotOfN[:22] + "\x01", "any of the loaded keys or values may be wrong", exitError},
		// Key n is followed by a set without members, or by a string that does not decompress.
		{"empty.rdb", snapshotOfN[:14] + "\x02\x01s\x00" + snapshotOfN[14:], "loaded", exitOK},
		{"short.rdb", snapshotOfN[:14] + "\x00\x01s\xc3\x02\x05\x00a" + snapshotOfN[14:], "intact copy", exitError},
		{"twice.rdb", snapshotOfN + snapshotOfN, "at byte 23: unknown data", exitError},
		// This is the magic number of xz, which is not supported.
		{"dump.rdb.xz", "\xfd7zXZ\x00\x00", "binary data", exitError},
	} {
		w.run(t, "flushall")
		w.run(t, "load", writeTempFile(t, dir, c.name, c.content)).want(t, c.code, "", "~"+c.message)
		if c.code == exitOK {
			w.run(t, "get", "n").want(t, exitOK, "1\n", "")
		}
	}
}

func TestDump_WarnsIfOtherServersMayNotLoadTheFile(t *testing.T) {
	w := serve(t)
	file := filepath.Join(t.TempDir(), "dump.rdb")
	for command, warning := range map[string]string{
		"json.set k $ 1":                           "RedisJSON",
		"bf.add k a":                               "RedisBloom",
		"hsetex k ex 999 fields 1 f v":             "Redis 7.4",
		"xadd k * f " + strings.Repeat("x", 16378): "Valkey 9.1",
	} {
		w.run(t, "flushall")
		w.run(t, strings.Fields(command)...).want(t, exitOK, "~", "")
		w.run(t, "dump", file).want(t, exitOK, "", "~"+warning)
	}
}

// The cases cover the forms that Redis's append-only persistence takes: a directory, a manifest,
// base and incremental files, and a snapshot followed by commands. Loading only the snapshot part
// would silently lose the later writes, so both load and --import must reject all of them.
func TestAppendOnlyFiles_AreRejectedBeforeAnyKeyIsLoaded(t *testing.T) {
	const advice = "BGSAVE, or use vega-client follow"
	w := serve(t)
	dir := t.TempDir()
	files := []string{
		dir,
		writeTempFile(t, dir, "without a mark", snapshotOfN+incrN),
		writeTempFile(t, dir, "a.1.incr.aof", ""),
		writeTempFile(t, dir, "a.1.base.rdb", snapshotOfN),
	}
	// In the last two files, an RDB auxiliary field (opcode 0xfa) marks the snapshot as part of an
	// append-only file. snapshotOfN[9:] omits the "REDIS0009" header.
	for name, content := range map[string]string{
		"commands.txt": incrN,
		"timestamps":   "#TS:1\r\n" + incrN,
		"manifest":     "file a.1.incr.aof seq 1 type i\n",
		"preamble":     "REDIS0009\xfa\x0caof-preamble\xc0\x01" + snapshotOfN[9:] + incrN,
		"dump.rdb":     "REDIS0010\xfa\x08aof-base\xc0\x01" + snapshotOfN[9:],
	} {
		files = append(files, writeTempFile(t, dir, name, content))
		w.stdin = gzipped(t, content)
		w.run(t, "load", "-", "--on-error", "skip").want(t, exitError, "", "~"+advice)
	}
	for _, file := range files {
		w.run(t, "load", file).want(t, exitError, "", "~"+advice)
		w.run(t, "load", file, "--format", "rdb").want(t, exitError, "", "~"+advice)
		wantImportError(t, file, advice)
	}
	w.run(t, "dbsize").want(t, exitOK, "0\n", "")
}

func TestImport_RejectsFilesThatItCannotReadCompletely(t *testing.T) {
	wantImportError(t, writeTempFile(t, t.TempDir(), "dump.rdb", snapshotOfN+"more"), "unknown data")
	wantImportError(t, "gs://bucket/dump.rdb", "URLs")
}

// wantImportError checks that a server fails to start with --import file, with an error that
// contains want.
func wantImportError(t *testing.T, file, want string) {
	t.Helper()
	cfg := vegadb.DefaultConfig()
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = ""
	cfg.RedisClusterAddr = "none"
	cfg.DataDir = t.TempDir()
	cfg.Import = file
	node, err := vegadb.Start(cfg)
	if err == nil {
		err = node.Close(t.Context())
	}
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("loading %s returned %v, want an error with %q", file, err, want)
	}
}

// A broken pipe on standard output is normal, as in "vega-client scan | head". On a socket, it
// means that the server is gone, and on a named pipe that a dump is incomplete.
func TestReport_IgnoresABrokenPipeOnlyForTheOutput(t *testing.T) {
	for want, err := range map[int]error{
		exitOK:          &os.PathError{Op: "write", Path: "/dev/stdout", Err: syscall.EPIPE},
		exitError:       &os.PathError{Op: "write", Path: "named-pipe", Err: syscall.EPIPE},
		exitUnreachable: &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE},
	} {
		a := &app{session: &session{Env: testEnv{}.newEnv(io.Discard, io.Discard, nil)}}
		if code := a.report(err); code != want {
			t.Errorf("report(%v) = %d, want %d", err, code, want)
		}
	}
}

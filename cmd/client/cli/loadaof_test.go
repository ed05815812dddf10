package cli

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
)

// A snapshot with n = 1, and a command.
const (
	snapshotOfN = "REDIS0009\x00\x01n\x011\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	incrN       = "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"
)

func fileWith(t *testing.T, dir, name, content string) string {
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

func TestLoad_JudgesAFileByItsContentAndAccountsForEveryByte(t *testing.T) {
	w, dir := serve(t), t.TempDir()
	server := redis.NewClient(&redis.Options{Addr: w.env["VEGA_ADDR"]})
	defer server.Close()
	flush := func(t *testing.T) {
		if err := server.FlushAll(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name, content, message string
		n                      string // after the load; "": it fails
	}{
		{"dump.rdb", snapshotOfN + incrN + incrN, "1 record and 2 commands", "3"},
		{"backup", snapshotOfN + "#TS:1\r\n" + incrN, "1 record and 1 command", "2"},
		{"commands.txt", incrN + incrN, "2 commands", "2"},
		{"snapshot.csv", snapshotOfN, "1 record", "1"},
		{"with a mark.rdb", snapshotOfN + strings.Repeat("0f", 20), "1 record", "1"},
		{"crashed.bak", snapshotOfN + incrN + incrN[:7], "7 bytes left out", "2"},
		{"dump.rdb.gz", gzipped(t, snapshotOfN+incrN), "at byte 23: commands follow", ""},
		{"commands.gz", gzipped(t, incrN), "this is an append-only file", ""},
		{"a.1.incr.aof", incrN, "has only the latest writes", "1"},
		{"flipped.rdb", snapshotOfN[:22] + "\x01", "any loaded key or value may be wrong", ""},
		{"twice.rdb", snapshotOfN + snapshotOfN, "at byte 23: unknown data", ""},
		{"zeros.aof", incrN + "\x00\x00\x00", "the file is damaged", ""},
		{"a.manifest", "file a.1.incr.aof seq 1 type i\n", "load the directory", ""},
		{"dump.rdb.xz", "\xfd7zXZ\x00\x00", "binary data", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			flush(t)
			r := w.run(t, "load", fileWith(t, dir, c.name, c.content))
			if c.n == "" {
				r.want(t, exitError, "", "~"+c.message)
				return
			}
			r.want(t, exitOK, "", "~"+c.message)
			w.run(t, "get", "n").want(t, exitOK, c.n+"\n", "")
		})
	}
	flush(t)
	fileWith(t, dir, "._a.manifest", "attributes")
	fileWith(t, dir, "a.manifest", "file a.1.aof seq 1 type i\nfile a.2.aof seq 2 type i\n")
	fileWith(t, dir, "a.1.aof", incrN[:7])
	fileWith(t, dir, "a.2.aof", incrN)
	w.run(t, "load", dir).want(t, exitError, "", "~a.1.aof: the file ends too early")
}

func TestImport_RefusesFilesThatItCannotReadWhole(t *testing.T) {
	dir := t.TempDir()
	for want, file := range map[string]string{
		"commands follow": fileWith(t, dir, "appendonly.aof", snapshotOfN+incrN),
		"unknown data":    fileWith(t, dir, "dump.rdb", snapshotOfN+"more"),
		"URLs":            "gs://bucket/dump.rdb",
	} {
		cfg := vegadb.DefaultConfig()
		cfg.Addr, cfg.AdminAddr, cfg.ProxyAddr = "127.0.0.1:0", "", "none"
		cfg.DataDir, cfg.Import = t.TempDir(), file
		node, err := vegadb.Start(cfg)
		if err == nil {
			err = node.Close(t.Context())
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestReport_TakesOnlyAClosedOutputForSuccess(t *testing.T) {
	for want, err := range map[int]error{
		exitOK:          &os.PathError{Op: "write", Path: "/dev/stdout", Err: syscall.EPIPE},
		exitUnreachable: &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE},
	} {
		a := &app{env: world{}.build(io.Discard, io.Discard, nil), session: &session{}}
		if code := a.report(err); code != want {
			t.Errorf("%v: exit code %d, not %d", err, code, want)
		}
	}
}

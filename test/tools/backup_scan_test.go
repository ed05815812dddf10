//go:build integration || long

package tools

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover the ways to copy a whole database: backup.Scan, the SYNC command that
// "redis-cli --rdb" uses to download an RDB file, and importing an RDB file or a backup at startup.
//
// serve(t, n) starts a node with n partitions (shards of the key space) and returns a client.
// fill(t, db, n) stores n strings. withHook wraps a client so that a function runs before each
// request for a piece of a snapshot. If the function returns true, its reply or error replaces the
// server's.

const library = "#!lua name=lib\nredis.register_function('f', function() return 7 end)"

// call executes a command and returns its RESP-encoded reply.
func call(t testing.TB, db *client.Client, args ...string) string {
	t.Helper()
	raw := make([][]byte, len(args))
	for i := range args {
		raw[i] = []byte(args[i])
	}
	reply, err := db.DoRaw(t.Context(), raw, false, 2)
	if err != nil || reply[0] == '-' {
		t.Fatalf("%.40q = %s, %v; want no error", args, reply, err)
	}
	return string(reply)
}

// fillTypes stores some strings, a function, and a list that is large enough to span several
// snapshot parts and several backup pieces.
func fillTypes(t testing.TB, db *client.Client) {
	fill(t, db, 200)
	call(t, db, "FUNCTION", "LOAD", library)
	list := []string{"RPUSH", "list"}
	for range 4000 {
		list = append(list, rand.Text()+strings.Repeat("x", 200))
	}
	call(t, db, list...)
}

// expectCopy starts a node that imports the data at source, and checks that it matches the
// original, which fillTypes has filled with 201 keys.
func expectCopy(t *testing.T, original *client.Client, source string) {
	t.Helper()
	db := serve(t, 3, func(c *vegadb.Config) { c.Import = source })
	scan := func(db *client.Client) map[string]string {
		all := map[string]string{}
		_, err := backup.Scan(t.Context(), db, backup.Options{}, func(e backup.Entry) error {
			all[string(e.Key)] = fmt.Sprint(e.ExpireAt, string(e.Value))
			return nil
		})
		if err != nil || len(all) != 201 {
			t.Fatalf("Scan returned %d entries, %v; want 201", len(all), err)
		}
		return all
	}
	checkEntries(t, scan(db), scan(original))
	if got := call(t, db, "LLEN", "list") + call(t, db, "FCALL", "f", "0"); got != ":4000\r\n:7\r\n" {
		t.Errorf("LLEN and FCALL after the import = %q, want 4000 and 7", got)
	}
}

// fetchRDB sends the given commands followed by SYNC. It returns the RDB file, or the first error
// reply.
func fetchRDB(t *testing.T, addr string, commands ...string) (file []byte, errReply string) {
	t.Helper()
	conn, err := bubble.Dial(t, addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, strings.Join(append(commands, "SYNC\r\n"), "\r\n"))
	in := bufio.NewReader(conn)
	line := "+OK\r\n"
	for line == "+OK\r\n" {
		line, _ = in.ReadString('\n')
	}
	mark, found := strings.CutPrefix(strings.TrimSpace(line), "$EOF:")
	if !found {
		return nil, line
	}
	file, err = io.ReadAll(in)
	file, found = bytes.CutSuffix(file, []byte(mark))
	if err != nil || !found || len(mark) != 40 {
		t.Fatalf("read %d bytes, want a file that ends with the 40-byte mark %q (error: %v)", len(file), mark, err)
	}
	return file, ""
}

// rdbOnly is the command with which redis-cli asks for an RDB file without a replication stream.
const rdbOnly = "REPLCONF capa eof rdb-only 1"

func TestSync_SendsTheWholeClusterAtEachPort(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 2)
		db := connect(t, cluster.Addrs()...)
		fillTypes(t, db)
		for _, addr := range []string{cluster.RedisClusterAddrs()[0], cluster.Addrs()[1]} {
			file, errReply := fetchRDB(t, addr, rdbOnly)
			path := filepath.Join(t.TempDir(), "dump.rdb")
			if err := os.WriteFile(path, file, 0o600); err != nil || errReply != "" {
				t.Fatalf("WriteFile returned %v and SYNC returned the error %q, want no errors", err, errReply)
			}
			expectCopy(t, db, path)
		}
		file, _ := fetchRDB(t, cluster.Addrs()[0], rdbOnly, "REPLCONF rdb-filter-only functions")
		if !bytes.Contains(file, []byte("name=lib")) || len(file) > 200 {
			t.Errorf("file with rdb-filter-only functions = %.200q, want only the library", file)
		}
	})
}

// The table maps the prefix of the expected error to the commands sent before SYNC. An empty prefix
// means that SYNC must succeed.
func TestSync_RejectsReplicasAndUnauthorizedUsers(t *testing.T) {
	addr := vegadbtest.Start(t).Addr()
	for want, commands := range map[string][]string{
		"-ERR SYNC is supported only for redis-cli --rdb, version 6.2 or later. Instead of --cluster backup": {},
		"-ERR SYNC is supported only for": {"REPLCONF capa eof"},
		"-ERR Unrecognized":               {"REPLCONF listening-port 6379"},
		"-NOPERM User reader": {"ACL SETUSER reader on nopass ~* +@read +replconf",
			"AUTH reader p", rdbOnly},
		"-ERR Command not allow": {rdbOnly, "MULTI"},
		"":                       {"ACL SETUSER saver on nopass +sync +replconf", "AUTH saver p", rdbOnly},
	} {
		if _, got := fetchRDB(t, addr, commands...); !strings.HasPrefix(got, want) || (want == "" && got != "") {
			t.Errorf("SYNC after %q returned %q, want %q", commands, got, want)
		}
	}
}

// A partition loses its snapshot in the middle of a scan. If no entries have been delivered yet,
// the scan can start over. Otherwise it must fail with ErrInterrupted.
func TestScan_NeverMixesTwoPointsInTime(t *testing.T) {
	db := serve(t, 2)
	fill(t, db, 50)
	// Partition 0 is read first, so no entries have been delivered when it fails. By partition 1,
	// some have.
	for partition, want := range []error{nil, backup.ErrInterrupted} {
		lost := false
		entries := 0
		_, err := backup.Scan(t.Context(),
			withHook(db, func(p int, body *wire.BackupBody, reply *wire.Response) (bool, error) {
				if lost || p != partition || body.Offset == 0 {
					return false, nil
				}
				lost = true
				*reply = wire.Response{Status: wire.NotFound}
				return true, nil
			}), backup.Options{}, func(backup.Entry) error {
				entries++
				return nil
			})
		if !errors.Is(err, want) || (err == nil && entries != 50) {
			t.Errorf("partition %d lost its snapshot: Scan returned %d entries, %v; want error %v",
				partition, entries, err, want)
		}
	}
}

func TestImport_LoadsABackupUnlessItIsCorrupt(t *testing.T) {
	db := serve(t, 2)
	dir := t.TempDir()
	fillTypes(t, db)
	if _, err := backup.Take(t.Context(), db, backup.Local(vfs.OS(), dir), backup.Options{}); err != nil {
		t.Fatal(err)
	}
	expectCopy(t, db, dir)

	flipBit(t, vfs.OS(), filepath.Join(dir, "partition-00001.snap"), 200)
	// Each unusable source maps to text that the startup error must contain. The first is the
	// backup that was just corrupted.
	for source, want := range map[string]string{
		dir:             "partition-00001.snap",
		t.TempDir():     "contains no backup",
		"gs://bucket/x": "a local path or s3://",
		"s3://bucket/x": "does not support object storage",
	} {
		c := vegadb.DefaultConfig()
		c.Addr = "127.0.0.1:0"
		c.AdminAddr = ""
		c.PeerAddr = ""
		c.InMemory = true
		c.Import = source
		if _, err := vegadb.Start(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("importing %s: Start() = %v, want an error that contains %q", source, err, want)
		}
	}
}

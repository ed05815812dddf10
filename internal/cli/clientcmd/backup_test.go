//go:build integration || long

package clientcmd

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// These tests run the backup and restore commands end to end against in-process nodes. The
// arguments of want are the expected exit code, standard output and standard error. A leading "~"
// means that the output must contain the text rather than equal it (see harness_test.go).

func withPartitions(n int) func(*vegadb.Config) {
	return func(c *vegadb.Config) { c.Partitions = n }
}

// loadTestData fills a node with data that is easy to copy incorrectly: empty values, binary keys
// and values, and keys that are about to expire.
func loadTestData(t *testing.T, w testEnv) {
	t.Helper()
	var lines strings.Builder
	for i := range 1000 {
		lines.WriteString(jsonLine("key-"+strconv.Itoa(i), strings.Repeat("v", i%300)))
	}
	in := w
	in.stdin = lines.String()
	in.run(t, "load", "-", "--format", "jsonl").want(t, exitOK, "", "~loaded 1,000 records")
	w.run(t, "set", "bytes\x00\xff", "\xfe\r\n\",\t").want(t, exitOK, "~\n", "")
	w.run(t, "set", "short", "lived", "EX", "3590").want(t, exitOK, "~\n", "")
	w.run(t, "set", "dying", "soon", "PX", "300").want(t, exitOK, "~\n", "")
}

func TestBackup_RestoresIntoAnyNumberOfPartitions(t *testing.T) {
	t.Parallel()
	from := serve(t, withPartitions(7))
	dir := filepath.Join(t.TempDir(), "sub", "backup")
	loadTestData(t, from)
	in := from
	in.stdin = `{"key":"a list","value_type":"list","value":["first","second"]}` + "\n"
	in.run(t, "load", "-", "--format", "jsonl").want(t, exitOK, "", "~loaded 1 record")
	// The last digit of the count is left open, because the key "dying" may or may not have expired
	// yet.
	from.run(t, "backup", dir).want(t, exitOK, "~7 partitions with 1,00", "")
	from.run(t, "backup", "verify", dir).want(t, exitOK, "~is complete and correct: 7 partitions, 1,00", "")
	from.run(t, "--json", "backup", "verify", dir).want(t, exitOK, `~"whole":true`, "")
	for _, n := range []int{1, 7, 32} {
		to := serve(t, withPartitions(n))
		// Wait for the short-lived key to expire, so that the restore has to skip it.
		for deadline := time.Now().Add(time.Minute); ; {
			r := from.run(t, "ttl", "dying")
			if r.out == "-2\n" {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("timed out waiting for the key to expire; last TTL result: %v", r)
			}
		}
		to.run(t, "restore", dir, "--into-other-cluster").want(t, exitOK, "", "~restored 1,003 entries (")
		to.run(t, "dbsize").want(t, exitOK, "1003\n", "")
		// The 1,003 entries are the 1,000 numbered keys, the list, the binary key and "short".
		// Check a sample of each.
		to.run(t, "dump", "-", "--prefix", "a list").want(t, exitOK, `~"value":["first","second"]`, "~")
		to.run(t, "get", "key-299").want(t, exitOK, strings.Repeat("v", 299)+"\n", "")
		to.run(t, "get", "key-0").want(t, exitOK, "\n", "")
		to.run(t, "get", "bytes\x00\xff").want(t, exitOK, "\xfe\r\n\",\t\n", "")
		to.run(t, "ttl", "short").want(t, exitOK, "~35", "")
		to.run(t, "ttl", "key-1").want(t, exitOK, "-1\n", "")
		// Restoring a second time must not change anything.
		to.run(t, "--json", "restore", dir, "--into-other-cluster", "--overwrite").want(t, exitOK, `~"restored":1003`, `~"open":true`)
		to.run(t, "dbsize").want(t, exitOK, "1003\n", "")
	}
}

// Restoring a backup into a cluster with a different ID must be rejected unless
// --into-other-cluster is given.
func TestRestore_IntoAnotherClusterRequiresAFlag(t *testing.T) {
	from := serve(t, withPartitions(3))
	dir := filepath.Join(t.TempDir(), "b")
	from.run(t, "set", "k", "old").want(t, exitOK, "OK\n", "")
	from.run(t, "backup", dir).want(t, exitOK, "~", "")
	to := serve(t, withPartitions(3))
	r := to.run(t, "restore", dir)
	// Extract the source's cluster ID from the output of verify. The rejection must name it.
	_, verified, _ := strings.Cut(from.run(t, "backup", "verify", dir).out, " of cluster ")
	id, _, _ := strings.Cut(verified, ",")
	r.want(t, exitCondition, "", "~the backup is from cluster "+id+", but this is cluster ")
	r.want(t, exitCondition, "", "~--into-other-cluster")
	to.run(t, "dbsize").want(t, exitOK, "0\n", "")
	to.run(t, "--json", "restore", dir, "--overwrite").want(t, exitCondition, "", `~"status":"REFUSED"`)
	to.run(t, "restore", dir, "--into-other-cluster").want(t, exitOK, "", "~restored 1 entry ")

	// The original cluster accepts the backup with --overwrite.
	from.run(t, "set", "k", "new").want(t, exitOK, "OK\n", "")
	from.run(t, "set", "other", "stays").want(t, exitOK, "~\n", "")
	from.run(t, "restore", dir).want(t, exitCondition, "", "~the cluster is not empty: it holds 2 entries")
	from.run(t, "get", "k").want(t, exitOK, "new\n", "")
	from.run(t, "restore", dir, "--overwrite").want(t, exitOK, "", "~restored 1 entry ")
	from.run(t, "get", "k").want(t, exitOK, "old\n", "")
	from.run(t, "get", "other").want(t, exitOK, "stays\n", "")
}

// The index "both" exists on both sides with different schemas. It must be replaced only with
// --overwrite, and the target's own index must survive either way.
func TestRestore_KeepsTheOtherSearchIndexes(t *testing.T) {
	from := serve(t)
	to := serve(t)
	dir := filepath.Join(t.TempDir(), "b")
	from.run(t, "ft.create", "old", "schema", "t", "text").want(t, exitOK, "OK\n", "")
	from.run(t, "ft.create", "both", "schema", "ofBackup", "text").want(t, exitOK, "OK\n", "")
	from.run(t, "backup", dir).want(t, exitOK, "~", "")
	to.run(t, "ft.create", "new", "schema", "t", "text").want(t, exitOK, "OK\n", "")
	to.run(t, "ft.create", "both", "schema", "ofTarget", "text").want(t, exitOK, "OK\n", "")

	to.run(t, "restore", dir, "--into-other-cluster").want(t, exitOK, "", "~restored 0 entries")
	to.run(t, "ft._list").want(t, exitOK, "new\nboth\nold\n", "")
	to.run(t, "ft.info", "both").want(t, exitOK, "~ofTarget", "")
	to.run(t, "restore", dir, "--into-other-cluster", "--overwrite").want(t, exitOK, "", "~restored")
	to.run(t, "ft._list").want(t, exitOK, "old\nboth\nnew\n", "")
	to.run(t, "ft.info", "both").want(t, exitOK, "~ofBackup", "")
}

func TestRestore_ReportsCorruptFilesAndWritesNothing(t *testing.T) {
	from := serve(t, withPartitions(4))
	dir := filepath.Join(t.TempDir(), "b")
	loadTestData(t, from)
	from.run(t, "backup", dir).want(t, exitOK, "~", "")
	last := filepath.Join(dir, "partition-00003.snap")
	gone := filepath.Join(dir, "partition-00002.snap")
	text, err := os.ReadFile(last)
	if err != nil {
		t.Fatal(err)
	}
	// Corrupt one partition's file and delete another's. Both commands must report both files.
	text[len(text)/2] ^= 1
	if err := os.WriteFile(last, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(gone); err != nil {
		t.Fatal(err)
	}
	to := serve(t, withPartitions(4))
	for _, args := range [][]string{{"backup", "verify", dir}, {"restore", dir, "--into-other-cluster"}} {
		r := to.run(t, args...)
		r.want(t, exitCheck, "", "~"+last+" is corrupt")
		r.want(t, exitCheck, "", "~"+gone+" is missing")
		r.want(t, exitCheck, "", "~found problems in 2 of 4 files")
	}
	to.run(t, "dbsize").want(t, exitOK, "0\n", "")
	to.run(t, "--json", "backup", "verify", dir).want(t, exitCheck, "", `~"status":"CHECK_FAILED"`)
}

func TestBackup_InterruptedBackupIsReportedAsIncomplete(t *testing.T) {
	w := serve(t, withPartitions(2))
	dir := filepath.Join(t.TempDir(), "b")
	ctx, cancel := context.WithCancel(t.Context())
	db := &app{session: &session{Env: w.newEnv(nil, nil, nil)}, timeout: time.Minute}
	db.session.conn.address = w.env["VEGA_ADDR"]
	c, err := db.db(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// Copy one partition at a time, and cancel after the first of the two.
	if _, err := backup.Take(ctx, withInterrupt(c, cancel), backup.Local(vfs.OS(), dir),
		backup.Options{Parallel: 1}); err == nil {
		t.Fatal("backup.Take succeeded, want it to be interrupted")
	}
	w.run(t, "restore", dir).want(t, exitCheck, "", "~contains an incomplete backup from ")
	w.run(t, "backup", "verify", dir).want(t, exitCheck, "", "~1 of 2 partitions")
	// An incomplete backup can be finished only with --resume, and a complete one is never
	// overwritten.
	w.run(t, "backup", dir).want(t, exitUsage, "", "~--resume")
	w.run(t, "backup", dir, "--resume").want(t, exitOK, "~2 partitions with 0 entries", "")
	w.run(t, "backup", dir).want(t, exitUsage, "", "~already contains a complete backup: choose another directory")
	w.run(t, "restore", t.TempDir()).want(t, exitError, "", "~contains no backup")
	w.run(t, "backup", filepath.Dir(dir)).want(t, exitUsage, "", "~is not empty")
}

// withInterrupt wraps db so that it calls ctrlC when partition 1 is requested.
func withInterrupt(db *client.Client, ctrlC func()) backup.Cluster {
	return struct {
		*client.Client
		nodeclient.Handle
	}{db, nodeclient.NewHandle(interruptingAPI{nodeclient.Of(db), ctrlC})}
}

type interruptingAPI struct {
	nodeclient.Forwarder
	ctrlC func()
}

func (c interruptingAPI) Forward(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error {
	if partition == 1 {
		c.ctrlC()
	}
	return c.Forwarder.Forward(ctx, partition, req, reply)
}

func TestBackup_ManifestIsMachineReadable(t *testing.T) {
	w := serve(t, withPartitions(2))
	dir := filepath.Join(t.TempDir(), "b")
	w.run(t, "set", "k", "v").want(t, exitOK, "OK\n", "")
	w.run(t, "--json", "backup", dir, "--parallel", "1").want(t, exitOK, `~"entries":1,"partitions":2`, "")
	text, err := os.ReadFile(filepath.Join(dir, "BACKUP.json"))
	var m struct {
		Files []struct{ Name, SHA256 string }
	}
	if err != nil || json.Unmarshal(text, &m) != nil || len(m.Files) != 2 || len(m.Files[0].SHA256) != 64 {
		t.Errorf("reading the manifest returned %v and %s, want two files with checksums", err, text)
	}
}

func TestRestore_IgnoresALowerValueLimitAndNamesARejectedEntry(t *testing.T) {
	from := serve(t, func(c *vegadb.Config) { c.MaxValueBytes = 2 << 20 })
	dir := filepath.Join(t.TempDir(), "b")
	// The value is 1.5 MiB (1572864 bytes).
	from.stdin = strings.Repeat("x", 3<<19)
	from.run(t, "-x", "set", "large").want(t, exitOK, "OK\n", "")
	from.run(t, "backup", dir).want(t, exitOK, "~", "")
	to := serve(t) // its value limit is 1 MiB
	to.run(t, "restore", dir, "--into-other-cluster").want(t, exitOK, "", "~restored 1 entry")
	to.run(t, "strlen", "large").want(t, exitOK, "1572864\n", "")
	// Revoke access to the key, so that the next restore is rejected. Here "~other" is an ACL key
	// pattern.
	to.run(t, "acl", "setuser", "default", "resetkeys", "~other")
	r := to.run(t, "restore", dir, "--into-other-cluster", "--overwrite")
	if r.code == exitOK || !strings.Contains(r.err, "entry large: ") {
		t.Errorf("restore without permission for the key = %+v, want an error that names the entry", r)
	}
}

func TestBackup_KeepsASeriesWithMetrics(t *testing.T) {
	from := serve(t, withPartitions(2))
	dir := t.TempDir()
	folder := filepath.Join(dir, "backups")
	metrics := filepath.Join(dir, "textfile", "vegadb-backup.prom")
	from.run(t, "backup", folder, "--keep", "3", "--metrics-file", metrics).want(t, exitOK, "~2 partitions with ", "")
	text, err := os.ReadFile(metrics)
	if err != nil || !strings.Contains(string(text), "vegadb_backup_last_success_timestamp_seconds{") {
		t.Errorf("reading the metrics returned %v and %s, want the time of the last success", err, text)
	}
	if info, err := os.Stat(metrics); err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("Stat(metrics file) = %v, %v, want mode 0644 so that node_exporter can read it", info, err)
	}
	if files, err := os.ReadDir(filepath.Dir(metrics)); err != nil || len(files) != 1 {
		t.Errorf("ReadDir(metrics directory) = %v, %v, want only the metrics file", files, err)
	}
	// A failed backup must leave the metrics unchanged, so that monitoring sees the last success
	// grow older.
	testEnv{flags: []string{"--addr", "127.0.0.1:1", "--timeout", "100ms"}}.run(t, "backup",
		folder, "--keep", "3", "--metrics-file", metrics).want(t, exitUnreachable, "", "~")
	if after, err := os.ReadFile(metrics); err != nil || string(after) != string(text) {
		t.Errorf("reading the metrics returned %v and %s, want them unchanged", err, after)
	}
	from.run(t, "backup", filepath.Join(dir, "single"), "--metrics-file", filepath.Join(metrics, "below-a-file")).want(t,
		exitOK, "~2 partitions with ", "~its metrics file was not written")
	from.run(t, "backup", folder, "--keep", "0").want(t, exitUsage, "", "~--keep must be at least 1")
	from.run(t, "backup", folder, "--keep", "3", "--resume").want(t, exitUsage, "",
		"~--resume cannot be used with --keep")
}

func TestRestore_ReportsEvictedEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		from := serve(t, withPartitions(1))
		dir := filepath.Join(t.TempDir(), "b")
		// Sixty values of 100 KB do not fit in the target's 4 MiB.
		for i := range 60 {
			from.run(t, "setrange", strconv.Itoa(i), "100000", "x")
		}
		from.run(t, "backup", dir).want(t, exitOK, "~60 entries", "")
		cache := serve(t, withPartitions(1), func(c *vegadb.Config) {
			c.MemoryLimit, c.Eviction = 4<<20, "allkeys-lru"
		})
		cache.run(t, "restore", dir, "--into-other-cluster", "--concurrency", "1").
			want(t, exitOK, "", "~evicted at the memory limit")
		file := filepath.Join(t.TempDir(), "dump.rdb")
		from.run(t, "dump", file)
		cache.run(t, "load", file, "--concurrency", "1").want(t, exitOK, "", "~evicted at the memory limit")
	})
}

func TestBackup_ReportsWhatItCannotReadWithoutCondemningIt(t *testing.T) {
	from := serve(t, withPartitions(2))
	series := t.TempDir()
	dir := filepath.Join(series, "2001-01-01T000000Z")
	from.run(t, "backup", dir).want(t, exitOK, "~", "")
	// A directory can be opened in place of a file, but every read fails.
	makeUnreadable := func(name string) {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	makeUnreadable("partition-00001.snap")
	from.run(t, "backup", "verify", dir).want(t, exitError, "", "~could not be verified")
	from.run(t, "restore", dir).want(t, exitError, "", "~could not be verified")
	if err := os.Truncate(filepath.Join(dir, "partition-00000.snap"), 10); err != nil {
		t.Fatal(err)
	}
	from.run(t, "backup", "verify", dir).want(t, exitCheck, "", "~do not restore")
	makeUnreadable("BACKUP.json")
	from.run(t, "backup", series, "--keep", "1").want(t, exitOK, "~", "~"+dir+" cannot be read")
}

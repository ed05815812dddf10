//go:build integration || long

package clientcmd

import (
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
)

// These tests run the undo command against a single durable node. Undo reads the change log, in
// which the node keeps its recent writes, and writes old values back. "--before last" selects the
// state just before the last event, which is a flush or a database swap. By default, undo restores
// only the keys that are missing now. --overwrite also replaces existing keys, and --exact
// additionally deletes keys that were created later.
//
// Helpers from other files: serve starts a standalone node and returns a client environment that is
// connected to it. run executes vega-client in process, and want checks its exit code, standard
// output and standard error. An expected text that starts with "~" matches any output that contains
// the rest of it.

// The test undoes a FLUSHALL with each kind of selection and mode: a dry run, a prefix, --exact and
// --into. It then deletes one partition's change log, which undo must report as a gap.
func TestUndo_RestoresFlushedKeys(t *testing.T) {
	dir := t.TempDir()
	w := serve(t, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = dir
		c.Fsync = "never"
		c.Partitions = 2
	})
	undo := func(args ...string) result {
		return w.run(t, append([]string{"undo", "--before", "last"}, args...)...)
	}
	undo().want(t, exitCondition, "", "~the change log has no flush or swap\n")
	// Write four keys and flush them. Then write a:2 again and add a:3.
	w.run(t, "mset", "a:1", "old", "a:2", "old", "b:1", "old")
	w.run(t, "-n", "3", "hset", "a:h", "f", "old")
	w.run(t, "flushall")
	w.run(t, "mset", "a:2", "new", "a:3", "new")
	w.run(t, "history").want(t, exitOK, "~FLUSHALL  default", "")

	// The dry run finds a:1, b:1 and a:h missing, a:2 different, and a:3 created later. It must
	// change nothing.
	undo("--dry-run", "--exact").want(t, exitOK, "~missing now: 3 keys, would be written\n"+
		"  different now: 1 key, would be replaced\n  created later: 1 key, would be deleted\n", "")
	w.run(t, "mget", "a:1", "a:2", "a:3", "b:1").want(t, exitOK, "\nnew\nnew\n\n", "")
	// Only a:1 is restored: a:2 exists, b:1 has another prefix, and a:h is in database 3.
	undo("--prefix", "a:", "--database", "0").want(t, exitCondition, "~1 key, not written", "~nothing was changed")
	undo("--prefix", "a:", "--database", "0", "--keep-new").
		want(t, exitPartial, "~missing now: 1 key, written", "~it did not restore 1 key")
	w.run(t, "mget", "a:1", "a:2", "a:3", "b:1").want(t, exitOK, "old\nnew\nnew\n\n", "")
	w.run(t, "-n", "3", "exists", "a:h").want(t, exitOK, "0\n", "")
	w.run(t, "cluster", "status", "--check").want(t, exitOK, "~an undo has finished", "")
	// --exact restores the whole earlier state, which overwrites a:2 and deletes a:3.
	undo("--exact").want(t, exitOK, "~created later: 1 key, deleted", "")
	w.run(t, "--json", "cluster", "status").want(t, exitOK, `~"history":{"since_ms":0}`, "")
	w.run(t, "mget", "a:1", "a:2", "a:3", "b:1").want(t, exitOK, "old\nold\n\nold\n", "")
	w.run(t, "-n", "3", "hget", "a:h", "f").want(t, exitOK, "old\n", "")

	// --into writes the four old keys to a backup instead of the live data.
	into := filepath.Join(t.TempDir(), "before")
	undo("--into", into).want(t, exitOK, "~4 entries\nit contains no function libraries", "")
	w.run(t, "backup", "verify", into).want(t, exitOK, "~complete and correct", "")
	w.run(t, "undo", "--to", "-5m").want(t, exitUsage, "", "~expected a time in the past")

	// Delete partition 1's change log files.
	lost, _ := filepath.Glob(filepath.Join(dir, "history", "p00001-*"))
	for _, path := range lost {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	undo().want(t, exitCondition, "", "~partition 1 has a gap")
	w.run(t, "cluster", "status").want(t, exitOK, "~an undo is retaining the change log", "")
}

// A FLUSHDB inside a script counts as an event. Undoing it restores the state before the whole
// script, including the script's later SET.
func TestUndo_FindsAFlushInAScript(t *testing.T) {
	dir := t.TempDir()
	w := serve(t, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = dir
		c.Fsync = "never"
		c.Partitions = 4
	})
	w.run(t, "flushall")
	w.run(t, "set", "a", "old")
	w.run(t, "eval", "redis.call('FLUSHDB') redis.call('SET', 'a', 'new')", "0").want(t, exitOK, "\n", "")
	w.run(t, "mset", "b", "new", "c", "new")
	w.run(t, "set", "d", "new")
	w.run(t, "set", "e", "new")
	w.run(t, "flushall", "nonsense") // a failed flush is not an event
	w.run(t, "history").want(t, exitOK, "~FLUSHDB 0 (script or transaction)  default", "")
	w.run(t, "undo", "--before", "last", "--exact").want(t, exitOK, "~created later: 4 keys, deleted", "")
	w.run(t, "get", "a").want(t, exitOK, "old\n", "")
}

// fillScript writes 700 keys of 4 KB each, which use more than half of a 4 MiB memory limit.
const fillScript = `for i = 1, 700 do redis.call('SET', ARGV[1] .. i, string.rep('x', 4000)) end`

// Undoing a SWAPDB would need space for two copies of the data, which exceeds the memory limit.
// With --exact, undo must delete the newer keys first. In a cache, it must report the evictions.
func TestUndo_AtTheMemoryLimit(t *testing.T) {
	for _, tc := range []struct{ name, eviction, flag, want string }{
		{"exact deletes first", "noeviction", "--exact", "~created later: 700 keys, deleted\n"},
		{"evictions are reported", "allkeys-lru", "--overwrite", "~evicted meanwhile"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			w := serve(t, func(c *vegadb.Config) {
				c.InMemory = false
				c.DataDir = dir
				c.Fsync = "never"
				c.Partitions = 1
				c.MemoryLimit = 4 << 20
				c.Eviction = tc.eviction
			})
			w.run(t, "eval", fillScript, "0", "old").want(t, exitOK, "\n", "")
			w.run(t, "swapdb", "0", "1").want(t, exitOK, "OK\n", "")
			got := w.run(t, "undo", "--before", "last", tc.flag)
			if kept := w.run(t, "keys", "old*").out; strings.Count(kept, "\n") == 700 {
				got.want(t, exitOK, tc.want, "")
			} else {
				got.want(t, exitPartial, tc.want, "~raise the memory limit")
			}
		})
	}
}

// Undo must name the existing keys that it did not overwrite. Every undo, load and restore that may
// change data must appear in the audit log, but a dry run must not.
func TestUndo_ListsKeptKeysAndWritesToTheAuditLog(t *testing.T) {
	dir := t.TempDir()
	log := filepath.Join(t.TempDir(), "log")
	file, err := os.Create(log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	w := serve(t, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = dir
		c.Fsync = "never"
		c.Partitions = 1
		c.Logger = slog.New(slog.NewTextHandler(file, nil))
	})
	w.run(t, "-n", "3", "rpush", "queue", "1", "2")
	w.run(t, "flushall")
	w.run(t, "-n", "3", "rpush", "queue", "3")
	undo := []string{"undo", "--before", "last"}
	w.run(t, undo...).want(t, exitCondition, "~queue  was a list of 2 elements, is now a list of 1", "~--save-old")
	w.run(t, append(undo, "--json", "--keep-new")...).want(t, exitPartial, `~"key":"queue"`, "~PARTIAL")
	w.run(t, append(undo, "--exact", "--dry-run")...)
	w.run(t, append(undo, "--overwrite")...)

	saved := filepath.Join(t.TempDir(), "saved")
	lines := filepath.Join(t.TempDir(), "keys.txt")
	if err := os.WriteFile(lines, []byte("key\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	w.run(t, "load", lines, "--format", "lines")
	w.run(t, "backup", saved)
	w.run(t, "restore", saved, "--overwrite")
	// A restore raises the versions of all keys, which shows here as a very long number.
	if r := w.run(t, "vega", "version", "key"); len(r.out) < len("1000000000") {
		t.Errorf("version after a restore = %s, want at least 10 digits because restore raises all versions", r.out)
	}
	text, _ := os.ReadFile(log)
	// Subjects are matched by prefix, so "undo" counts the plain, --keep-new and --overwrite runs.
	// The only --exact run was a dry run.
	for subject, want := range map[string]int{"undo": 3, "undo --overwrite": 1, "undo --exact": 0, "load": 1, "restore": 1} {
		line := regexp.MustCompile(`subject="?` + subject + `.* user=default remote=127`)
		if got := len(line.FindAll(text, -1)); got != want {
			t.Errorf("the audit log has %d lines for %s, want %d:\n%s", got, subject, want, text)
		}
	}
}

func TestUndo_AuditLogHasTheTargetTimeAndTheSelection(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	w := serve(t, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = t.TempDir()
		c.Fsync = "never"
		c.Partitions = 1
		c.Logger = slog.New(slog.NewTextHandler(log, nil))
	})
	w.run(t, "-n", "3", "set", "a", "secret")
	w.run(t, "-n", "3", "flushdb")
	w.run(t, "set", "unit price", "secret")
	time.Sleep(2 * time.Millisecond) // --to rejects the millisecond of the flush
	const timeFormat = "2006-01-02T15:04:05.000Z"
	now := time.Now().UTC().Format(timeFormat)
	timestamp := regexp.MustCompile(`\d{4}-\S+Z`)
	changed := timestamp.FindString(w.run(t, "undo", "--key", "unit price", "--dry-run").out)
	event := regexp.MustCompile(`event (\d+) at (\S+):`).
		FindStringSubmatch(w.run(t, "undo", "--before", "last", "--dry-run").out)
	beforeEvent := "--before " + event[2] + " (event " + event[1] + ")"
	long := strings.Repeat("é", 300)

	for _, tc := range []struct {
		args []string
		want string // * stands for any text
	}{
		{[]string{"--key", "unit price", "--overwrite"},
			"undo --overwrite --before " + changed + ` --database 0 --key "unit price"`},
		{[]string{"--before", "last"}, "undo " + beforeEvent + " --database 3"},
		{[]string{"--before", event[1], "--all-databases"}, "undo " + beforeEvent + " --all-databases"},
		{[]string{"--before", "last", "--into", filepath.Join(t.TempDir(), "b")},
			"undo --into " + beforeEvent + " --all-databases"},
		{[]string{"--to", now, "--exact", "--database", "3,1,3", "--prefix", "a", "--prefix", "b\n"},
			"undo --exact --to " + now + ` --database 1,3 --prefix a --prefix "b\n"`},
		{[]string{"--to", "1ms", "--prefix", "a"}, "undo --to " + now[:2] + "*Z --all-databases --prefix a"},
		{[]string{"--to", now, "--prefix", long, "--prefix", "a"},
			"undo --to " + now + " --all-databases --prefix é*é… (2 prefixes in total)"},
	} {
		w.run(t, append([]string{"undo"}, tc.args...)...).want(t, exitOK, "~", "")
		text, _ := os.ReadFile(log.Name())
		subjects := regexp.MustCompile(`subject=(".*") user=`).FindAllStringSubmatch(string(text), -1)
		if len(subjects) == 0 {
			t.Fatalf("undo %q is not in the audit log:\n%s", tc.args, text)
		}
		got, _ := strconv.Unquote(subjects[len(subjects)-1][1])
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(tc.want), `\*`, ".*") + "$"
		if !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("undo %q was logged as %q, want %q", tc.args, got, tc.want)
		}
		w.run(t, "cluster", "status").want(t, exitOK, "~an undo has finished", "")
	}
}

package follow_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// TestAppendOnlyFiles_AreReadFromADirectory loads commands that are older than the time to live of their keys.
func TestAppendOnlyFiles_AreReadFromADirectory(t *testing.T) {
	past, future := time.Now().Add(-time.Hour).UnixMilli(), time.Now().Add(time.Hour).UnixMilli()
	dir := t.TempDir()
	write := func(name string, lines ...string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.TrimSuffix(encode(lines), "cut\r\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("a.1.aof", "SELECT 2", "SET x 1", "SELECT 0", "SET gone 1", "#TS:1700000000",
		fmt.Sprintf("SET extended 1 PXAT %d", past), "INCR extended", fmt.Sprintf("PEXPIREAT extended %d", future),
		fmt.Sprintf("SET expired 1 PXAT %d", past), "INCR expired", "RENAME expired expired2",
		"RPUSH again a", fmt.Sprintf("PEXPIREAT again %d", past), "LPOP again", "RPUSH again b", // a new list, without expiry
		"HSET h extended 1 expired 1", fmt.Sprintf("HPEXPIREAT h %d FIELDS 2 extended expired", past), fmt.Sprintf("HPEXPIREAT h %d GT FIELDS 1 extended", future),
		"SELECT 2", fmt.Sprintf("SET moved 1 PXAT %d", future), "MOVE moved 0", "FLUSHDB", "SELECT 0")
	write("a.2.aof", "MULTI", "RPUSH l a b", "DEL gone", "EXEC", "XADD s MAXLEN = 1 LIMIT 9 1-1 limit 2", "SET last cut")
	if err := os.WriteFile(filepath.Join(dir, "a.manifest"), []byte("file a.1.aof seq 1 type i\nfile a.0.aof seq 0 type h\nfile a.2.aof seq 2 type i startoffset 7\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	address := vegadbtest.Start(t).Addr()
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	told := 0
	r := follow.Replay{Target: redis.Server{Address: address}, Client: db, Load: loader.LoadOptions{Store: loader.StoreIn(db, false)}, Tell: func(string, ...any) { told++ }}
	files, err := follow.AppendOnlyFiles(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Run(t.Context(), files); err != nil {
		t.Fatal(err)
	}
	c, err := r.Target.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for command, want := range map[string]string{
		"GET extended": `$"2"`, "PEXPIRETIME extended": fmt.Sprintf(":%d", future), "EXISTS expired expired2 gone last": ":0",
		"LLEN l": ":2", "XLEN s": ":1", "PTTL again": ":-1", "HGET h extended": `$"1"`, "HEXISTS h expired": ":0", "PEXPIRETIME moved": fmt.Sprintf(":%d", future),
	} {
		if got, err := c.Do(strings.Fields(command)...); err != nil || got.Describe() != want {
			t.Errorf("%s: %s, %v; not %s", command, got.Describe(), err, want)
		}
	}
	if told != 1 {
		t.Errorf("%d messages about the command that is cut off", told)
	}
}

// encode returns commands as an append-only file has them.
func encode(lines []string) string {
	var b strings.Builder
	for _, line := range lines {
		if line[0] == '#' {
			b.WriteString(line + "\r\n")
			continue
		}
		words := strings.Fields(line)
		fmt.Fprintf(&b, "*%d\r\n", len(words))
		for _, w := range words {
			fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), strings.NewReplacer("·", "  ", "¶", "\n\n").Replace(w)) // both have two bytes
		}
	}
	return b.String()
}

func TestAppendOnlyFiles_RefusesAnIncompleteCopy(t *testing.T) {
	const base, incr = "file a.1.base.rdb seq 1 type b\n", "file a.1.incr.aof seq 1 type "
	for _, c := range []struct{ manifest, snapshot, want string }{
		{base + incr + "i\n", "REDIS", "<nil>"},
		{base + incr + "h\n", "REDIS", "<nil>"},
		{base, "REDIS", "does not name a.1.incr.aof"},
		{base + incr + "i\n", "", "a.1.base.rdb is empty"},
	} {
		dir := t.TempDir()
		files := map[string]string{"a.manifest": c.manifest, "a.1.base.rdb": c.snapshot, "a.1.incr.aof": ""}
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := follow.AppendOnlyFiles(dir); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q: %v, want %s", c.manifest, err, c.want)
		}
	}
}

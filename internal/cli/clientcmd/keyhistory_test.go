//go:build integration || long

package clientcmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"slices"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Nodes keep their recent writes in a change log. The tests in this file cover the commands that
// read it:
//
//   - "history KEY" lists the writes to a key, and with --at prints its value at an earlier time.
//   - "changes" prints the writes in order, starting at a time (--since) or a log position
//     (--from).
//   - "undo" writes old values back. "--to TIME" selects the state at that time, and "--before
//     last" the state before the last flush or database swap. By default undo restores only missing
//     keys. --overwrite also replaces existing keys, and --exact additionally deletes keys that
//     were created later.
//
// r.run executes one vega-client command, and the want method of its result checks the exit code,
// standard output and standard error. A leading "~" in an expected text means "contains".

// historyFixture is a server or cluster that records a change log and runs on a simulated clock.
// The tests in this file use it to write keys and then inspect or revert those writes with the
// history, changes and undo commands.
type historyFixture struct {
	*testing.T
	testEnv
	cluster *vegadb.DevCluster
}

// withHistory runs test against a new cluster with the given numbers of nodes and partitions, which
// retains five minutes of history. The clock is fake, so time.Sleep advances it without a real
// wait.
func withHistory(t *testing.T, nodes, partitions int, test func(r historyFixture)) {
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, nodes, inprocess.StandaloneIfAlone(nodes), func(c *vegadb.Config) {
			c.Partitions = partitions
			c.History = 5 * time.Minute
			c.MaxValueBytes = 4 << 20
		})
		test(historyFixture{t, testEnv{flags: []string{"--addr", cluster.Addrs()[0]}}, cluster})
	})
}

// do runs the given lines as a script and returns the output. It fails the test if the script
// fails.
func (r historyFixture) do(lines ...string) string {
	r.Helper()
	r.stdin = strings.Join(lines, "\n") + "\n"
	got := r.run(r.T)
	if got.code != exitOK {
		r.Fatalf("script %.200q failed: %+v", lines, got)
	}
	return got.out
}

// want runs one line and checks its output. If want starts with "~", the output only has to contain
// the rest of it.
func (r historyFixture) want(line, want string) {
	r.Helper()
	if got := r.do(line); !matches(got, want) {
		r.Errorf("%s printed %q, want %q", line, got, want)
	}
}

// tick advances the clock and returns a time that is later than all previous writes and earlier
// than all future ones.
func (r historyFixture) tick() string {
	time.Sleep(2 * time.Second)
	return preciseTime(time.Now().Add(-time.Second))
}

type printedHistory struct {
	Changes []keyChange
	Gaps    []undo.Gap
}

// wantChanges runs the history command with args and checks that it lists the commands in want,
// which are separated by semicolons.
func (r historyFixture) wantChanges(args, want string) (h printedHistory) {
	r.Helper()
	if err := json.Unmarshal([]byte(r.do("history --json "+args)), &h); err != nil {
		r.Fatal(err)
	}
	var changes []string
	for _, c := range h.Changes {
		changes = append(changes, strings.Join(c.Args, " "))
	}
	if got := strings.Join(changes, "; "); got != want {
		r.Errorf("history %s listed %q, want %q", args, got, want)
	}
	return h
}

// snapshot makes every node write a snapshot, which can serve as the base for replaying later
// changes.
func (r historyFixture) snapshot() {
	for _, node := range r.cluster.Nodes() {
		if err := node.Snapshot(r.Context()); err != nil {
			r.Fatal(err)
		}
	}
}

func TestHistory_ListsExactlyTheChangesOfAKey(t *testing.T) {
	withHistory(t, 1, 4, func(r historyFixture) {
		// The other keys could be mistaken for a: a pattern, a longer name, the empty key, and
		// "\x00db3a", the internal name of a in database 3. INCR is recorded as the SET of its
		// result.
		r.do("mset a 1 a* 2 ab 3", `set "" empty`, `set "\x00db3a" binary`, "incr a", "copy a {a}2", "move a 3",
			"copy {a}2 a db 4", "rename {a}2 a", "swapdb 3 5", "select 5", "flushdb", "select 0",
			`eval "redis.call('FLUSHDB')" 0`, "flushall")
		r.wantChanges("a", "SET a 1; SET a 2; MOVE a 3; RENAME {a}2 a; FLUSHDB; FLUSHALL")
		r.wantChanges("a --database 3", "MOVE a 3; SWAPDB 3 5; FLUSHALL")
		r.wantChanges("a --database 4", "COPY {a}2 a db 4; FLUSHALL")
		r.wantChanges("a --database 5", "SWAPDB 3 5; FLUSHDB; FLUSHALL")
		r.wantChanges("a*", "SET a* 2; FLUSHDB; FLUSHALL")
		r.wantChanges(`""`, "SET  empty; FLUSHDB; FLUSHALL")
		r.wantChanges(`"\x00db3a"`, "SET \x00db3a binary; FLUSHDB; FLUSHALL")
		r.wantChanges("a --limit 2", "FLUSHDB; FLUSHALL")
		r.want("history a --limit 2", "~the newest 2 of 6 changes")
		r.want("history a", "~FLUSHDB 0 (script or transaction) by default")
		r.want("history a", "~FLUSHALL by default")

		since := r.tick()
		r.do("set a new")
		r.wantChanges("a --since "+since, "SET a new")
		r.want("changes --limit 1 --since "+since, "~\t0\tSET\ta\tnew\n")
		r.do("set large " + strings.Repeat("x", 5000))
		r.want("history large", "~KiB more)")
		r.do("hset h f v", "del h", "undo --key h")
		r.want("history h", "~RESTORE h 0 <serialized value> ABSTTL\n")
	})
}

// Whichever node a client is connected to, history must name the author of every kind of flush.
func TestHistory_NamesTheAuthorOfEveryFlush(t *testing.T) {
	withHistory(t, 3, 2, func(r historyFixture) {
		want := 0
		for _, addr := range r.cluster.Addrs() {
			r.flags = []string{"--addr", addr}
			for _, lines := range [][]string{{"flushall"}, {"flushdb"}, {"swapdb 0 1"}, {"multi", "flushdb", "exec"}} {
				r.do("set a 1")
				r.do(lines...)
				r.tick()
				want++
			}
		}
		got := r.do("history")
		if n := strings.Count(got, "  default  "); n != want {
			r.Errorf("history names the default user %d times, want %d:\n%s", n, want, got)
		}
	})
}

func TestHistory_PrintsAnOldValueOfEveryType(t *testing.T) {
	cases := map[string]struct{ write, read string }{
		"string":    {"set k v ex 3", "get k"},
		"hash":      {"hsetex k ex 3 fields 1 f v", "hgetall k"},
		"list":      {"rpush k" + strings.Repeat(" a b", 5000), "lrange k 0 -1"},
		"set":       {"sadd k a", "smembers k"},
		"zset":      {"zadd k 1.5 a", "zrange k 0 -1 withscores"},
		"stream":    {"xadd k * f v", "xrange k - +"},
		"ReJSON-RL": {"json.set k $ [1,2]", "json.get k"},
		"MBbloom--": {"bf.add k a", "bf.info k"},
	}
	withHistory(t, 1, 2, func(r historyFixture) {
		for _, kind := range types.Table().Types() {
			c, ok := cases[kind.Name]
			if !ok {
				r.Fatalf("no test case for type %s; add one", kind.Name)
			}
			r.do(c.write)
			want := r.do(c.read)
			at := r.tick()
			// Make the key disappear, by expiry if the write set one. Its old value must still be
			// readable.
			if strings.Contains(c.write, " ex ") {
				time.Sleep(2 * time.Second)
			} else {
				r.do("del k")
			}
			r.want("history k --at "+at, want)
			r.want("history k --json --at "+r.tick(), `~"type":"none","value":null`)
		}
	})
}

// A key's history, and its value at each listed time, must remain available after its partition has
// been split twice and a node has stopped.
func TestHistory_FollowsAKeyThroughSplitsAndAFailover(t *testing.T) {
	withHistory(t, 3, 1, func(r historyFixture) {
		for i := range 2 { // both splits move key a, but not key b
			r.do(fmt.Sprintf("mset a %d b %[1]d", i))
			r.tick()
			suite.Eventually(r.T, "the split is accepted", func() bool {
				return r.run(r.T, "cluster", "split", fmt.Sprint(i), "--force").code == exitOK
			})
			r.tick()
		}
		r.do("mset a 2 b 2")
		r.tick()
		r.do("flushall")
		check := func(key string) {
			h := r.wantChanges(key, fmt.Sprintf("SET %s 0; SET %[1]s 1; SET %[1]s 2; FLUSHALL", key))
			for i, c := range h.Changes[:3] {
				r.want("history "+key+" --at "+c.Time, fmt.Sprintln(i))
			}
		}
		check("a")
		r.snapshot()
		if err := r.cluster.Stop(r.Context(), 2); err != nil {
			r.Fatal(err)
		}
		check("a")
		check("b")
	})
}

// Deleting the open change log files creates a gap. The history command must report the gap and
// reject a time within it, and must hide changes that are older than the history setting.
func TestHistory_ReportsGapsAndHidesExpiredChanges(t *testing.T) {
	withHistory(t, 1, 1, func(r historyFixture) {
		r.do("set k first")
		first := r.tick()
		r.snapshot()
		r.do("set k lost")
		lost := r.tick()
		r.do("set k also-lost")
		r.tick()
		files, _ := filepath.Glob(filepath.Join(r.cluster.Nodes()[0].Settings().DataDir, "history", "*.open"))
		for _, path := range files {
			if err := os.Remove(path); err != nil {
				r.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		r.do("set k last")
		if h := r.wantChanges("k", "SET k first; SET k last"); len(h.Gaps) != 1 {
			r.Errorf("gaps = %v, want exactly one", h.Gaps)
		}
		r.run(r.T, "history", "k", "--at", lost).want(r.T, exitCondition, "", "~has a gap")

		time.Sleep(4 * time.Minute)
		r.wantChanges("k", "SET k last")
		// "20" is the start of the year in the printed time.
		r.want("history k", "~reaches back to 20")
		r.run(r.T, "history", "k", "--at", first).want(r.T, exitCondition, "",
			"~older than the history setting allows")
	})
}

func TestHistory_PrintsTheGroupsOfAnOldStream(t *testing.T) {
	withHistory(t, 1, 1, func(r historyFixture) {
		r.do("xadd k 1-1 f v", "xgroup create k workers 0", "xreadgroup group workers ann streams k >")
		at := r.tick()
		r.do("del k")
		r.want("history k --json --at "+at, `~"groups":[{"name":"workers","last-delivered-id":"1-1"`)
		r.want("history k --json --at "+at, `~"pending":[["1-1","ann"`)
		r.run(r.T, "history", "k", "--at", at).want(r.T, exitOK, "1-1\nf\nv\n", "~1 consumer group")
	})
}

// After partition 0 has lost its quorum, the history of a key in another partition must still be
// readable.
func TestHistory_NeedsOnlyThePartitionOfTheKey(t *testing.T) {
	withHistory(t, 5, 8, func(r historyFixture) {
		keys := strings.Split("abcdefghijklmnop", "")
		time.Sleep(time.Minute) // let the replicas spread over all nodes
		for _, key := range keys {
			r.do("set " + key + " v")
		}
		at := r.tick()
		db := inprocess.Open(r.T, client.Options{Addresses: r.cluster.Addrs()})
		topology, err := db.Topology(r.Context())
		if err != nil {
			r.Fatal(err)
		}
		addrs := r.cluster.Addrs()
		replicas := topology.Partitions[0].Replicas
		r.flags = []string{"--addr", topology.Nodes[replicas[0]].Address}
		for _, node := range replicas[1:] {
			if err := r.cluster.Stop(r.Context(), slices.Index(addrs, topology.Nodes[node].Address)); err != nil {
				r.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		readable := slices.IndexFunc(keys, func(key string) bool { return r.run(r.T, "get", key).code == exitOK })
		if readable < 0 {
			r.Fatal("no key is readable, want at least one partition with a quorum")
		}
		key := keys[readable]
		r.wantChanges(key, "SET "+key+" v")
		r.want("history "+key+" --at "+at, "v\n")
		// The empty key hashes to slot 0, which is in the partition without a quorum.
		if got := r.run(r.T, "history", ""); !strings.Contains(got.err, "partition 0: no leader") {
			r.Errorf("history of a key in slot 0 = %+v, want an error that names its partition", got)
		}
	})
}

func TestHistory_SkimsLargeRecordsInBoundedMemory(t *testing.T) {
	withHistory(t, 1, 1, func(r historyFixture) {
		const write = `eval "redis.call('SET', 'large', string.rep('xyz', 1e6)) redis.call('SET', ARGV[1], 2)" 0 `
		r.do("set k 1", write+"other", write+"k", "set k 3")
		at := r.tick()
		r.do("flushall")
		r.wantChanges("k", "SET k 1; SET k 2; SET k 3; FLUSHALL")
		r.want("changes k --limit 2 --since 1m", "1\t0\tSET\tk\t1\n2\t0\tSET\tk\t2\n")
		if r.do("history large --at "+at) != strings.Repeat("xyz", 1e6)+"\n" {
			r.Error("history --at returned a different value than was written")
		}

		r.want("history large", "~xyzxy… (2.9 MiB more)")
	})
}

func TestChanges_SinceStartsAtTheOldestChange(t *testing.T) {
	withHistory(t, 1, 2, func(r historyFixture) {
		r.do("set k too-old")
		time.Sleep(4 * time.Minute)
		r.do("set k kept")
		time.Sleep(2 * time.Minute)
		for _, age := range []string{"5m", "1h"} {
			r.run(r.T, "changes", "--limit", "1", "--since", age).
				want(r.T, exitOK, "1\t0\tSET\tk\tkept\n", "~goes back only to")
		}
	})
}

// With --since, the client converts records to commands, whereas with --from the node does. Both
// must produce the same output for large records.
func TestChanges_NodeConvertsLargeRecordsLikeTheClient(t *testing.T) {
	withHistory(t, 1, 2, func(r historyFixture) {
		r.do("set b first")
		var first feedLine
		if err := json.Unmarshal([]byte(r.do("changes --json --limit 1 --since 1m")), &first); err != nil {
			r.Fatal(err)
		}
		since := r.tick()
		r.do(
			`eval "for i=1,3000 do redis.call('SET', '{a}k', string.rep(i, 200), 'EX', 99) end" 0`,
			`eval "for i=1,6000 do redis.call('SADD', 'a', string.rep(i, 250)) end" 0`,
			// A rename across partitions is recorded as one RESTORE, which is large enough to need
			// two pieces.
			"rename a b",
			"set b last")
		want := r.do("changes --limit 4 --since " + since)
		if got := r.do("changes --limit 4 --from " + first.Position); got != want || !strings.Contains(got, "RESTORE") {
			r.Errorf("the node's output (%d bytes) contains no RESTORE or differs from the client's "+
				"output (%d bytes)", len(got), len(want))
		}
	})
}

func TestChanges_SinceFiltersByKeyOrPrefix(t *testing.T) {
	withHistory(t, 1, 1, func(r historyFixture) {
		r.do("set a old")
		since := " --since " + r.tick()
		r.do("set b 1", "mset ab 2 c 3", "set a 4", "swapdb 1 2", "copy b a db 3", "move ab 3", "swapdb 3 4", "flushall")
		// The columns are the transaction number, the database ("-" for all) and the command.
		r.want("changes a --limit 1"+since, "1\t0\tSET\ta\t4\n")
		r.want("changes --prefix a --limit 2"+since, "1\t0\tSET\tab\t2\n2\t0\tSET\ta\t4\n")
		r.want("select 3\nchanges --prefix a --limit 4"+since,
			"OK\n1\t0\tCOPY\tb\ta\tdb\t3\n2\t0\tMOVE\tab\t3\n3\t-\tSWAPDB\t3\t4\n4\t-\tFLUSHALL\n")

		var first feedLine
		if err := json.Unmarshal([]byte(r.do("changes --prefix a --json --limit 1"+since)), &first); err != nil {
			r.Fatal(err)
		}
		r.want("changes --prefix a --limit 1 --from "+first.Position, "1\t0\tSET\ta\t4\n")
	})
}

func TestChanges_ListsTheSameCommandsAsHistory(t *testing.T) {
	withHistory(t, 1, 1, func(r historyFixture) {
		r.do("sadd k a", "sunionstore all k", "copy k saved", "copy saved k db 3")
		r.do("swapdb 1 2", "rename saved k", "flushdb")
		r.wantChanges("k", "SADD k a; RENAME saved k; FLUSHDB")
		r.want("changes k --since 1m --limit 3", "1\t0\tSADD\tk\ta\n2\t0\tRENAME\tsaved\tk\n3\t0\tFLUSHDB\n")
	})
}

// An event is a flush or a swap. Each case affects database 1, and later writes modify database 0.
// Undoing the event must restore database 1 and leave those later writes alone.
func TestUndo_OfAnEventChangesOnlyItsDatabases(t *testing.T) {
	for event, want := range map[string]string{
		"flushdb":                        `[{"database":1,"missing":1,"present":0,"unchanged":0,"newer":0,`,
		`eval "redis.call('FLUSHDB')" 0`: `[{"database":1,"missing":1,`,
		"multi\nflushdb\nexec":           `[{"database":1,"missing":1,`,
		"swapdb 1 2":                     `"gone":0},{"database":2,"missing":0,"present":0,"unchanged":0,"newer":1,`,
	} {
		withHistory(t, 1, 2, func(r historyFixture) {
			r.do("mset job 1 login old", "select 1", "set page html")
			r.tick()
			r.do("select 1", event, "select 0", "del job", "set login new")
			// The output starts with the time of the event.
			at := r.do("history page --database 1 --limit 1")[:len(preciseTime(time.Now()))]
			r.want("undo --before last --dry-run --json", "~"+want)
			r.want("undo --before last --dry-run --all-databases --overwrite",
				"~database 0: 1 key missing now, 1 key different")
			r.run(r.T, "undo", "--before", "last", "--key", "job").
				want(r.T, exitCondition, "", "~did not change database 0")
			r.run(r.T, "undo", "--to", at).want(r.T, exitCondition, "", "~use --before")
			r.want("undo --exact --before "+at, "~database 1: 1 key missing now")
			r.want("mget job login\nselect 1\nget page\nselect 2\ndbsize", "\nnew\nOK\nhtml\nOK\n0\n")
		})
	}
}

// For each kind of last change, undo --key must revert that change, and a second run must report
// that it has already been reverted instead of undoing the undo.
func TestUndo_OfAKeyRevertsItsLastChangeOnce(t *testing.T) {
	withHistory(t, 3, 2, func(r historyFixture) {
		// Each row holds the writes to key K, the flag that undo needs, the command that undo must
		// report as reverted, and a read with its expected result afterward. In the output, the
		// command follows a timestamp that ends in "Z".
		for i, c := range []struct{ writes, flag, reverted, read, want string }{
			{"set K v; del K", "", "DEL", "get K", "v\n"},
			{"set K on; set K off; set K on", "--overwrite", "SET", "get K", "off\n"},
			{"rpush K a b; lpop K", "--overwrite", "LPOP", "lrange K 0 -1", "a\nb\n"},
			{"rpush K a; multi; del K; rpush K b; exec", "--overwrite", "RPUSH", "lrange K 0 -1", "a\n"},
			{"set K v; expire K 100", "--overwrite", "PEXPIREAT", "ttl K", "-1\n"},
			{"set K v", "--overwrite", "SET", "exists K", "0\n"},
			{"set K v; flushdb", "", "FLUSHDB", "get K", "v\n"},
			{"set K v; flushdb; flushdb; swapdb 0 1; flushall", "", "FLUSHDB", "get K", "v\n"},
			{"set K v; del K; flushdb", "", "DEL", "get K", "v\n"},
			{"rpush K a; lpop K; flushdb", "", "LPOP", "lrange K 0 -1", "a\n"},
			{"set K v; swapdb 0 2", "", "SWAPDB", "get K", "v\n"},
			{"set K a; multi; del K; set K c; exec", "--overwrite", "DEL", "get K", "a\n"},
			{"set K 1; multi; incr K; del K; exec", "", "SET", "get K", "1\n"},
		} {
			r.tick()
			key := fmt.Sprint("k", i)
			expand := strings.NewReplacer("K", key, "; ", "\n").Replace
			r.do(expand(c.writes))
			r.do("undo --dry-run --overwrite --key " + key)
			r.want("undo --key "+key+" "+c.flag, "~Z  "+c.reverted)
			r.want("undo --overwrite --key "+key, "~already been reverted")
			r.want(expand(c.read), c.want)
		}

		// Once field a has expired, the history also lists an HGETEX that no client sent. Undo must
		// skip it and revert the client's last write.
		r.do("hset g a 1 b 2", "hpexpire g 700 fields 1 a", "hset g b bad")
		time.Sleep(time.Minute)
		r.want("history g", "~HGETEX")
		r.want("undo --key g --overwrite", "~HSET g b bad")
		r.want("hgetall g", "b\n2\n")

		// Without --overwrite, an existing key is kept, and a later change can still be reverted.
		r.do("set k 1", "set k 2")
		r.run(r.T, "undo", "--key", "k").want(r.T, exitCondition, "~k  was 1, is now 2", "~--overwrite")
		r.do("set k 3")
		r.want("undo --key k --overwrite", "~SET k 3")
		r.want("get k", "2\n")
		r.run(r.T, "undo", "--key", "k", "--database", "9").want(r.T, exitCondition, "", "~no change")
		r.run(r.T, "undo", "--tls-key", "k").want(r.T, exitUsage, "", "~or a --key")
		r.run(r.T, "undo", "--key", "k", "--to", "").want(r.T, exitUsage, "", "~--to is empty")
	})
}

// An ordinary client write must not be mistaken for the write of an earlier undo, which would make
// undo report the change as already reverted.
func TestUndo_OfAKeyDoesNotMistakeAClientForAnEarlierRun(t *testing.T) {
	withHistory(t, 1, 2, func(r historyFixture) {
		resptest.Dial(r.T, r.cluster.Addrs()[0]).DoAll("SET a 1", "DEL a", "SET b 2", "DEL b")
		r.do("undo --key a", "undo --key b")
		r.want("mget a b", "1\n2\n")

		r.tick()
		r.do("mset {t}x 1 {t}y 2", "undo --key {t}x --overwrite", "del {t}y", "undo --key {t}y")
		r.want("get {t}y", "2\n")

		r.tick()
		r.do("sadd k x", "undo --key k", "del k", "undo --key k") // the first undo leaves the key unchanged
		r.want("smembers k", "x\n")
	})
}

func TestUndo_NamesItsEventAndFindsAFlushOfAnEmptyDatabase(t *testing.T) {
	for _, size := range []struct{ nodes, partitions int }{{1, 2}, {3, 1}, {3, 2}} {
		withHistory(t, size.nodes, size.partitions, func(r historyFixture) {
			conn := resptest.Dial(r.T, r.cluster.Addrs()[0])
			for _, flush := range [][]string{{"MULTI", "FLUSHDB", "EXEC"}, {`EVAL "redis.call('FLUSHDB')" 0`}} {
				r.do("flushall", "set a acknowledged")
				r.want("undo --before last --dry-run", "~Z: FLUSHALL, in all databases\n")
				r.want("undo --before last --dry-run --json", `~"command":"FLUSHALL"`)
				conn.DoAll("SELECT 9")
				conn.DoAll(flush...)
				r.want("undo --before last --exact", "~Z: FLUSHDB 9 (script or transaction), in database 9\n")
				r.want("get a", "acknowledged\n")
			}
		})
	}
}

func TestUndo_AcceptsTimesListedByHistory(t *testing.T) {
	withHistory(t, 1, 2, func(r historyFixture) {
		for _, write := range []string{"set k 1", "set k 2", "del k"} {
			r.do(write)
			r.tick()
		}
		changes := r.wantChanges("k", "SET k 1; SET k 2; DEL k").Changes
		r.want("undo --key k --to "+changes[2].Time, "~use --before instead")
		for _, c := range [][2]string{
			{"--key k --before " + changes[2].Time, "2\n"},
			{"--key k --to " + changes[0].Time, "1\n"},
			{"--before " + changes[2].Time, "2\n"},
		} {
			r.do("undo --overwrite " + c[0])
			r.want("get k", c[1])
		}
	})
}

func TestUndo_ChangesNothingWithoutEnoughMemory(t *testing.T) {
	withHistory(t, 1, 1, func(r historyFixture) {
		r.do("set small v", "setrange large 3000000 x", "flushall")
		// With 10 MiB free, undoing everything must be rejected, but the small key alone fits.
		r.freeMemory = func() int64 { return 10 << 20 }
		r.run(r.T, "undo", "--before", "last").want(r.T, exitCondition, "", "~does not fit")
		r.want("dbsize", "0\n")
		r.want("undo --before last --prefix s", "~missing now: 1 key, written")
	})
}

// The test fakes a standby's state key, whose "complete_ms" field is later than the undo target.
// Undo must reject that target even for a key in a different partition than the state key.
func TestUndo_OfAKeyChecksTheTimeOfAFormerStandby(t *testing.T) {
	withHistory(t, 1, 4, func(r historyFixture) {
		state := fmt.Sprintf(`'{"complete_ms":%d}'`, time.Now().Add(15*time.Second).UnixMilli())
		r.do("mset a late b late " + changelog.StandbyKey + " " + state)
		to := r.tick()
		r.do("del a b " + changelog.StandbyKey)  // simulate a promotion
		for _, key := range []string{"a", "b"} { // in different partitions
			if got := r.run(r.T, "undo", "--key", key, "--to", to); !strings.Contains(got.err, "standby's change log") {
				r.Errorf("undo --key %s = %+v, want an error about the standby's log", key, got)
			}
		}
	})
}

func TestUndo_OfAKeyTouchesNothingElse(t *testing.T) {
	withHistory(t, 1, 4, func(r historyFixture) {
		r.do(`mset a old ab old a* old "" old`, "ft.create old schema n numeric", "select 3", "rpush a old")
		to := r.tick()
		r.do("swapdb 0 3", "flushall", "mset a new b new bb new", "ft.create new schema n numeric")
		r.run(r.T, "undo", "--key", "a", "--to", to).want(r.T, exitCondition, "~different now: 1 key, kept", "~")
		r.want("undo --key b --exact --dry-run --to "+to, "~created later: 1 key, would be deleted")
		r.want("mget a b", "new\nnew\n")
		for _, key := range []string{"a*", "b", `""`} {
			r.do("undo --exact --to " + to + " --key " + key)
		}
		r.want(`mget a ab a* b bb ""`, "new\n\nold\n\nnew\nold\n")
		// The last event is the FLUSHALL. Just before it, the swap had put the list into database 0.
		r.do("undo --key a --overwrite --before last")
		r.want("lrange a 0 -1", "old\n")
		r.want("select 3\nundo --key a --to "+to, "~missing now: 1 key, written")
		r.want("undo --key a --database 3 --dry-run --to "+to, "~already as before: 1 key")
		r.want("select 3\nkeys *", "OK\na\n")
		r.want("ft._list", "new\n")
		r.run(r.T, "undo", "--to", to, "--key", "a", "--prefix", "b").want(r.T, exitUsage, "", "~exactly one key")
	})
}

func TestArchive_KeepsLargeRecordsAndTheirNeighbors(t *testing.T) {
	withHistory(t, 1, 1, func(r historyFixture) {
		archiveDir := filepath.Join(r.TempDir(), "archive")
		r.do("cluster settings archive " + archiveDir)
		time.Sleep(time.Minute)
		const write = `eval "for i=1,2000 do redis.call('RPUSH', 'k', string.rep(i, 200)) end" 0`
		r.do("rpush k first", write, "rpush k middle", write, "rpush k last")
		at := r.tick()
		time.Sleep(10 * time.Second)
		if r.do("history k --archive "+archiveDir+" --at "+at) != r.do("lrange k 0 -1") {
			r.Error("the list read from the archive differs from the live list")
		}
	})
}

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
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/undo"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// recording is a server or cluster with a change log, on a simulated clock.
type recording struct {
	*testing.T
	world
	cluster *vegadb.DevCluster
}

func withRecording(t *testing.T, nodes, partitions int, test func(r recording)) {
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, nodes, inprocess.StandaloneIfAlone(nodes), func(c *vegadb.Config) {
			c.Partitions = partitions
			c.History = 5 * time.Minute
			c.MaxValueBytes = 4 << 20
		})
		test(recording{t, world{flags: []string{"--addr", cluster.Addrs()[0]}}, cluster})
	})
}

// do runs lines of the shell, and returns their output.
func (r recording) do(lines ...string) string {
	r.Helper()
	r.stdin = strings.Join(lines, "\n") + "\n"
	got := r.run(r.T)
	if got.code != exitOK {
		r.Fatalf("%.200q has failed: %+v", lines, got)
	}
	return got.out
}

func (r recording) want(line, want string) {
	r.Helper()
	if got := r.do(line); !matches(got, want) {
		r.Errorf("%s prints %q, want %q", line, got, want)
	}
}

// moment returns a time between the earlier writes and the later ones.
func (r recording) moment() string {
	time.Sleep(2 * time.Second)
	return preciseTime(time.Now().Add(-time.Second))
}

type printedHistory struct {
	Changes []keyChange
	Gaps    []undo.Gap
}

func (r recording) wantChanges(args, want string) (h printedHistory) {
	r.Helper()
	if err := json.Unmarshal([]byte(r.do("history --json "+args)), &h); err != nil {
		r.Fatal(err)
	}
	var changes []string
	for _, c := range h.Changes {
		changes = append(changes, strings.Join(c.Args, " "))
	}
	if got := strings.Join(changes, "; "); got != want {
		r.Errorf("history %s lists %q, want %q", args, got, want)
	}
	return h
}

func (r recording) snapshot() {
	for _, node := range r.cluster.Nodes() {
		if err := node.Snapshot(r.Context()); err != nil {
			r.Fatal(err)
		}
	}
}

func TestHistory_ListsExactlyTheChangesOfAKey(t *testing.T) {
	withRecording(t, 1, 4, func(r recording) {
		r.do("mset a 1 a* 2 ab 3", `set "" empty`, `set "\x00db3a" binary`, "incr a", "copy a {a}2", "move a 3",
			"copy {a}2 a db 4", "rename {a}2 a", "swapdb 3 5", "select 5", "flushdb", "select 0",
			`eval "redis.call('FLUSHDB')" 0`, "flushall")
		r.wantChanges("a", "SET a 1; SET a 2; MOVE a 3; RENAME {a}2 a; DEL a; FLUSHALL")
		r.wantChanges("a --database 3", "MOVE a 3; SWAPDB 3 5; FLUSHALL")
		r.wantChanges("a --database 4", "COPY {a}2 a db 4; FLUSHALL")
		r.wantChanges("a --database 5", "SWAPDB 3 5; FLUSHDB; FLUSHALL")
		r.wantChanges("a*", "SET a* 2; DEL a*; FLUSHALL")
		r.wantChanges(`""`, "SET  empty; DEL ; FLUSHALL")
		r.wantChanges(`"\x00db3a"`, "SET \x00db3a binary; DEL \x00db3a; FLUSHALL")
		r.wantChanges("a --limit 2", "DEL a; FLUSHALL")
		r.want("history a --limit 2", "~the newest 2 of 6 changes")
		r.want("history a", "~FLUSHDB 0 (script or transaction) by default")
		r.want("history a", "~FLUSHALL by default")

		since := r.moment()
		r.do("set a new")
		r.wantChanges("a --since "+since, "SET a new")
		r.want("changes --limit 1 --since "+since, "~\t0\tSET\ta\tnew\n")
		r.do("set large " + strings.Repeat("x", 5000))
		r.want("history large", "~KiB more)")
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
	withRecording(t, 1, 2, func(r recording) {
		for _, kind := range types.Table().Types() {
			c, ok := cases[kind.Name]
			if !ok {
				r.Fatalf("add a case for the type %s", kind.Name)
			}
			r.do(c.write)
			want := r.do(c.read)
			at := r.moment()
			if strings.Contains(c.write, " ex ") {
				time.Sleep(2 * time.Second)
			} else {
				r.do("del k")
			}
			r.want("history k --at "+at, want)
			r.want("history k --json --at "+r.moment(), `~"type":"none","value":null`)
		}
	})
}

func TestHistory_FollowsAKeyThroughSplitsAndAFailover(t *testing.T) {
	withRecording(t, 3, 1, func(r recording) {
		for i := range 2 { // a moves in both splits, and b in none
			r.do(fmt.Sprintf("mset a %d b %[1]d", i))
			r.moment()
			suite.Eventually(r.T, "the split is accepted", func() bool {
				return r.run(r.T, "cluster", "split", fmt.Sprint(i), "--force").code == exitOK
			})
			r.moment()
		}
		r.do("mset a 2 b 2")
		r.moment()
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

func TestHistory_NamesGapsAndHidesWhatIsTooOld(t *testing.T) {
	withRecording(t, 1, 1, func(r recording) {
		r.do("set k first")
		first := r.moment()
		r.snapshot()
		r.do("set k lost")
		lost := r.moment()
		r.do("set k also-lost")
		r.moment()
		files, _ := filepath.Glob(filepath.Join(r.cluster.Nodes()[0].Settings().DataDir, "history", "*.open"))
		for _, path := range files {
			if err := os.Remove(path); err != nil {
				r.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		r.do("set k last")
		if h := r.wantChanges("k", "SET k first; SET k last"); len(h.Gaps) != 1 {
			r.Errorf("the gaps are %v, want one", h.Gaps)
		}
		r.run(r.T, "history", "k", "--at", lost).want(r.T, exitCondition, "", "~has a gap")

		time.Sleep(4 * time.Minute)
		r.wantChanges("k", "SET k last")
		r.want("history k", "~reaches back to 20")
		r.run(r.T, "history", "k", "--at", first).want(r.T, exitCondition, "", "~older than the setting history")
	})
}

func TestHistory_PrintsTheGroupsOfAnOldStream(t *testing.T) {
	withRecording(t, 1, 1, func(r recording) {
		r.do("xadd k 1-1 f v", "xgroup create k workers 0", "xreadgroup group workers ann streams k >")
		at := r.moment()
		r.do("del k")
		r.want("history k --json --at "+at, `~"groups":[{"name":"workers","last-delivered-id":"1-1"`)
		r.want("history k --json --at "+at, `~"pending":[["1-1","ann"`)
		r.run(r.T, "history", "k", "--at", at).want(r.T, exitOK, "1-1\nf\nv\n", "~1 consumer group")
	})
}

func TestHistory_NeedsOnlyThePartitionOfTheKey(t *testing.T) {
	withRecording(t, 5, 8, func(r recording) {
		keys := strings.Split("abcdefghijklmnop", "")
		time.Sleep(time.Minute) // until the replicas are spread over all nodes
		for _, key := range keys {
			r.do("set " + key + " v")
		}
		at := r.moment()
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
			r.Fatal("no partition has kept its quorum")
		}
		key := keys[readable]
		r.wantChanges(key, "SET "+key+" v")
		r.want("history "+key+" --at "+at, "v\n")
		if got := r.run(r.T, "history", ""); !strings.Contains(got.err, "partition 0: no leader") {
			r.Errorf("the history of a key in slot 0 is %+v, want an error that names its partition", got)
		}
	})
}

func TestHistory_SkimsLargeRecordsInBoundedMemory(t *testing.T) {
	withRecording(t, 1, 1, func(r recording) {
		const write = `eval "redis.call('SET', 'large', string.rep('xyz', 1e6)) redis.call('SET', ARGV[1], 2)" 0 `
		r.do("set k 1", write+"other", write+"k", "set k 3")
		at := r.moment()
		r.do("flushall")
		r.wantChanges("k", "SET k 1; SET k 2; SET k 3; FLUSHALL")
		r.want("changes k --limit 2 --since 1m", "1\t0\tSET\tk\t1\n2\t0\tSET\tk\t2\n")
		if r.do("history large --at "+at) != strings.Repeat("xyz", 1e6)+"\n" {
			r.Error("the large value differs")
		}

		past, err := undo.OpenForKey(r.Context(), inprocess.Open(r.T, client.Options{Addresses: r.cluster.Addrs()}))
		if err != nil {
			r.Fatal(err)
		}
		limits := undo.HistoryOptions{MaxChanges: 10, MaxArgBytes: 10, MaxRecordBytes: 2e6}
		h, err := past.History(r.Context(), undo.Key{Name: "k"}, limits)
		if err != nil || len(h.Changes) != 4 || h.Changes[1].Args != nil || h.Changes[1].OmittedBytes < 3e6 {
			r.Errorf("History() = %+v, %v, want four changes, the second one only with its size", h, err)
		}
	})
}

func TestChanges_SinceStartsAtTheOldestChange(t *testing.T) {
	withRecording(t, 1, 2, func(r recording) {
		r.do("set k too-old")
		time.Sleep(4 * time.Minute)
		r.do("set k kept")
		time.Sleep(2 * time.Minute)
		for _, age := range []string{"5m", "1h"} {
			r.run(r.T, "changes", "--limit", "1", "--since", age).
				want(r.T, exitOK, "1\t0\tSET\tk\tkept\n", "~reaches back only to")
		}
	})
}

func TestChanges_NodeConvertsLargeRecordsLikeTheClient(t *testing.T) {
	withRecording(t, 1, 2, func(r recording) {
		r.do("set b first")
		var first feedLine
		if err := json.Unmarshal([]byte(r.do("changes --json --limit 1 --since 1m")), &first); err != nil {
			r.Fatal(err)
		}
		since := r.moment()
		r.do(
			`eval "for i=1,3000 do redis.call('SET', '{a}k', string.rep(i, 200), 'EX', 99) end" 0`,
			`eval "for i=1,6000 do redis.call('SADD', 'a', string.rep(i, 250)) end" 0`,
			"rename a b", // across partitions: one RESTORE that needs two pieces
			"set b last")
		want := r.do("changes --limit 4 --since " + since)
		if got := r.do("changes --limit 4 --from " + first.Position); got != want || !strings.Contains(got, "RESTORE") {
			r.Errorf("the node's %d bytes lack a RESTORE, or differ from the client's %d", len(got), len(want))
		}
	})
}

func TestChanges_SinceFiltersByKeyOrPrefix(t *testing.T) {
	withRecording(t, 1, 1, func(r recording) {
		r.do("set a old")
		since := " --since " + r.moment()
		r.do("set b 1", "mset ab 2 c 3", "set a 4", "swapdb 1 2", "copy b a db 3", "move ab 3", "swapdb 3 4", "flushall")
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

func TestUndo_OfAKeyChecksTheTimeOfAFormerStandby(t *testing.T) {
	withRecording(t, 1, 4, func(r recording) {
		state := fmt.Sprintf(`'{"complete_ms":%d}'`, time.Now().Add(15*time.Second).UnixMilli())
		r.do("mset a late b late " + changelog.StandbyKey + " " + state)
		to := r.moment()
		r.do("del a b " + changelog.StandbyKey)  // as a promotion does
		for _, key := range []string{"a", "b"} { // in different partitions
			if got := r.run(r.T, "undo", "--key", key, "--to", to); !strings.Contains(got.err, "log of a standby") {
				r.Errorf("undo --key %s: got %+v, want a refusal", key, got)
			}
		}
	})
}

func TestUndo_OfAKeyTouchesNothingElse(t *testing.T) {
	withRecording(t, 1, 4, func(r recording) {
		r.do(`mset a old ab old a* old "" old`, "ft.create old schema n numeric", "select 3", "rpush a old")
		to := r.moment()
		r.do("swapdb 0 3", "flushall", "mset a new b new bb new", "ft.create new schema n numeric")
		r.want("undo --key a --to "+to, "~still there: 1 key, kept")
		r.want("undo --key b --exact --dry-run --to "+to, "~made later: 1 key, would be deleted")
		r.want("mget a b", "new\nnew\n")
		for _, key := range []string{"a*", "b", `""`} {
			r.do("undo --exact --to " + to + " --key " + key)
		}
		r.want(`mget a ab a* b bb ""`, "new\n\nold\n\nnew\nold\n")
		r.do("undo --key a --overwrite --before last")
		r.want("lrange a 0 -1", "old\n")
		r.want("select 3\nundo --key a --to "+to, "~missing now: 1 key, written")
		r.want("undo --key a --database 3 --dry-run --to "+to, "~still there: 1 key")
		r.want("select 3\nkeys *", "OK\na\n")
		r.want("ft._list", "new\n")
		r.run(r.T, "undo", "--to", to, "--key", "a", "--prefix", "b").want(r.T, exitUsage, "", "~exactly one key")
	})
}

func TestArchive_KeepsLargeRecordsAndTheirNeighbours(t *testing.T) {
	withRecording(t, 1, 1, func(r recording) {
		place := filepath.Join(r.TempDir(), "archive")
		r.do("cluster settings archive " + place)
		time.Sleep(time.Minute)
		const write = `eval "for i=1,2000 do redis.call('RPUSH', 'k', string.rep(i, 200)) end" 0`
		r.do("rpush k first", write, "rpush k middle", write, "rpush k last")
		at := r.moment()
		time.Sleep(10 * time.Second)
		if r.do("history k --archive "+place+" --at "+at) != r.do("lrange k 0 -1") {
			r.Error("the archived list differs")
		}
	})
}

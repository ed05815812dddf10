//go:build redis

package differential

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests migration through snapshot (RDB) files, using real Redis and Valkey servers. Data
// that such a server has saved must load into VegaDB unchanged, and VegaDB's dump must load back
// into the same kind of server.

// oldServer is a real Redis or Valkey server, the kind that users migrate from, together with its
// data directory.
type oldServer struct {
	*resptest.Client
	address, dir string
}

// startOld starts a server on the files in dir, and waits until it has loaded them.
func startOld(t *testing.T, program, dir string, options ...string) oldServer {
	port := freePort(t)
	realredis.StartProgram(t, program, append([]string{"--port", port, "--dir", dir}, options...)...)
	s := oldServer{address: "127.0.0.1:" + port, dir: dir}
	// A server may not respond for a long time while it is loading.
	for {
		if s.Client = resptest.Dial(t, s.address); strings.HasPrefix(s.Do("DBSIZE"), ":") {
			return s
		}
		s.Close()
		time.Sleep(20 * time.Millisecond)
	}
}

// eachServer runs test as a subtest for each server binary that servers returns.
func eachServer(t *testing.T, test func(t *testing.T, program string)) {
	for _, program := range servers() {
		// Name the subtest after the installation directory: NAME for NAME/bin/redis-server.
		t.Run(filepath.Base(filepath.Dir(filepath.Dir(program))), func(t *testing.T) { test(t, program) })
	}
}

// vegaClient runs the vega-client binary and returns its output.
func vegaClient(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(clustertest.Client(t), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("vega-client %q: %v: %s", args, err, out)
	}
	return string(out)
}

// dumpFor dumps the VegaDB server at address into a new directory, in the snapshot format that
// program reads.
func dumpFor(t *testing.T, program, address string) (dir string) {
	dir = t.TempDir()
	format := "rdb"
	if strings.Contains(program, "valkey-server") {
		format = "valkey"
	}
	vegaClient(t, "dump", "--addr", address, "--format", format, filepath.Join(dir, "dump.rdb"))
	return dir
}

// compareAll compares every key on two servers and returns the number of keys. what labels the
// failure messages.
func compareAll(t *testing.T, what, from, to string) int64 {
	t.Helper()
	server := func(address string) redis.Server { return redis.Server{Address: address, Timeout: time.Minute} }
	result, err := follow.Compare(t.Context(), []follow.Shard{{Server: server(from)}}, server(to), 0, func(int64) {})
	if err != nil {
		t.Fatalf("%s: Compare failed: %v", what, err)
	}
	for _, d := range result.Differences {
		t.Errorf("%s: database %d, %q: %s", what, d.Database, d.Key, d.What)
		for _, address := range []string{from, to} {
			t.Logf("%.400q", resptest.Dial(t, address, fmt.Sprint("SELECT ", d.Database)).Do("DUMP", d.Key))
		}
	}
	return result.Keys
}

// dataSetsPerFile is the number of data sets that are stored together on one server, and so end up
// in the same files. A data set is the keys that one generated command sequence leaves behind.
const dataSetsPerFile = 500

// TestFiles_RandomDataSurvivesARoundTrip has a real server write a snapshot of generated data sets,
// loads the snapshot into VegaDB, and then starts another real server on VegaDB's dump. The data
// must be the same at each stage.
func TestFiles_RandomDataSurvivesARoundTrip(t *testing.T) {
	eachServer(t, func(t *testing.T, program string) {
		g := readGrammar(t)
		first := cmp.Or(*firstSeed, uint64(time.Now().UnixMilli()))
		keys := int64(0)
		for seed := first; seed < first+uint64(*sequences) && !t.Failed(); seed += dataSetsPerFile {
			t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
				old := startOld(t, program, t.TempDir(), encodings(seed/dataSetsPerFile)...)
				generateSets(t, g, old, seed)
				keys += moveByFiles(t, program, old)
			})
		}
		t.Logf("compared %d keys", keys)
	})
}

// encodings returns server options that vary the file contents. If bit 0 of n is set, small values
// use the encodings of large ones. If bit 1 is set, compression is disabled and an LFU eviction
// policy is selected, which adds access frequencies to the snapshot.
func encodings(n uint64) []string {
	options := "--appendonly yes --appendfsync no --auto-aof-rewrite-percentage 0"
	if n&1 != 0 {
		options += " --hash-max-listpack-entries 1 --zset-max-listpack-entries 1 --set-max-intset-entries 1 --list-max-listpack-size 2 --list-compress-depth 1 --stream-node-max-entries 2"
	}
	if n&2 != 0 {
		options += " --rdbcompression no --maxmemory-policy allkeys-lfu"
	}
	return strings.Fields(options)
}

// keepSet is a script that moves the keys of a data set to database 9, where later command
// sequences cannot change them.
const keepSet = `for _, key in ipairs(redis.call('keys', '*')) do
  redis.call('rename', key, ARGV[1] .. key)
  redis.call('move', ARGV[1] .. key, 9)
end`

// serversAgree reports whether a step is safe to use. It returns false for unusual arguments that
// make Redis 7, Redis 8 and Valkey diverge from each other or from their own replicas.
func serversAgree(s step) bool {
	switch name := s.args[0]; {
	case slices.Contains(s.args, "ENTRIESREAD"):
		// Newer servers reduce a value that exceeds the stream's length.
		return false
	case name == "BITFIELD":
		// If all of its operations fail, BITFIELD creates the key but does not log the command.
		return !slices.ContainsFunc(s.args, func(arg string) bool { return strings.EqualFold(arg, "FAIL") })
	case name == "ZRANGESTORE":
		// With a negative offset, Valkey 9 stores members and Redis does not.
		return !strings.Contains(s.String(), "LIMIT -")
	case name == "HGETDEL", name == "HPERSIST":
		// Allow only the regular form, in which FIELDS directly follows the key.
		return slices.Index(s.args, "FIELDS") == 2
	}
	return true
}

// generateSets creates dataSetsPerFile data sets on the old server. It rewrites the append-only
// file halfway through, so that the first half ends up in the base file and the second half in the
// command log.
func generateSets(t *testing.T, g *grammar, old oldServer, first uint64) {
	for seed := first; seed < first+dataSetsPerFile; seed++ {
		var commands [][]string
		for _, s := range g.sequence(seed, *only) {
			// Skip FLUSHALL and FUNCTION, which would delete earlier data.
			if serversAgree(s) && s.args[0] != "FLUSHALL" && s.args[0] != "FUNCTION" {
				commands = append(commands, s.words())
			}
		}
		replies := old.Pipeline(append(commands, []string{"SELECT", "0"},
			[]string{"EVAL", keepSet, "0", fmt.Sprint(seed, ":")}))
		if reply := replies[len(replies)-1]; reply != "$-1\r\n" {
			t.Fatalf("seed %d: moving the data set to database 9 returned %s, want nil", seed, reply)
		}
		if seed == first+dataSetsPerFile/2 {
			// moveByFiles calls this function to check that libraries survive the round trip.
			old.Do("FUNCTION", "LOAD", "#!lua name=moved\nredis.register_function('seven', function() return 7 end)")
			for old.Do("BGREWRITEAOF"); strings.Contains(old.Do("INFO", "persistence"), "aof_rewrite_in_progress:1"); {
				time.Sleep(10 * time.Millisecond)
			}
		}
	}
}

// moveByFiles migrates the old server's data to VegaDB and back through snapshot files, and returns
// the number of keys moved. It first checks that append-only files are rejected.
func moveByFiles(t *testing.T, program string, old oldServer) (keys int64) {
	vega := vegadbtest.Start(t).Addr()
	appendOnly, err := filepath.Glob(filepath.Join(old.dir, "appendonlydir", "*"))
	if len(appendOnly) == 0 {
		t.Fatal("found no append-only files:", err)
	}
	// Pass each file on standard input, so that it can be recognized only by its content.
	for _, file := range appendOnly {
		out, err := exec.Command("sh", "-c", `"$0" load --addr "$1" - <"$2"`, clustertest.Client(t), vega,
			file).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "BGSAVE") || resptest.Dial(t, vega).Do("DBSIZE") != ":0\r\n" {
			t.Errorf("loading %s printed %s, want an error that suggests BGSAVE and no keys loaded", file, out)
		}
	}
	file := save(t, old.Client)
	vegaClient(t, "load", "--addr", vega, file)
	keys = compareAll(t, filepath.Base(file), old.address, vega)
	back := startOld(t, program, dumpFor(t, program, vega), "--sanitize-dump-payload", "yes")
	compareAll(t, filepath.Base(file)+" and back", vega, back.address)
	if reply := back.Do("FCALL", "seven", "0"); reply != ":7\r\n" {
		t.Errorf("%s: FCALL after the round trip = %s, want 7", filepath.Base(file), reply)
	}
	return keys
}

// VegaDB cannot load values that belong to a Redis module. With "--on-error skip", it must report
// such a key and load all others. The test uses the vectorset module, which is built into Redis 8.
func TestFiles_ModuleValuesAreReportedAndSkipped(t *testing.T) {
	eachServer(t, func(t *testing.T, program string) {
		old := startOld(t, program, t.TempDir())
		old.Do("DEBUG", "POPULATE", "100")
		hasModule := old.Do("VADD", "vectors", "VALUES", "2", "1", "2", "a") == ":1\r\n"
		vega := vegadbtest.Start(t).Addr()
		out, _ := exec.Command(clustertest.Client(t), "load", "--addr", vega, "--on-error", "skip",
			save(t, old.Client)).CombinedOutput()
		if strings.Contains(string(out), `"vectors"`) != hasModule {
			t.Errorf("vega-client load must report the module's key if and only if it exists; it printed: %s", out)
		}
		old.Do("DEL", "vectors")
		compareAll(t, "the other keys", old.address, vega)
	})
}

// Snapshots written by Redis Cluster nodes also record the size of each slot.
func TestFiles_FromClusterNodesAreLoaded(t *testing.T) {
	eachServer(t, func(t *testing.T, program string) {
		old := startOld(t, program, t.TempDir(), "--cluster-enabled", "yes", "--cluster-port", freePort(t))
		old.Do("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
		// A new cluster rejects writes for a short time after its slots have been assigned.
		for strings.HasPrefix(old.Do("SET", "a", "1", "EX", "1000"), "-CLUSTERDOWN") {
			time.Sleep(50 * time.Millisecond)
		}
		old.Do("RPUSH", "b", "1")
		vega := vegadbtest.Start(t).Addr()
		vegaClient(t, "load", "--addr", vega, save(t, old.Client))
		if n := compareAll(t, "a cluster's node", old.address, vega); n != 2 {
			t.Errorf("compared %d keys, want 2", n)
		}
	})
}

//go:build redis

package differential

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These are the string lengths, integer widths in bits and element counts at which some encoding
// changes. The test uses each of them together with its neighbors.
var (
	boundaryLengths = []int{1, 20, 63, 125, 251, 254, 4095, 8192, 16378, 16383, 65535, 2097146}
	boundaryBits    = []int{0, 4, 7, 12, 15, 23, 31, 63}
	boundaryCounts  = []int{2, 63, 100, 128, 254, 512, 16383, 65535}
)

// writeBoundaries creates a value of each type for every boundary, and returns the keys.
func writeBoundaries(c *resptest.Client, r *rand.Rand) (keys []string) {
	var sequences [][]string
	for delta := -1; delta <= 1; delta++ {
		for _, length := range boundaryLengths {
			// Use both compressible and incompressible strings.
			text := make([]byte, length+delta)
			alphabet := 1 + 255*r.IntN(2)
			for i := range text {
				text[i] = byte('a' + r.IntN(alphabet))
			}
			sequences = append(sequences, []string{"before", string(text), "after", "ok"})
		}
		for _, bits := range boundaryBits {
			n := uint64(1)<<bits + uint64(delta)
			sequences = append(sequences, []string{fmt.Sprint(n), fmt.Sprint("-", n)})
		}
		for _, count := range boundaryCounts {
			var elements []string
			for i := range count + delta {
				elements = append(elements, fmt.Sprint([]string{"", "e"}[count%2], i))
			}
			sequences = append(sequences, elements)
		}
	}
	for i, elements := range sequences {
		var commands [][]string
		add := func(command, kind string, args ...string) {
			key := fmt.Sprint(kind, ":", i)
			commands = append(commands, append([]string{command, key}, args...))
			keys = append(keys, key)
		}
		add("SET", "string", elements[len(elements)/3])
		add("RPUSH", "list", elements...)
		if len(elements) == 1<<16 { // more elements than the header of a listpack can count
			add("XADD", "stream", append([]string{"1-1"}, elements...)...)
		}
		if len(elements) > 1000 { // filling a packed set or hash would take quadratic time
			elements = nil
		}
		for j, e := range elements {
			add("SADD", "set", e)
			add("ZADD", "zset", fmt.Sprint(r.NormFloat64()), e)
			add("HSET", "hash", e, e)
			add("XADD", "stream", fmt.Sprint(j+1, "-", r.Uint64()>>r.IntN(64)), "f", e, e, "v", "status", "ok")
		}
		stream := fmt.Sprint("stream:", i)
		keys = append(keys, stream)
		commands = append(commands, []string{"XGROUP", "CREATE", stream, "g", "0", "MKSTREAM"},
			[]string{"XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "STREAMS", stream, ">"})
		if replies := c.Pipeline(commands); slices.ContainsFunc(replies, isError) {
			c.T.Fatalf("creating the values for sequence %d failed: %.200q", i, replies)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func isError(reply string) bool { return reply[0] == '-' }

// TestBoundaries_EveryValueMovesByEveryMethod moves values on both sides of every encoding boundary
// from a real server to VegaDB and back, with the default encodings and with packed ones.
func TestBoundaries_EveryValueMovesByEveryMethod(t *testing.T) {
	seed := cmp.Or(*firstSeed, uint64(time.Now().UnixMilli()))
	t.Logf("seed %d", seed)
	packed := "--list-max-ziplist-size 100000 --set-max-intset-entries 100000 " +
		"--hash-max-ziplist-value 9999999 --zset-max-ziplist-value 9999999"
	eachServer(t, func(t *testing.T, program string) {
		for name, options := range map[string]string{"default": "", "packed": packed} {
			t.Run(name, func(t *testing.T) {
				old := startOld(t, program, t.TempDir(), strings.Fields("--repl-diskless-sync-delay 0 "+options)...)
				moveBoundaries(t, program, old, writeBoundaries(old.Client, rand.New(rand.NewPCG(seed, 0))))
			})
		}
	})
}

func moveBoundaries(t *testing.T, program string, old oldServer, keys []string) {
	// check reads every value from the server at address, including each stream from its end.
	check := func(method, address string) {
		compareAll(t, method, old.address, address)
		c := resptest.Dial(t, address)
		for _, key := range keys {
			if read := "XREVRANGE " + key + " + -"; strings.HasPrefix(key, "stream") && c.Do(read) != old.Do(read) {
				t.Errorf("%s: the replies to %s differ", method, read)
			}
		}
		// Free the memory. A replica rejects this command, but is the last server to be checked.
		c.Do("FLUSHALL")
	}
	// copyKeys copies all keys with RESTORE and then with MIGRATE.
	copyKeys := func(from *resptest.Client, address string) {
		to := resptest.Dial(t, address)
		for _, key := range keys {
			to.Want("+OK", "RESTORE", key, 0, from.Words("DUMP", key))
		}
		check("RESTORE", address)
		host, port, _ := net.SplitHostPort(address)
		from.Want("+OK", "MIGRATE", host, port, "", 0, 60000, "COPY", "KEYS", keys)
		check("MIGRATE", address)
	}
	background := func(args ...string) {
		cmd := exec.CommandContext(t.Context(), clustertest.Client(t), args...)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cmd.Wait() })
	}
	waitForKeys := func(address string, n int) {
		c := resptest.Dial(t, address)
		suite.Eventually(t, "all keys have arrived", func() bool { return c.Do("DBSIZE") == fmt.Sprintf(":%d\r\n", n) })
	}

	file := save(t, old.Client)
	check("--import", vegadbtest.Start(t, func(c *vegadb.Config) { c.Import = file }).Addr())
	address := vegadbtest.Start(t).Addr()
	vegaClient(t, "load", "--addr", address, file)
	check("load", address)
	copyKeys(old.Client, address)
	followed := vegadbtest.Start(t).Addr()
	background("follow", "--addr", followed, "redis://"+old.address)
	waitForKeys(followed, len(keys)+1) // follow saves its state in a key
	check("follow", followed)

	// VegaDB's files and payloads are not meant for Redis 6.
	info := old.Do("INFO server")
	if strings.Contains(info, "redis_version:6.") {
		return
	}
	vegaClient(t, "load", "--addr", address, file)
	vega := resptest.Dial(t, address)
	port := freePort(t)
	background("lead", "--addr", address, "127.0.0.1:"+port)
	replica := startOld(t, program, t.TempDir(), "--replicaof", "127.0.0.1 "+port)
	waitForKeys(replica.address, len(keys))
	check("lead", replica.address)

	// Apart from lead, values that depend on the form are only meant for current servers.
	if strings.Contains(info, "redis_version:7.") && !strings.Contains(info, "valkey_version") {
		keys = slices.DeleteFunc(keys, func(key string) bool {
			return rdb.FormsOf([]byte(vega.Words("DUMP", key)), 0) != 0 && vega.Int("DEL", key) == old.Int("DEL", key)
		})
	}
	check("dump", startOld(t, program, dumpFor(t, program, address)).address)
	dir := t.TempDir()
	cli := strings.TrimSuffix(program, "server") + "cli"
	if out, err := exec.Command(cli, "-u", "redis://"+address, "--rdb", filepath.Join(dir, "dump.rdb")).CombinedOutput(); err != nil {
		t.Fatalf("--rdb: %v: %s", err, out)
	}
	back := startOld(t, program, dir, "--sanitize-dump-payload", "yes")
	check("--rdb", back.address)
	copyKeys(vega, back.address)
}

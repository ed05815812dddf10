//go:build integration || long

package embedded

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file checks that a server above its memory limit accepts and rejects the same requests as
// Redis does. In a cluster, the limit applies as soon as any replica is full.
//
// Each node has two ports: the client port (Addr) serves all keys like a single Redis server, and
// the Redis Cluster port redirects with MOVED if another node leads the key's partition.
// bubble.Test runs a test on a simulated clock and network. bubble.Step runs a named step within
// it. soon(t, want, f) retries f until it returns want.

// atTheLimit lists requests together with the last reply that Redis 8.8 returns for each when it is
// above maxmemory. Replies are RESP on one line, and an error is reduced to its code.
//
// Each request starts with the list l = [a b c] and the string s = "v", while the key n does not
// exist. Commands are separated by ";". The text after "EVAL" is a script whose keys are l, s and
// n.
//
// A plain script may add data only after it has already run a write command, such as DEL, because
// Redis cannot stop it halfway. A script that starts with "#!lua" is instead rejected up front,
// unless it has the flag no-writes or allow-oom.
var atTheLimit = []struct{ request, want string }{
	{"SET n 1", "-OOM"},
	{"SET s 1", "-OOM"},
	{"INCR n", "-OOM"},
	{"LMOVE l l LEFT RIGHT", "-OOM"},
	{"GET s", "$1 v"},
	{"RPOP l", "$1 c"},
	{"BLPOP l 1", "*2 $4 {t}l $1 a"},
	{"LTRIM l 0 0", "+OK"},
	{"GETDEL s", "$1 v"},
	{"DEL l s", ":2"},
	{"EXPIRE s 100", ":1"},
	{"RENAME s n", "+OK"},

	// A transaction may remove data. Queuing a command that adds data aborts all of it, so the list
	// keeps its three elements.
	{"MULTI; RPOP l; DEL s; EXEC", "*2 $1 c :1"},
	{"MULTI; RPOP l; SET n 1; EXEC", "-EXECABORT"},
	{"MULTI; RPOP l; SET n 1; EXEC; LLEN l", ":3"},
	{"MULTI; EVAL return redis.call('DEL', 's'); SET n 1; EXEC; GET s", "$1 v"},
	{"MULTI; EVAL redis.call('DEL', 's') return redis.call('INCR', 'n'); EXEC", "*1 :1"},
	{"MULTI; RPOP l; EVAL return redis.call('INCR', 'n'); EXEC", "*2 $1 c -OOM"},

	{"EVAL return redis.call('GET', 's')", "$1 v"},
	{"EVAL return redis.call('RPOP', 'l')", "$1 c"},
	{"EVAL return redis.call('SET', 'n', 1)", "-OOM"},
	{"EVAL redis.call('GET', 's') return redis.call('SET', 'n', 1)", "-OOM"},
	{"EVAL redis.pcall('SET', 'n', 1) return redis.call('DEL', 'n', 's')", ":1"},
	{"EVAL return redis.call('SET', 'n', redis.call('RPOP', 'l')); GET n", "$1 c"},
	{"EVAL redis.call('DEL', 'n') return redis.call('RPUSH', 'l', 'd')", ":4"},
	{"EVAL #!lua\nreturn redis.call('RPOP', 'l')", "-OOM"},
	{"EVAL #!lua flags=no-writes\nreturn redis.call('GET', 's')", "$1 v"},
	{"EVAL #!lua flags=allow-oom\nreturn redis.call('INCR', 'n')", ":1"},
}

const (
	// refill restores the initial keys, even above the memory limit.
	refill = "EVAL #!lua flags=allow-oom\nredis.call('DEL', 'l', 'n') " +
		"redis.call('RPUSH', 'l', 'a', 'b', 'c') return redis.call('SET', 's', 'v')"
	fillerBytes = 4 << 20
)

var errorText = regexp.MustCompile(`(?m)^(-[A-Z]+) .*$`)

// shortReply formats a RESP reply on one line, and reduces an error to its code.
func shortReply(reply string) string {
	return strings.Join(strings.Fields(errorText.ReplaceAllString(reply, "$1")), " ")
}

var keyNames = regexp.MustCompile(`\b[lsn]\b`)

// sendAll sends a request from atTheLimit, with all its keys in one slot, and returns the last
// reply.
func sendAll(c *resptest.Client, request string) (reply string) {
	for _, command := range strings.Split(keyNames.ReplaceAllString(request, "{t}$0"), "; ") {
		args := strings.Fields(command)
		if script, ok := strings.CutPrefix(command, "EVAL "); ok {
			args = []string{"EVAL", script, "3", "{t}l", "{t}s", "{t}n"}
		}
		reply = c.Do(args)
	}
	return reply
}

func checkAtTheLimit(t *testing.T, c *resptest.Client) {
	for _, row := range atTheLimit {
		if got := sendAll(c, refill); got != "+OK\r\n" {
			t.Fatalf("the allow-oom refill script returned %q, want OK", got)
		}
		if got := sendAll(c, row.request); shortReply(got) != row.want {
			t.Errorf("%q = %q, want %s", row.request, got, row.want)
		}
	}
}

// fillMemory stores fillerBytes of data.
func fillMemory(t *testing.T, c *resptest.Client) {
	const keys = 64
	for i := range keys {
		if got := c.Do("SET", fmt.Sprint("filler", i), strings.Repeat("x", fillerBytes/keys)); got != "+OK\r\n" {
			t.Fatalf("SET = %q, want OK", got)
		}
	}
}

// limitMemory sets a memory limit that the node's data exceeds by about 10%.
func limitMemory(t *testing.T, addr string) {
	resptest.Dial(t, addr, fmt.Sprint("CONFIG SET maxmemory ", fillerBytes*9/10))
}

func TestMemoryLimit_SingleNodeMatchesRedis(t *testing.T) {
	t.Parallel()
	addr := vegadbtest.Start(t).Addr()
	c := resptest.Dial(t, addr)
	fillMemory(t, c)
	limitMemory(t, addr)
	checkAtTheLimit(t, c)
}

func TestMemoryLimit_ClusterMatchesRedis(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 1 })
		var leader, follower *vegadb.Node
		suite.EventuallySucceeds(t, func() error {
			leader = nil
			follower = nil
			for _, n := range cluster.Nodes() {
				// Only the leader executes the command. The followers redirect it.
				if resptest.Dial(t, n.RedisClusterAddr()).Do("EXISTS", "s") == ":0\r\n" {
					leader = n
				} else {
					follower = n
				}
			}
			if leader == nil {
				return fmt.Errorf("no leader")
			}
			return nil
		})
		data := resptest.Dial(t, leader.RedisClusterAddr())
		proxy := resptest.Dial(t, follower.Addr())
		fillMemory(t, proxy)

		// A Redis Cluster port sets the limit on its own node only. The leader must still reject
		// writes.
		limitMemory(t, follower.RedisClusterAddr())
		soon(t, "-OOM", func() string { return shortReply(data.Do("SET", "n", "1")) })
		bubble.Step(t, "a follower is full/Redis Cluster port", func(t *testing.T) { checkAtTheLimit(t, data) })
		bubble.Step(t, "a follower is full/client port", func(t *testing.T) { checkAtTheLimit(t, proxy) })

		for _, addr := range cluster.RedisClusterAddrs() {
			limitMemory(t, addr)
		}
		bubble.Step(t, "all are full/Redis Cluster port", func(t *testing.T) { checkAtTheLimit(t, data) })
		bubble.Step(t, "all are full/client port", func(t *testing.T) { checkAtTheLimit(t, proxy) })

		bubble.Step(t, "scripts stop at 4/3 of the limit", func(t *testing.T) {
			const grow = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', 'l', ARGV[1])"
			element := strings.Repeat("x", 16<<10)
			for added := 0; shortReply(proxy.Do("EVAL", grow, "1", "l", element)) != "-OOM"; added += len(element) {
				if added > fillerBytes {
					t.Fatalf("scripts added %d bytes above the limit without an OOM error", added)
				}
			}
			if got := proxy.Do("EVAL", "return redis.call('DEL', 'l')", "1", "l"); got != ":1\r\n" {
				t.Errorf("a script that only deletes returned %q, want 1", got)
			}
		})
	})
}

//go:build integration || long

package embedded

import (
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests server-wide commands and states in a cluster, chiefly CONFIG SET. A node's client
// port (Addr) and a router (a server that only forwards requests) present the cluster as a single
// Redis server, so a setting that is changed there must reach every node. A node's second port, the
// Redis Cluster port, changes only that node.
//
// bubble.Test runs a test on a simulated clock and network. dialRESP3 connects and runs any setup
// commands that follow the address. c.Words sends a command and returns its reply as
// space-separated words, and c.WantWords(reply, command) also checks it. soon(t, want, f) retries f
// until it returns want.

func TestConfigSet_ReachesAllNodesOrReportsHowMany(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3)
		proxy := dialRESP3(t, cluster.Nodes()[0].Addr())
		router := dialRESP3(t, inprocess.StartRouter(t, []string{cluster.Addrs()[0]}).Addr())
		const get = "CONFIG GET maxmemory-policy"
		expectEverywhere := func(policy string) {
			t.Helper()
			for _, addr := range cluster.RedisClusterAddrs() {
				dialRESP3(t, addr).WantWords("maxmemory-policy "+policy, get)
			}
			router.WantWords("maxmemory-policy "+policy, get)
		}
		// Retry, because a node may briefly be considered down on a slow machine.
		soon(t, "OK", func() string { return proxy.Words("CONFIG SET maxmemory-policy allkeys-lru") })
		expectEverywhere("allkeys-lru")
		soon(t, "OK", func() string { return router.Words("CONFIG SET maxmemory-policy volatile-lru") })
		expectEverywhere("volatile-lru")

		expectError := func(got, want string) {
			t.Helper()
			if !strings.Contains(got, want) {
				t.Errorf("got %s, want an error containing %q", got, want)
			}
		}
		// Invalid requests must change nothing. "eviction" and "maxmemory-policy" name the same
		// setting.
		expectError(proxy.Words("CONFIG SET eviction allkeys-lfu maxmemory-policy allkeys-lru"), "duplicate parameter")
		router.WantWords("OK", "MULTI")
		router.WantWords("QUEUED", "CONFIG SET maxmemory plenty")
		expectError(router.Words("EXEC"), "is not a size")
		expectEverywhere("volatile-lru")

		// A change on a Redis Cluster port must not reach the other nodes.
		dialRESP3(t, cluster.RedisClusterAddrs()[0]).WantWords("OK", "CONFIG SET maxmemory-policy noeviction")
		dialRESP3(t, cluster.RedisClusterAddrs()[1]).WantWords("maxmemory-policy volatile-lru", get)

		// With one node down, the reply must report that the change is incomplete.
		if err := cluster.Stop(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		soon(t, "ERR only 2 of 3 servers have confirmed the command", func() string {
			text, _, _ := strings.Cut(proxy.Words("CONFIG SET maxmemory-policy allkeys-lfu"), ":")
			return text
		})
		proxy.WantWords("OK", "CONFIG SET hz 20")
	})
}

// Two nodes change the same setting concurrently. Whenever both commands succeed, the nodes must
// agree on the value. The test repeats this until it has seen 40 such rounds.
func TestConfigSet_ConcurrentChangesOnTwoNodesConverge(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := vegadbtest.StartCluster(t, 2).Nodes()
		a := dialRESP3(t, nodes[0].Addr())
		b := dialRESP3(t, nodes[1].Addr())
		const get = "CONFIG GET slowlog-max-len"
		confirmed := 0
		soon(t, "40", func() string {
			a.Send("CONFIG SET slowlog-max-len 1")
			second := b.Words("CONFIG SET slowlog-max-len 2")
			if first := resptest.Words(a.Receive()); first == "OK" && second == "OK" {
				confirmed++
				b.WantWords(a.Words(get), get)
			}
			return strconv.Itoa(confirmed)
		})
	})
}

// If a node kept the old password, CONFIG REWRITE would write it to the configuration file, and the
// node would accept it again after a restart.
func TestConfigSet_PropagatesRequirePassToAllNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) { c.ACLPasswordHash = config.HashSHA256 }).Nodes()
		for _, addr := range []string{nodes[0].RedisClusterAddr(), nodes[0].Addr()} {
			// Send the command over VegaDB's native protocol instead of RESP. The 1 is the
			// request's sequence number.
			got := newRetrier(t, addr).send(1, "CONFIG", "SET", "requirepass", "native")
			if !strings.Contains(got, "can only be set by a Redis client") {
				t.Errorf("CONFIG SET requirepass from a native client = %s, want an error", got)
			}
		}
		proxy := dialRESP3(t, nodes[0].Addr())
		soon(t, "new", func() string {
			proxy.Words("CONFIG SET requirepass new")
			return nodes[1].Settings().RequirePass
		})
	})
}

func TestConfigGet_ReturnsNoPermIfTheRouterUserIsNotPermitted(t *testing.T) {
	t.Parallel()
	addr := vegadbtest.Start(t).Addr()
	router := dialRESP3(t, inprocess.StartRouter(t, []string{addr}).Addr())
	dialRESP3(t, addr).WantWords("OK", "ACL SETUSER default -config|get -flushall")
	for _, command := range []string{"CONFIG GET maxmemory-policy", "FLUSHALL"} {
		if got := router.Words(command); !strings.HasPrefix(got, "NOPERM") {
			t.Errorf("%s at the router = %s, want NOPERM", command, got)
		}
	}
}

func TestInfo_CountsTheKeysOfBlockedClientsAtARouter(t *testing.T) {
	t.Parallel()
	addr := inprocess.StartRouter(t, []string{vegadbtest.Start(t).Addr()}).Addr()
	dialRESP3(t, addr).Send("BLPOP a b 0")
	dialRESP3(t, addr).Send("XREAD BLOCK 0 STREAMS b c 0 0")
	c := dialRESP3(t, addr)
	// Clients wait for three distinct keys: a, b and c. The second field counts only the two keys
	// that XREAD waits for.
	soon(t, "3 total_blocking_keys_on_nokey:2", func() string {
		_, rest, _ := strings.Cut(c.Words("INFO clients"), "total_blocking_keys:")
		return strings.Join(strings.Fields(rest), " ")
	})
}

func TestEval_CausesBusyAtTheClientPortOfAnotherNode(t *testing.T) {
	t.Parallel()
	cluster := vegadbtest.StartCluster(t, 2)
	runner := dialRESP3(t, cluster.RedisClusterAddrs()[0], "CONFIG SET busy-reply-threshold 10")
	other := dialRESP3(t, cluster.Nodes()[1].Addr())
	ping := func() string {
		code, _, _ := strings.Cut(other.Words("PING"), " ")
		return code
	}
	runner.Send(`EVAL "while true do end" 0`)
	soon(t, "BUSY", ping)
	// The second node's Redis Cluster port represents only that node, which is not busy.
	dialRESP3(t, cluster.RedisClusterAddrs()[1]).WantWords("PONG", "PING")
	other.Words("SCRIPT KILL")
	soon(t, "PONG", ping)
}

func TestMulti_QueuedWriteGetsOOMAtAClientPortWithoutAReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const partitions = 2
		cluster := vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) { c.Partitions, c.Replicas = partitions, 1 })
		c := dialRESP3(t, cluster.Nodes()[1].Addr())
		keys := []string{"a", "b"} // one key in each partition
		for _, key := range keys {
			soon(t, "OK", func() string { return c.Words("SET " + key + " v") })
		}
		soon(t, "OK", func() string { return c.Words("CONFIG SET maxmemory 1") })
		for _, key := range keys {
			soon(t, "OOM", func() string {
				c.WantWords("OK", "MULTI")
				code, _, _ := strings.Cut(c.Words("SET "+key+" w"), " ")
				c.WantWords("OK", "DISCARD")
				return code
			})
		}
	})
}

func TestOOM_RouterReturnsTheRedisErrorText(t *testing.T) {
	t.Parallel()
	c := dialRESP3(t, inprocess.StartRouter(t, []string{vegadbtest.Start(t).Addr()}).Addr())
	c.WantWords("OK", "CONFIG SET maxmemory 1")
	for _, command := range []string{"RPUSH l a", "FUNCTION LOAD x", "SET k v"} {
		soon(t, "OOM command not allowed when used memory > 'maxmemory'.", func() string { return c.Words(command) })
	}
}

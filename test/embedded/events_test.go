//go:build integration || long

package embedded

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests Pub/Sub and keyspace notifications, mostly in a cluster. A node's client port and
// a router must behave like a single Redis server: they count the subscribers on all nodes and
// deliver the events of all partitions. Replies are compared as space-separated words.
//
// A router is a separate server that stores no data and forwards requests to the nodes. A node's
// Redis Cluster port is used to query or subscribe at that node alone. startUnreplicated starts two
// nodes that each hold the only replica of two partitions, so each must forward requests for the
// other half of the keys.
//
// bubble.Test runs a test on a simulated clock and network. bubble.Step runs a named step within
// it. dialRESP3 connects and runs any setup commands that follow the address. c.WantWords(reply,
// command) checks a command's reply, c.WantMessages checks the next messages, and c.Until waits for
// a message. soon(t, want, f) retries f until it returns want.

func TestPubSub_ClientPortAndRouterCoverTheCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startUnreplicated(t)
		nodes := cluster.Nodes()
		ports := map[string]string{"client port": nodes[0].Addr(), "router": inprocess.StartRouter(t, cluster.Addrs()).Addr()}
		// On each of the two nodes, a client subscribes to the channel, a matching pattern and the
		// shard channel. PUBLISH therefore has four receivers, and SPUBLISH has two.
		for _, n := range nodes {
			c := dialRESP3(t, n.RedisClusterAddr())
			c.SendAll("SUBSCRIBE news", "PSUBSCRIBE n*", "SSUBSCRIBE news")
			c.Until("ssubscribe news 1")
		}
		for name, addr := range ports {
			bubble.Step(t, name+": receivers", func(t *testing.T) {
				c := dialRESP3(t, addr)
				// Retry, because a count omits any node that replies late.
				for line, want := range map[string]string{
					"PUBLISH news x":     "4",
					"PUBSUB NUMSUB news": "news 2",
					`EVAL "return redis.call('PUBLISH', 'news', 'x')" 0`:  "4",
					`EVAL "return redis.call('SPUBLISH', 'news', 'x')" 0`: "2",
				} {
					soon(t, want, func() string { return c.Words(line) })
				}
				soon(t, "OK 4", func() string {
					c.WantWords("OK", "MULTI")
					// name[:5] is a key prefix that is unique to the port and contains no space.
					c.WantWords("QUEUED", "SET "+name[:5]+" 1")
					c.WantWords("QUEUED", "PUBLISH news x")
					return c.Words("EXEC")
				})
			})
			bubble.Step(t, name+": keyspace events", func(t *testing.T) {
				c := dialRESP3(t, addr, "CONFIG SET notify-keyspace-events E$m")
				// The flags select key event channels (E), string commands ($) and key misses (m).
				// CONFIG GET lists them in canonical order.
				for _, at := range append(cluster.RedisClusterAddrs(), addr) {
					dialRESP3(t, at).WantWords("notify-keyspace-events $Em", "CONFIG GET notify-keyspace-events")
				}
				c.Send("PSUBSCRIBE __keyevent@0__:*")
				c.WantMessages("psubscribe __keyevent@0__:* 1")
				for i := range 16 {
					key := fmt.Sprint(name[:5], i)
					c.WantWords("nil", "GET "+key)
					c.WantWords("OK", "SET "+key+" 1")
					c.WantMessages("pmessage __keyevent@0__:* __keyevent@0__:keymiss " + key)
					c.WantMessages("pmessage __keyevent@0__:* __keyevent@0__:set " + key)
				}
				if got := c.Words("CONFIG SET notify-keyspace-events ?"); !strings.HasPrefix(got,
					"ERR CONFIG SET failed") {
					t.Errorf("CONFIG SET with an invalid value = %s, want an error", got)
				}
				c.WantWords("OK", "MULTI")
				c.WantWords("QUEUED", `CONFIG SET notify-keyspace-events ""`)
				c.WantWords("OK", "EXEC")
				for _, at := range cluster.RedisClusterAddrs() {
					other := dialRESP3(t, at)
					soon(t, "notify-keyspace-events ",
						func() string { return other.Words("CONFIG GET notify-keyspace-events") })
				}
			})
			bubble.Step(t, name+": hash field events", func(t *testing.T) { testFieldEvents(t, addr, name[:5]) })
			bubble.Step(t, name+": SCAN beside a large database", func(t *testing.T) { testScanBesideALargeDatabase(t, addr) })
		}
	})
}

func TestConfigSet_KeyspaceEventsReachANodeThatIsDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3)
		c := dialRESP3(t, cluster.Nodes()[0].Addr())
		if err := cluster.Stop(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		// As in Redis, a letter may be repeated, even so often that the value would be too large
		// for the cluster to store.
		if got := c.Do("CONFIG", "SET", "notify-keyspace-events", "E"+strings.Repeat("l", 500_000)); got != "+OK\r\n" {
			t.Fatalf("CONFIG SET with repeated letters = %.200s, want OK", got)
		}
		restarted, err := cluster.Restart(2)
		if err != nil {
			t.Fatal(err)
		}
		restartedConn := dialRESP3(t, restarted.Addr())
		soon(t, "notify-keyspace-events lE", func() string {
			return restartedConn.Words("CONFIG GET notify-keyspace-events")
		})
	})
}

func TestConfigSet_KeyspaceEventsReachASingleNodeBehindARouter(t *testing.T) {
	t.Parallel()
	addr := vegadbtest.Start(t).Addr()
	dialRESP3(t, inprocess.StartRouter(t, []string{addr}).Addr()).WantWords("OK",
		"CONFIG SET notify-keyspace-events El")
	dialRESP3(t, addr).WantWords("notify-keyspace-events lE", "CONFIG GET notify-keyspace-events")
}

func TestScan_IsNotSlowedByOtherDatabases(t *testing.T) {
	testScanBesideALargeDatabase(t, vegadbtest.Start(t).Addr())
}

// testScanBesideALargeDatabase fills database 1 with 20,000 keys, and checks that SCAN still
// finishes in a single call in the other, nearly empty databases.
func testScanBesideALargeDatabase(t *testing.T, addr string) {
	c := dialRESP3(t, addr, "FLUSHALL", "SELECT 1")
	for batch := range 20 {
		var pairs strings.Builder
		for i := range 1000 {
			fmt.Fprintf(&pairs, " %d.%d 1", batch, i)
		}
		c.WantWords("OK", "MSET"+pairs.String())
	}
	for _, db := range []string{"0", "2"} {
		c.WantWords("OK", "SELECT "+db)
		// The reply is the final cursor, 0, followed by the keys found.
		c.WantWords("0", "SCAN 0")
		c.WantWords("nil", "RANDOMKEY")
		c.WantWords("OK", "SET a 1")
		c.WantWords("0 a", "SCAN 0")
		c.WantWords("a", "KEYS *")
		c.WantWords("a", "RANDOMKEY")
	}
}

func TestUnsubscribe_DeliversTheMessagesThatWereCounted(t *testing.T) {
	c := dialRESP3(t, vegadbtest.Start(t).Addr())
	c.SendAll("SUBSCRIBE news", "PUBLISH news x", "UNSUBSCRIBE news")
	c.WantMessages("subscribe news 1", "1", "message news x", "unsubscribe news 0")

	c.SendAll("SUBSCRIBE news", "MULTI", "PUBLISH news y", "UNSUBSCRIBE news", "EXEC")
	c.WantMessages("subscribe news 1", "OK", "QUEUED", "QUEUED", "1 unsubscribe news 0", "message news y")
}

func TestClientKill_RemovesTheClientFromTheListImmediately(t *testing.T) {
	addr := vegadbtest.Start(t).Addr()
	c := dialRESP3(t, addr)
	for range 50 {
		id := dialRESP3(t, addr).Words("CLIENT ID")
		kill := []string{"CLIENT", "KILL", "ID", id}
		got := c.Pipeline([][]string{kill, {"CLIENT", "LIST", "ID", id}, kill})
		// "txt:" is an empty RESP3 verbatim string.
		if words := resptest.Words(strings.Join(got, "")); words != "1 txt: 0" {
			t.Fatalf("CLIENT KILL, LIST, KILL = %s, want 1, an empty list and 0", words)
		}
	}
}

// testFieldEvents checks the keyspace events for hash fields. The expected messages were recorded
// from Redis 8.8.
func testFieldEvents(t *testing.T, addr, prefix string) {
	c := dialRESP3(t, addr, "CONFIG SET notify-keyspace-events STIVh")
	listener := dialRESP3(t, addr)
	listener.Send("PSUBSCRIBE __subkey*")
	listener.WantMessages("psubscribe __subkey* 1")
	for i := range 8 { // enough keys to cover both nodes
		key := fmt.Sprint(prefix, "h", i)
		c.WantWords("2", "HSET "+key+" a 1 bb 2")
		// Each message is a channel suffix and a payload. In payloads, names are prefixed with
		// their length, so "1:a,2:bb" lists the fields a and bb.
		for _, message := range []string{
			"space@0__:KEY hset|1:a,2:bb", "event@0__:hset 7:KEY|1:a,2:bb",
			"spaceitem@0__:KEY\na hset", "spaceitem@0__:KEY\nbb hset", "spaceevent@0__:hset|KEY 1:a,2:bb",
		} {
			listener.WantMessages("pmessage __subkey* __subkey" + strings.ReplaceAll(message, "KEY", key))
		}
	}
	c.WantWords("OK", `CONFIG SET notify-keyspace-events ""`)
}

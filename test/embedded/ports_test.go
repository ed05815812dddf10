//go:build integration || long

package embedded

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests a node's two ports for clients. The client port (Addr) behaves like a standalone
// Redis server and forwards requests to other nodes as needed. The Redis Cluster port
// (RedisClusterAddr) follows the rules of Redis Cluster: it redirects clients with MOVED and
// rejects requests that span hash slots.
//
// bubble.Test runs a test on a simulated clock and network. startThreeNodes(t, n) starts three
// nodes whose keys are divided into n partitions, each replicated by its own Raft group. dialRESP3
// connects and runs any setup commands that follow the address. c.WantWords(reply, command) sends a
// command and checks its reply, flattened into space-separated words. wantErrorText(t, label, text,
// phrases...) checks that text contains every phrase. onDisk(dir, join) gives a node a data
// directory and a peer to join, and startError returns the error of a node that must fail to start.
//
// Two other fixtures appear. onMachines provides three simulated machines: m.form starts a node on
// each, at addrOf(i), and m.startRouter adds a forwarding server at routerAddr. startGrowing(t, 1,
// time.Hour) starts one node, to which g.addNode adds others. The hour is how long the nodes would
// observe traffic before splitting a partition on their own.

const crossSlot = "CROSSSLOT Keys in request don't hash to the same slot"

// leaderOf returns the index of the node that leads the partition of key.
func leaderOf(t *testing.T, cluster *vegadb.DevCluster, key string) int {
	return slices.IndexFunc(cluster.RedisClusterAddrs(), func(addr string) bool {
		return !strings.HasPrefix(dialRESP3(t, addr).Words("EXISTS "+key), "MOVED")
	})
}

// The keys "b" and "f" are in different slots, but in the same partition as long as there are at
// most four partitions. A request for both must be rejected even though the node could execute it.
func TestRedisClusterPort_RejectsCrossSlotRequestsAtAnyClusterSize(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		for _, node := range []*vegadb.Node{vegadbtest.Start(t), cluster.Nodes()[leaderOf(t, cluster, "b")]} {
			c := dialRESP3(t, node.RedisClusterAddr())
			plain := dialRESP3(t, node.Addr())
			for _, line := range []string{
				"MSET b 1 f 2", "MGET b f", "RENAME b f", "BLPOP b f 0", "WATCH b f", `EVAL "return 1" 2 b f`,
				"SORT {b}list BY f*", "SORT {b}list BY {f}*", "SSUBSCRIBE b f",
				`EVAL "return redis.pcall('MGET', 'b', 'f')" 0`,
				`EVAL "#!lua\nreturn redis.pcall('GET', 'f')" 1 b`,
				`EVAL "#!lua\nredis.call('GET', 'b') return redis.pcall('GET', 'f')" 0`,
			} {
				c.WantWords(crossSlot, line)
			}
			for step := range slices.Chunk([]string{
				// Commands alternate with their expected replies.
				"MULTI", "OK", "SET b 1", "QUEUED", "SET f 1", "QUEUED", "EXEC", crossSlot,
				// A watched key may be in another slot than the transaction. So may a key that a
				// script accesses, unless the script starts with "#!lua" and omits
				// allow-cross-slot-keys.
				"WATCH b", "OK", "MULTI", "OK", "EXISTS f", "QUEUED", "EXEC", "0",
				`EVAL "return redis.call('EXISTS', 'f')" 1 b`, "0",
				`EVAL "#!lua flags=allow-cross-slot-keys\nreturn redis.call('EXISTS', 'f')" 1 b`, "0",
				"MULTI", "OK", "DEL b f", crossSlot, "DISCARD", "OK",
				"DBSIZE", "0",
				"MSET {b}1 1 {b}2 2", "OK", "SORT {b}list BY {b}*", "",
				"COPY {b}1 {b}3 DB 1", "ERR DB index is out of range",
				`EVAL "return redis.pcall('MOVE', KEYS[1], 1)" 1 {b}1`, "ERR DB index is out of range",
				"CONFIG GET databases", "databases 1",
				"SELECT 1", "ERR SELECT is not allowed in cluster mode",
				`EVAL "return redis.pcall('SELECT', 1)" 1 b`, "ERR SELECT is not allowed in cluster mode",
			}, 2) {
				c.WantWords(step[1], step[0])
			}
			const noCluster = `EVAL "#!lua flags=no-cluster\nreturn 1" 1 b`
			wantErrorText(t, "no-cluster", c.Words(noCluster), "no-cluster")
			// wantErrorText only checks for substrings, so it also serves for replies that are not
			// errors.
			wantErrorText(t, "HELLO", c.Words("HELLO 3"), "mode cluster")
			wantErrorText(t, "INFO", c.Words("INFO"), "redis_mode:cluster", "cluster_enabled:1")
			wantErrorText(t, "HELLO at addr", plain.Words("HELLO 3"), "mode standalone")
			wantErrorText(t, "INFO at addr", plain.Words("INFO"), "redis_mode:standalone", "cluster_enabled:0")
			plain.WantWords("1", noCluster)
			plain.WantWords("databases 16", "CONFIG GET databases")
			plain.WantWords("OK", "SELECT 15")
			plain.WantWords("OK", "MSET b 1 f 2")
		}
	})
}

// A node that does not lead a key's partition replies with MOVED, except between WATCH or MULTI and
// EXEC, where it serves the request. The key "a" is in slot 15495.
func TestRedisClusterPort_RedirectsCommandsButNotTransactions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 6)
		leader := leaderOf(t, cluster, "a")
		atLeader := dialRESP3(t, cluster.RedisClusterAddrs()[leader])
		c := dialRESP3(t, cluster.RedisClusterAddrs()[(leader+1)%3], "CLIENT TRACKING ON")
		moved := "MOVED 15495 " + cluster.RedisClusterAddrs()[leader]
		for step := range slices.Chunk([]string{
			"SET a 1", moved, `EVAL "return 1" 1 a`, moved,
			"MULTI", "OK", "INCR a", "QUEUED", "EXEC", "1",
			"WATCH a", "OK", "GET a", "1", "MULTI", "OK", "INCR a", "QUEUED", "EXEC", "2",
			"GET a", moved,
			"WATCH a", "OK",
		}, 2) {
			c.WantWords(step[1], step[0])
		}
		// The node flushes the client's cache, because it would not learn of the next change in
		// time.
		c.Until("invalidate nil")
		// A write at the leader must abort the transaction that is watching a at the follower.
		atLeader.WantWords("3", "INCR a")
		c.WantWords("OK", "MULTI")
		c.WantWords("QUEUED", "INCR a")
		c.WantWords("nil", "EXEC")

		atLeader.WantWords(crossSlot, `EVAL "redis.call('INCR', KEYS[1]) return redis.call('INCR', 'b')" 1 a`)
		// The script failed on a key in another partition, so its first INCR must have been rolled
		// back.
		atLeader.WantWords("3", "GET a")

		// A watched key is checked even if it is in a different partition from the transaction's
		// keys.
		c = dialRESP3(t, cluster.RedisClusterAddrs()[leader])
		for _, test := range []struct{ meanwhile, want string }{{"PING", "1"}, {"INCR a", "nil"}} {
			c.WantWords("OK", "WATCH a")
			atLeader.Words(test.meanwhile)
			c.WantWords("OK", "MULTI")
			c.WantWords("QUEUED", "INCR b")
			c.WantWords(test.want, "EXEC")
		}
	})
}

// logBuffer collects log output. It is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder // guarded by mu
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// By default, the Redis Cluster port is the client port plus 3. If that port is taken, the node
// starts without it and logs a warning. If an explicitly configured port is taken, startup fails.
func TestRedisClusterAddr_IsNextToAddrUnlessItIsSetOrTaken(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var log logBuffer
		withAddrs := func(addr, redisCluster string) func(*vegadb.Config) {
			return func(c *vegadb.Config) {
				c.Addr = addr
				c.RedisClusterAddr = redisCluster
				c.Logger = slog.New(slog.NewTextHandler(&log, nil))
			}
		}
		for _, test := range []struct{ addr, setting, want string }{
			{"127.0.0.2:7003", config.RedisClusterAuto, "127.0.0.2:7006"},
			{"127.0.0.2:7010", config.RedisClusterNone, ""},
			{"127.0.0.2:7020", "127.0.0.1:7100", "127.0.0.1:7100"},
			{"127.0.0.2:7000", config.RedisClusterAuto, ""}, // the first node already uses port 7003
		} {
			if got := vegadbtest.Start(t, withAddrs(test.addr, test.setting)).RedisClusterAddr(); got != test.want {
				t.Errorf("with %s and %q, RedisClusterAddr() = %q, want %q", test.addr, test.setting, got, test.want)
			}
		}
		if text := log.String(); strings.Count(text, `WARN msg="cannot open the Redis Cluster port`) != 1 {
			t.Errorf("the log should warn exactly once that the port stays closed, got: %s", text)
		}
		wantErrorText(t, "a port in use", startError(t, withAddrs("127.0.0.2:7030", "127.0.0.1:7100")),
			"--redis-cluster-addr 127.0.0.1:7100")
		wantErrorText(t, "an open port", startError(t, withAddrs("127.0.0.2:7030", "0.0.0.0:7101")),
			"redis-cluster-addr", "no password")

		node := vegadbtest.Start(t, func(c *vegadb.Config) { c.AdvertiseRedisClusterAddr = "db.example.com:1" })
		wantErrorText(t, "CLUSTER SLOTS", dialRESP3(t, node.RedisClusterAddr()).Words("CLUSTER SLOTS"),
			"0 16383 db.example.com 1 ")
	})
}

func TestAdvertiseAddr_IsReportedByASingleNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		node := vegadbtest.Start(t, func(c *vegadb.Config) {
			c.Addr = "127.0.0.1:7000"
			c.AdvertiseAddr = "db.example.com:1"
		})
		wantErrorText(t, "CLUSTER SLOTS", dialRESP3(t, node.RedisClusterAddr()).Words("CLUSTER SLOTS"),
			"0 16383 db.example.com 7003 ")
		for _, addr := range []string{node.Addr(), node.RedisClusterAddr()} {
			dialRESP3(t, addr).WantWords("db.example.com 1", "SENTINEL get-master-addr-by-name mymaster")
		}
	})
}

func TestRedisClusterPort_ReportsTheCurrentAddressesOfOtherNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := vegadbtest.Start(t, onDisk(t.TempDir(), ""))
		c := dialRESP3(t, first.RedisClusterAddr())
		dir := t.TempDir()
		for _, test := range []struct{ setting, advertise, advertiseRedisCluster, want string }{
			// Each row restarts the second node with a redis-cluster-addr setting, an advertised
			// client address and an advertised Redis Cluster address. The last column is what the
			// first node must report.
			{config.RedisClusterAuto, "", "", "127.0.0.1:7003"},
			{"127.0.0.1:7100", "", "", "127.0.0.1:7100"},
			{config.RedisClusterAuto, "db.example.com:7000", "", "db.example.com:7003"},
			{config.RedisClusterAuto, "", "other.example.com:1", "other.example.com:1"},
		} {
			second := vegadbtest.Start(t, onDisk(dir, first.PeerAddr()), func(c *vegadb.Config) {
				c.Addr = "127.0.0.1:7000"
				c.PeerAddr = "127.0.0.1:7002"
				c.RedisClusterAddr = test.setting
				c.AdvertiseAddr = test.advertise
				c.AdvertiseRedisClusterAddr = test.advertiseRedisCluster
			})
			suite.Eventually(t, "CLUSTER NODES names "+test.want, func() bool {
				return strings.Contains(c.Words("CLUSTER NODES"), " "+test.want+"@")
			})
			vegadbtest.Stop(t, second)
		}
	})
}

func TestRedisClusterPort_OmitsNodesThatHaveItDisabled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const keys = 60
		ctx := t.Context()
		sixPartitions := func(c *vegadb.Config) { c.Partitions = 6 }
		closed := vegadbtest.Start(t, onDisk(t.TempDir(), ""), sixPartitions,
			func(c *vegadb.Config) { c.RedisClusterAddr = config.RedisClusterNone })
		var ports []string
		for range 2 {
			ports = append(ports,
				vegadbtest.Start(t, onDisk(t.TempDir(), closed.PeerAddr()), sixPartitions).RedisClusterAddr())
		}
		for _, port := range ports {
			c := dialRESP3(t, port)
			for i := range keys {
				c.Want("+OK", "SET", i, i) // never redirected with MOVED
			}
			if nodes := c.Words("CLUSTER NODES"); strings.Count(nodes, "@") != 2 || strings.Contains(nodes, closed.Addr()) {
				t.Errorf("CLUSTER NODES = %q, want only %q", nodes, ports)
			}
		}
		c := openRedisCluster(t, &redis.ClusterOptions{Addrs: ports})
		if n, err := c.DBSize(ctx).Result(); n != keys || err != nil {
			t.Errorf("DBSIZE on all masters = %d, %v, want %d", n, err, keys)
		}
	})
}

// Many tools search the INFO output for "name:" and use the first match. A VegaDB field whose name
// ends with the name of a Redis field could be mistaken for that field.
func TestInfo_FieldsAreUniqueAndDoNotShadowRedisFields(t *testing.T) {
	// The file lists the fields of Redis 8.8 as a master, as a replica and in a cluster.
	text, err := os.ReadFile("testdata/redis_info_fields.txt")
	if err != nil {
		t.Fatal(err)
	}
	redisFields := strings.Fields(string(text))
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		for _, addr := range []string{addrOf(0), routerAddr} {
			info := resptest.Dial(t, addr, "DBSIZE").Do("INFO")
			wantErrorText(t, "INFO", info, "\nused_memory_lua:", "\ntotal_system_memory:")
			seen := map[string]bool{}
			for _, match := range regexp.MustCompile(`(?m)^(\w+):`).FindAllStringSubmatch(info, -1) {
				name := match[1]
				shadows := slices.ContainsFunc(redisFields, func(other string) bool {
					return strings.HasSuffix(name, other)
				})
				// As in Redis, the field "module" appears once per module.
				if (seen[name] && name != "module") || (shadows && !slices.Contains(redisFields, name)) {
					t.Errorf("INFO at %s: the field %s is a duplicate or ends with the name "+
						"of a Redis field", addr, name)
				}
				seen[name] = true
			}
		}
	})
}

func TestClientPause_StopsNativeWritesAtNodesAndRouters(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		admin := resptest.Dial(t, addrOf(1), "SET k old")
		time.Sleep(time.Second) // wait for the router to start polling the nodes
		for _, addr := range []string{addrOf(0), routerAddr} {
			db, err := client.Open(t.Context(), client.Options{Addresses: []string{addr}, Dial: bubble.Dialer(t)})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			for name, write := range map[string]func() error{
				"PUT":     func() error { _, err := db.Put(t.Context(), "k", []byte("new")); return err },
				"COMMAND": func() error { _, err := db.DoRaw(t.Context(), resp.Args("SET", "k", "new"), false, 2); return err },
			} {
				admin.Want("+OK", "SET k old")
				admin.Want("+OK", "CLIENT PAUSE 60000 WRITE")
				if _, err := db.Get(t.Context(), "k"); err != nil {
					t.Errorf("Get at %s failed during the pause: %v", addr, err)
				}
				done := make(chan error)
				go func() { done <- write() }()
				time.Sleep(2 * time.Second) // simulated time
				admin.Want("old", "GET k")
				admin.Want("+OK", "CLIENT UNPAUSE")
				if err := <-done; err != nil {
					t.Errorf("%s at %s failed after the pause: %v", name, addr, err)
				}
				admin.Want("new", "GET k")
			}
		}
	})
}

func TestHello_RejectsOnlyRoutersOfOldReleases(t *testing.T) {
	t.Parallel()
	addr := vegadbtest.Start(t).Addr()
	// These are the feature bits that release 0.4.0 sends in its handshake.
	const featuresOf040 = 0b111111111
	for name, want := range map[string]wire.Status{"app": wire.OK, wire.RouterName: wire.UnsupportedVersion} {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Features: featuresOf040, ClientName: name}
		_, _ = conn.Write(hello.Append(nil)) // a failure shows up in the read below
		// The status is the first byte after the preamble.
		reply := make([]byte, wire.HelloPreamble+1)
		if _, err := io.ReadFull(conn, reply); err != nil || wire.Status(reply[wire.HelloPreamble]) != want {
			t.Errorf("the handshake as %s returned %v, %v; want the status %v", name, reply, err, want)
		}
	}
}

// A router of release 0.5.0 differs from a current one only in that its polls state no version.
func TestRouterPoll_DisconnectsAnOutdatedRouterAndRejectsItsNextConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.StartCluster(t, 1).Addrs()[0]
		encode := func(poll wire.RouterPoll) []byte {
			body, _ := json.Marshal(poll) // cannot fail for this type
			return body
		}
		for version, isOutdated := range map[uint8]bool{0: true, clusterversion.Oldest: false} {
			id := fmt.Sprint("router-", version)
			options := nodeclient.Options{Addresses: []string{addr}, Name: wire.RouterName, Dial: bubble.Dialer(t)}
			options.Handshake = func(send func(*wire.Request) ([]byte, error)) error {
				_, err := send(&wire.Request{Op: wire.OpRouter, ID: 1, Body: encode(wire.RouterPoll{RouterID: id})})
				return err
			}
			router, err := nodeclient.Open(t.Context(), options)
			if err != nil {
				t.Fatal(err)
			}
			defer router.Close()
			poll := wire.RouterPoll{Router: id, RouterID: id, Version: version}
			_, pollErr := router.Ask(t.Context(), nil, wire.OpRouter, encode(poll))
			_, pingErr := router.Ask(t.Context(), nil, wire.OpPing, nil)
			if (pollErr != nil) != isOutdated || (pingErr != nil) != isOutdated {
				t.Errorf("with version %d, the poll returned %v and the next request %v, want errors: %v",
					version, pollErr, pingErr, isOutdated)
			}
			if isOutdated && !strings.Contains(fmt.Sprint(pingErr), clusterversion.SkipAdvice) {
				t.Errorf("the next request returned %v, want the upgrade advice", pingErr)
			}
		}
	})
}

func TestSentinel_NamesTheClientPortAtBothPorts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, node := range []*vegadb.Node{vegadbtest.Start(t), vegadbtest.StartCluster(t, 1).Nodes()[0]} {
			host, port, _ := net.SplitHostPort(node.Addr())
			for _, addr := range []string{node.Addr(), node.RedisClusterAddr()} {
				dialRESP3(t, addr).WantWords(host+" "+port, "SENTINEL get-master-addr-by-name mymaster")
			}
		}
	})
}

// A single node grows into a three-node cluster, splits its partition and moves its leaders.
// Connections opened before must keep their selected database, scripts, watches, subscriptions,
// tracked keys and blocked commands.
func TestClientPort_ConnectionsKeepTheirStateWhileOneNodeBecomesACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGrowing(t, 1, time.Hour)
		open := func(setup ...string) *resptest.Client {
			return dialRESP3(t, g.Addrs()[0], append([]string{"SELECT 3"}, setup...)...)
		}
		writer := open("MSET a 1 b 1")
		popper := open()
		reader := open()
		listener := open()
		watcher := open("WATCH a")
		cache := open("CLIENT TRACKING ON")
		script := writer.Words(`SCRIPT LOAD "return redis.call('INCR', KEYS[1]) + redis.call('INCR', KEYS[2])"`)
		cache.WantWords("1", "GET a")
		popper.Send("BRPOP {a}jobs {b}jobs 0")
		reader.Send("XREAD BLOCK 0 STREAMS {a}stream $")
		listener.Send("SUBSCRIBE news")
		listener.WantMessages("subscribe news 1")
		soon(t, "true", func() string { return fmt.Sprint(strings.Contains(writer.Words("INFO clients"), "blocked_clients:2")) })

		// Keep one connection busy throughout.
		busy := open()
		stop := make(chan struct{})
		var work sync.WaitGroup
		work.Go(func() {
			for n := 1; ; n++ {
				busy.SendAll("EVALSHA "+script+" 2 {a}n {b}n", "MULTI", "INCR {a}m", "INCR {b}m", "EXEC", "INCR c",
					"GET c")
				var got []string
				for range 7 {
					got = append(got, resptest.Words(busy.Receive()))
				}
				if want := fmt.Sprintf("[%d OK QUEUED QUEUED %d %[2]d %[2]d %[2]d]", 2*n, n); fmt.Sprint(got) != want {
					t.Errorf("the busy connection received %q, want %s", got, want)
					return
				}
				select {
				case <-stop:
					return
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
		g.addNode()
		g.admin(`{"op":"settings","key":"leaders","value":"spread"}`)
		g.admin(`{"op":"settings","key":"replicas","value":"3"}`)
		g.addNode()
		g.settle()
		g.admin(`{"op":"split","partition":0,"force":true}`)
		awaitPartitions(t, g.db, 2)
		g.settle()
		for range 2 {
			moveLeaders(t, g.DevCluster, func(leader int) int { return (leader + 1) % 3 })
		}
		close(stop)
		work.Wait()

		writer.WantWords("4", "EVALSHA "+script+" 2 a b")
		writer.WantWords("1", "LPUSH {a}jobs x")
		popper.WantMessages("{a}jobs x")
		writer.WantWords("1-1", "XADD {a}stream 1-1 f v")
		reader.WantMessages("{a}stream 1-1 f v")
		dialRESP3(t, g.Addrs()[2]).WantWords("1", "PUBLISH news hello")
		listener.WantMessages("message news hello")
		suite.Eventually(t, "key a is invalidated", func() bool {
			cache.Words("PING")
			return slices.Contains(cache.Pushes, "invalidate a") || slices.Contains(cache.Pushes, "invalidate nil")
		})
		watcher.WantWords("OK", "MULTI")
		watcher.WantWords("QUEUED", "INCR a")
		// The script has changed the watched key a, so EXEC must abort.
		watcher.WantWords("nil", "EXEC")
	})
}

// The node remains the leader, so the new entry is the first event that the client sees after it
// starts waiting.
func TestXRead_BlockedBeforeAJoinReceivesTheNextEntry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGrowing(t, 1, time.Hour)
		reader := dialRESP3(t, g.Addrs()[0])
		writer := dialRESP3(t, g.Addrs()[0])
		reader.Send("XREAD BLOCK 0 STREAMS stream $")
		suite.EventuallySucceeds(t, func() error { return someNodeAwaits(t, g.Nodes(), 1) })
		g.admin(`{"op":"pause"}`)
		g.addNode()
		writer.WantWords("1-1", "XADD stream 1-1 f v")
		reader.WantMessages("stream 1-1 f v")
	})
}

func TestEval_QueuedScriptIsExecutedWhenTheFirstPeerJoins(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 1,
			func(c *vegadb.Config) { c.Partitions = spreadPartitions }, withSlowKeys(t))
		c := dialRESP3(t, cluster.Addrs()[0])
		key := newSlowKey("")
		const script = `EVAL "redis.call('LLEN', ARGV[1]) redis.call('INCR', 'a') return redis.call('INCR', 'b')" 0 `
		c.SendAll(script+key.name, script+"other")
		<-key.reached
		// Release the script after a simulated second, by which time the peer has asked to join.
		time.AfterFunc(time.Second, func() { close(key.release) })
		if _, err := cluster.Add(); err != nil {
			t.Fatal(err)
		}
		c.WantMessages("1", "2")
	})
}

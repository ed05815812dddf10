//go:build integration || long

package app_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests a router against real nodes. A router is a proxy that stores no data and forwards
// each request to the partition (shard) that owns its key. The subtests that are not defined here
// are in the other router_real_*_test.go files.
//
// On a connection from dial, c.Want(reply, command) sends a command and checks its reply, where "+"
// marks a status and "-" an error. c.Send and c.SendAll send commands without waiting, and c.Next
// returns the next reply as text, such as "OK", "(nil)" or "[a b]". r.eventually(description, cond)
// polls until cond is true.

// realCluster describes a cluster to test a router against. start starts the cluster and returns
// its addresses.
type realCluster struct {
	name  string
	start func(t *testing.T) []string
}

// realClusters returns the clusters that TestRouter_ServesARealCluster runs against.
func realClusters() []realCluster {
	return []realCluster{
		{"single node", func(t *testing.T) []string { return []string{vegadbtest.Start(t).Addr()} }},
		{"three nodes", func(t *testing.T) []string { return startDevCluster(t).Addrs() }},
	}
}

// startDevCluster starts three nodes in the test process. The cluster has 6 partitions, or 16 with
// the "long" build tag.
func startDevCluster(t *testing.T) *vegadb.DevCluster {
	t.Helper()
	return vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = suite.Size(6, 16) })
}

// This test checks the replies that clients receive through a router from each kind of real
// cluster. It uses the real clock and network so that it covers the event loops of both routers and
// clustered nodes.
func TestRouter_ServesARealCluster(t *testing.T) {
	t.Parallel()
	for _, c := range realClusters() {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			addresses := c.start(t)
			routers := []*testRouter{startRealRouter(t, addresses), startRealRouter(t, addresses)}
			for _, tc := range []struct {
				name string
				test func(t *testing.T, r *testRouter)
			}{
				{"replies match a node, RESP2", func(t *testing.T, r *testRouter) { testRepliesMatchNode(t, r, "2") }},
				{"replies match a node, RESP3", func(t *testing.T, r *testRouter) { testRepliesMatchNode(t, r, "3") }},
				{"Go client results match a node", testGoClient},
				{"session reads see earlier writes", testSessionReads},
				{"concurrent clients on two routers", func(t *testing.T, _ *testRouter) {
					testManyClients(t, routers)
				}},
				{"blocking commands", testBlockingCommands},
				{"pipelined scripts", func(t *testing.T, r *testRouter) { testPipelinedScripts(t, r.dial()) }},
				{"pipelined scripts unknown to the nodes", testScriptsUnknownToNodes},
				{"pipelined scripts sent directly to a node", func(t *testing.T, _ *testRouter) {
					testPipelinedScripts(t, resptest.Dial(t, addresses[0]))
				}},
				{"INFO counts the keys of all databases", testInfoKeyspace},
				{"SCRIPT KILL reaches the nodes", testScriptKill},
				{"cursors are valid on every router", func(t *testing.T, _ *testRouter) { testCursors(t, routers) }},
			} {
				t.Run(tc.name, func(t *testing.T) {
					// Copy the wrapper, so that failures are reported to the subtest.
					r := *routers[0]
					r.t = t
					r.dial().Want("+OK", "FLUSHALL")
					tc.test(t, &r)
				})
			}
		})
	}
}

// The router has memory for only a few of these replies, so it discards the others as they arrive and
// fetches them again. Clients of both protocols must still receive their own values.
func TestRouter_RepeatsLargeReadsThatDoNotFit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := startRealRouter(t, []string{vegadbtest.Start(t).Addr()}, func(s *config.Router) {
			s.Front.MaxValueBytes = 1 << 20
			s.Front.OutputLimit = 2 << 20
			s.Front.BufferLimit = 8 << 20
		})
		db, err := client.Open(t.Context(), client.Options{Dial: bubble.Dialer(t), Addresses: []string{r.Addr()}})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		keys := strings.Split("abcdefghijklmnop", "")
		valueOf := func(key string) string { return strings.Repeat(key, 1_000_000) }
		var conns []*resptest.Client
		for _, key := range keys {
			if _, err := db.Put(t.Context(), key, []byte(valueOf(key))); err != nil {
				t.Fatal(err)
			}
			conns = append(conns, r.dial())
		}
		var reads sync.WaitGroup
		for i, key := range keys {
			conns[i].Send("GET " + key)
			reads.Go(func() {
				if got, err := db.Get(t.Context(), key); err != nil || string(got) != valueOf(key) {
					t.Errorf("Get(%q) = %.20q, %v, want its value", key, got, err)
				}
			})
			reads.Go(func() {
				time.Sleep(time.Second)
				if got := conns[i].Next(); got != valueOf(key) {
					t.Errorf("GET %s = %.20q, want its value", key, got)
				}
			})
		}
		reads.Wait()
	})
}

// startRealRouter starts a router in front of the nodes at addresses and waits until it is ready.
func startRealRouter(t *testing.T, addresses []string, change ...func(*config.Router)) *testRouter {
	t.Helper()
	change = slices.Insert(change, 0, func(s *config.Router) { s.RequestTimeout = waitLimit })
	// With a nil open function, the router dials the real addresses. It polls them every 50 ms.
	r := launch(t, app.RouterTo(nil, 50*time.Millisecond), strings.Join(addresses, ","), change)
	r.eventually("the router has connected to the cluster", func() bool { return r.State().Ready })
	return r
}

// testCursors checks that a scan finds every key when successive pages are fetched from alternating
// routers.
func testCursors(t *testing.T, routers []*testRouter) {
	c := routers[0].dial()
	var lines []string
	for i := range 300 {
		lines = append(lines, fmt.Sprintf("SET s:%d v", i))
	}
	c.SendAll(lines...)
	for range lines {
		c.Next()
	}
	found := map[string]bool{}
	cursor := "0"
	conns := []*resptest.Client{routers[0].dial(), routers[1].dial()}
	for i := 0; ; i++ {
		if i > 5000 {
			t.Fatal("SCAN did not finish within 5000 calls")
		}
		c := conns[i%2]
		c.Send("SCAN " + cursor + " MATCH s:* COUNT 5")
		// The reply is rendered as "[cursor [key key ...]]".
		next, keys, _ := strings.Cut(strings.Trim(c.Next(), "[]"), " [")
		for _, k := range strings.Fields(keys) {
			found[strings.TrimSuffix(k, "]")] = true
		}
		if cursor = strings.TrimSpace(next); cursor == "0" {
			break
		}
	}
	if len(found) != 300 {
		t.Errorf("SCAN found %d keys, want 300", len(found))
	}
}

// testSessionReads checks VEGA CONSISTENCY, the command that selects how fresh a connection's reads
// must be. At the session level, reads may be stale but must include the connection's own writes.
// The command must also accept every other valid level and reject invalid ones.
func testSessionReads(t *testing.T, r *testRouter) {
	c := r.dial()
	c.Want("+OK", "SET k before")
	c.Want("+OK", "VEGA CONSISTENCY SESSION")
	c.Want("session", "VEGA CONSISTENCY")
	// A write made before the consistency level changed must still be visible.
	c.Want("before", "GET k")
	for i := range 200 {
		c.SendAll(fmt.Sprintf("SET k%d %d", i%5, i), fmt.Sprintf("GET k%d", i%5))
		if ok, got := c.Next(), c.Next(); ok != "OK" || got != fmt.Sprint(i) {
			t.Fatalf("SET = %s, then GET = %q; want OK and %d", ok, got, i)
		}
	}
	for _, level := range []string{"LEASE", "BOUNDED 5000", "LOCAL", "LINEARIZABLE", "DEFAULT"} {
		c.Want("+OK", "VEGA CONSISTENCY "+level)
		c.Want(strings.ToLower(level), "VEGA CONSISTENCY")
		c.Send("GET k1")
		if got := c.Next(); strings.HasPrefix(got, "-") {
			t.Errorf("GET at level %s = %q, want no error", level, got)
		}
	}
	c.Want("-ERR unknown level 'sometimes': use linearizable, lease, session, bounded <ms>, local or default",
		"VEGA CONSISTENCY sometimes")
	c.Want("-ERR syntax error", "VEGA CONSISTENCY BOUNDED")
	c.Want("-ERR the age must be between 0 and 3600000 milliseconds", "VEGA CONSISTENCY BOUNDED -1")
}

// testInfoKeyspace checks that INFO reports cluster-wide key counts for each database.
func testInfoKeyspace(t *testing.T, r *testRouter) {
	c := r.dial()
	c.Want("+OK", "MSET a 1 b 2 c 3 d 4")
	c.Want("+OK", "SELECT 15")
	c.Want("+OK", "SETEX a 1000 1")
	c.Want("+OK", "SET b 2")
	const want = "# Keyspace\r\ndb0:keys=4,expires=0,avg_ttl=0\r\ndb15:keys=2,expires=1,avg_ttl=0\r\n"
	for _, request := range []string{"INFO keyspace", "INFO"} {
		// INFO does not wait for a slow leader, so its counts can be incomplete at first.
		r.eventually(request+" reports the keys", func() bool {
			c.Send(request)
			return strings.Contains(c.Receive(), want)
		})
	}
}

// A router wraps scripts, transactions, searches and pipelines in FORWARD requests. The
// node's statistics must name the commands that the client sent.
func TestRouter_NodeCountsTheCommandsInsideEnvelopes(t *testing.T) {
	t.Parallel()
	node := vegadbtest.Start(t)
	direct := resptest.Dial(t, node.Addr())
	direct.Want("+OK", "ACL SETUSER app on >secret ~* +@all -flushall")
	r := startRealRouter(t, []string{node.Addr()})
	c := r.dial()
	r.eventually("the router knows the user", func() bool { return c.Do("AUTH app secret") == "+OK\r\n" })
	c.Do("EVAL", "return redis.error_reply('SOLDOUT none left')", "0")
	c.Do("FT.SEARCH missing *")
	c.DoAll("MULTI", "SET k text", "INCR k", "EXEC")
	c.DoAll("SET k text", "LPOP k", "SET k text")
	direct.Want("+OK", "CONFIG SET maxmemory 1")
	c.Want(resptest.Contains("OOM"), "HSET h f v")

	counts := map[string][2]uint64{}
	for _, command := range node.Facts().Commands {
		counts[command.Name] = [2]uint64{command.Calls, command.Errors}
		if strings.HasPrefix(command.Name, "vega|") {
			t.Errorf("the node counted the envelope %s", command.Name)
		}
	}
	for name, want := range map[string][2]uint64{
		"eval": {1, 1}, "ft.search": {1, 1}, "exec": {1, 0}, "incr": {1, 1}, "lpop": {1, 1}, "set": {3, 0},
	} {
		if counts[name] != want {
			t.Errorf("calls and errors of %s = %v, want %v", name, counts[name], want)
		}
	}
	if errors := counts["hset"][1]; errors != 1 {
		t.Errorf("errors of hset = %d, want 1", errors)
	}
	direct.Want(resptest.Contains("errorstat_SOLDOUT:count=1"), "INFO errorstats")
	direct.Want(resptest.Contains("errorstat_WRONGTYPE:count=1"), "INFO errorstats")
}

// A listing learns its size only page by page, so it may be refused memory several times.
func TestRouter_RepeatsListingsThatDoNotFit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := startRealRouter(t, []string{vegadbtest.Start(t).Addr()}, withSmallBuffers)
		const keys, keyBytes = 700, 1000
		setup := r.dial()
		for i := range keys {
			setup.Send(fmt.Sprintf("SET %0*d 1", keyBytes, i))
			setup.WantNext("+OK")
		}
		var readers sync.WaitGroup
		for range 12 {
			c := r.dial()
			readers.Go(func() {
				c.Send("KEYS *")
				time.Sleep(time.Second)
				if got := c.Next(); len(got) < keys*keyBytes {
					t.Errorf("KEYS = %.200q, want %d keys", got, keys)
				}
			})
		}
		readers.Wait()
	})
}

const smallBufferLimit = 8 << 20

func withSmallBuffers(s *config.Router) {
	s.Front.MaxValueBytes = 1 << 20
	s.Front.OutputLimit = 4 << 20
	s.Front.BufferLimit = smallBufferLimit
}

// The router has memory for only a few of these replies, and cannot discard them. The node must reject
// the writes until the router has reserved the memory, and then execute each of them once and in order.
func TestRouter_ResendsWritesWhoseRepliesDoNotFit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const clients = 12
		r := startRealRouter(t, []string{vegadbtest.Start(t).Addr()}, withSmallBuffers)
		const script = "return{redis.call('INCR',KEYS[1]),redis.call('GET',KEYS[2])}"
		large := strings.Repeat("\x00", 999_999) + "y"
		setup := r.dial()
		setup.Want(len(large), "SETRANGE large 999999 y")
		var conns []*resptest.Client
		for i := range clients {
			setup.Want(1, fmt.Sprint("COPY large job", i))
			conns = append(conns, r.dial())
		}
		for i, c := range conns {
			incr := fmt.Sprint("INCR count", i)
			c.SendAll(fmt.Sprintf("EVAL %q 2 count%d large", script, i), incr,
				"MULTI", incr, "GET large", "EXEC", fmt.Sprint("GETDEL job", i), incr)
		}
		time.Sleep(time.Second)
		if used := r.Server().Stats.Snapshot().OutputBytes; used > smallBufferLimit {
			t.Errorf("the router holds %d bytes of replies, want at most %d", used, smallBufferLimit)
		}
		var readers sync.WaitGroup
		for i, c := range conns {
			readers.Go(func() {
				for _, want := range []string{"[1 " + large + "]", "2", "OK", "QUEUED", "QUEUED", "[3 " + large + "]", large, "4"} {
					if got := c.Next(); got != want {
						t.Errorf("client %d received %.20q, want %.20q", i, got, want)
					}
				}
			})
		}
		readers.Wait()
	})
}

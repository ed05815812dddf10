//go:build integration || long

package embedded

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// VegaDB divides its keys into partitions and spreads them over nodes, but a node's client port
// (Addr) hides this by forwarding requests. This file checks the commands for which that is
// hardest, because they act on the whole database or server: KEYS, SCAN, DBSIZE, FLUSHDB, PUBSUB
// and SCRIPT KILL.
//
// bubble.Test runs a test on a simulated clock and network. bubble.Step runs a named step within
// it. startThreeNodes(t, n) starts three nodes whose keys are divided into n partitions, each
// replicated by its own Raft group.

// A single node with many partitions must behave like one Redis server, and so must the client port
// of every node in a cluster with one partition.
func TestClientPort_IsLikeOneRedisServer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		single := vegadbtest.Start(t).Addr()
		servers := map[string][]*redis.Client{}
		// Open three clients for each server: one per node of the cluster, and three to the single
		// node.
		for _, n := range cluster.Nodes() {
			for name, addr := range map[string]string{"cluster": n.Addr(), "node": single} {
				c := openRedis(t, &redis.Options{Addr: addr, DB: 3, MaxRetries: -1, ReadTimeout: time.Minute})
				waitForWatch(t.Context(), t, c)
				servers[name] = append(servers[name], c)
			}
		}
		for name, ports := range servers {
			bubble.Step(t, name+"/transactions", func(t *testing.T) { testAnyCommandInATransaction(t, ports) })
			bubble.Step(t, name+"/scan in a script", func(t *testing.T) { testScanInAScript(t, ports[0]) })
			bubble.Step(t, name+"/no phantoms", func(t *testing.T) { testNoPhantoms(t, ports) })
			bubble.Step(t, name+"/subscribers", func(t *testing.T) { testSubscribersOfAllNodes(t, ports) })
		}
		bubble.Step(t, "Redis Cluster ports/jobs without writes", func(t *testing.T) {
			c := openRedisCluster(t, &redis.ClusterOptions{Addrs: cluster.RedisClusterAddrs()})
			tx := c.TxPipeline()
			tx.Eval(t.Context(), "return redis.call('EXISTS', KEYS[1])", []string{"k"})
			_, err := tx.Exec(t.Context())
			if err = errors.Join(err, c.Eval(t.Context(), "return redis.call('PUBLISH', 'news', 1)", []string{"k"}).Err()); err != nil && !leaderChanged(err) {
				t.Error(err)
			}
		})
	})
}

// testAnyCommandInATransaction checks that a transaction may contain commands that act on the whole
// database or on the connection, and that each command sees the effects of the earlier ones.
func testAnyCommandInATransaction(t *testing.T, ports []*redis.Client) {
	ctx := t.Context()
	for i, c := range ports {
		c.MSet(ctx, "old", 1, "gone", 1)
		// The script is unique to this iteration, so it has been loaded only through this port. It
		// returns the size of the empty database 5 inside nine nested arrays, and its SELECT must
		// not affect the rest of the transaction.
		digest := c.ScriptLoad(ctx,
			fmt.Sprint("redis.call('SELECT', 5) return {{{{{{{{{redis.call('DBSIZE')}}}}}}}}} -- ", i)).Val()
		// Each step is a command and its expected reply.
		steps := [][2]string{
			{"DBSIZE", "2"}, {"DEL gone", "1"}, {"KEYS *", "[old]"}, {"CLIENT SETNAME me", "OK"},
			{"RPUSH new 1", "1"}, {"EVALSHA " + digest + " 0", "[[[[[[[[[0]]]]]]]]]"},
			{"SCAN 0 COUNT 1000 TYPE list", "[0 [new]]"}, {"DBSIZE", "2"}, {"FLUSHDB", "OK"}, {"CLIENT GETNAME", "me"}, {"SET old 2", "OK"}, {"DBSIZE", "1"},
		}
		tx := c.TxPipeline()
		for _, step := range steps {
			var args []any
			for word := range strings.FieldsSeq(step[0]) {
				args = append(args, word)
			}
			tx.Do(ctx, args...)
		}
		replies, err := tx.Exec(ctx)
		if err != nil {
			t.Fatalf("port %d: the transaction failed: %v", i, err)
		}
		for n, reply := range replies {
			if got := fmt.Sprint(reply.(*redis.Cmd).Val()); got != steps[n][1] {
				t.Errorf("port %d, step %d: got %v, want %s", i, n, reply, steps[n][1])
			}
		}
		if left := c.Keys(ctx, "*").Val(); !slices.Equal(left, []string{"old"}) {
			t.Errorf("port %d: the remaining keys are %v, want only old", i, left)
		}
	}
}

// testScanInAScript checks that a script can iterate with SCAN and delete every key that it finds.
func testScanInAScript(t *testing.T, c *redis.Client) {
	ctx := t.Context()
	c.Eval(ctx, "for i = 1, 500 do redis.call('SET', 'cache:' .. i, i) end", nil)
	n, err := c.Eval(ctx, `local cursor, n = '0', 0
		repeat
			local page = redis.call('SCAN', cursor, 'MATCH', 'cache:*')
			for _, key in ipairs(page[2]) do n = n + redis.call('DEL', key) end
			cursor = page[1]
		until cursor == '0'
		return n`, nil).Int()
	if left := c.Keys(ctx, "cache:*").Val(); n != 500 || err != nil || len(left) > 0 {
		t.Errorf("the script deleted %d keys and left %d (error: %v), want 500 and 0", n, len(left), err)
	}
}

// testNoPhantoms checks that KEYS in a script is isolated from concurrent inserts. A writer creates
// keys and updates their count in the same command. The script lists the keys and later reads the
// count, and the two must agree.
func testNoPhantoms(t *testing.T, ports []*redis.Client) {
	ctx := t.Context()
	var done atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 1; !done.Load(); i++ {
			if err := ports[0].MSet(ctx, fmt.Sprint("row:", i), 1, "rows", i).Err(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for range 10 {
		missed, err := ports[1].Eval(ctx, "local n = #redis.call('KEYS', 'row:*') for i = 1, 100000 do end return redis.call('INCRBY', 'rows', 0) - n", nil).Int()
		if missed != 0 || err != nil {
			t.Errorf("KEYS missed %d rows (error: %v), want 0", missed, err)
		}
	}
	done.Store(true)
	writer.Wait()
}

// soon retries query until it returns want, and fails the test if it never does. Commands that
// query all nodes need this, because a slow node is omitted from their result.
func soon(t *testing.T, want string, query func() string) {
	t.Helper()
	suite.EventuallySucceeds(t, func() error {
		if got := query(); got != want {
			return fmt.Errorf("got %s, want %s", got, want)
		}
		return nil
	})
}

// testSubscribersOfAllNodes checks that PUBSUB at the first port reports the subscribers of the
// other ports.
func testSubscribersOfAllNodes(t *testing.T, ports []*redis.Client) {
	ctx := t.Context()
	for _, c := range ports[1:] {
		defer c.Subscribe(ctx, "room").Close()
	}
	soon(t, "map[empty:0 room:2] [room]", func() string {
		return fmt.Sprint(ports[0].PubSubNumSub(ctx, "room", "empty").Val(), ports[0].PubSubChannels(ctx, "*").Val())
	})
}

// An infinite loop in a script would stop the simulated clock, so this test uses the real one.
func TestScriptKill_WorksAtAnyPort(t *testing.T) {
	t.Parallel()
	var ports []*redis.Client
	for _, n := range startThreeNodes(t, 1).Nodes() {
		ports = append(ports, longTimeoutClient(t, n.Addr()))
	}
	testKillAtAnyPort(t, ports)
	testKillAtAnyPort(t, []*redis.Client{longTimeoutClient(t, vegadbtest.Start(t).Addr())})
}

// testKillAtAnyPort checks that SCRIPT KILL at each of the ports aborts a script that was started
// at the first port.
func testKillAtAnyPort(t *testing.T, ports []*redis.Client) {
	ctx := t.Context()
	for _, c := range ports {
		done := make(chan error, 1)
		go func() { done <- ports[0].Eval(ctx, "while true do end", []string{"k"}).Err() }()
		soon(t, "1", func() string {
			c.ScriptKill(ctx)
			return fmt.Sprint(len(done))
		})
		if err := <-done; !strings.Contains(fmt.Sprint(err), "killed by user") {
			t.Errorf("the script returned %v, want an error that it was killed", err)
		}
	}
}

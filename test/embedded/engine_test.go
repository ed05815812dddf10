//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that the engine schedules requests fairly. A slow script runs optimistically, and
// is run again if another client changes its keys. After a conflict it reserves those keys, so it
// must finish even under constant writes, and it must not delay requests on other keys. The last
// tests cover the wait queues of blocking commands.
//
// Reserving a key makes other writers wait for it. startThreeNodes(t, n) starts three nodes whose
// keys are divided into n partitions, each replicated by its own Raft group. The script tests use
// the real clock, because a busy loop would stop a simulated one. Tests wrapped in bubble.Test use
// a simulated clock and network.

// longTimeoutClient returns a client with a one-minute read timeout and no retries.
func longTimeoutClient(t *testing.T, addr string) *redis.Client {
	return openRedis(t, &redis.Options{Addr: addr, ReadTimeout: time.Minute, MaxRetries: -1})
}

// forNodeAndCluster runs test against a single node with 12 partitions, and against the client port
// of a cluster.
func forNodeAndCluster(t *testing.T, test func(t *testing.T, addr string)) {
	t.Run("node", func(t *testing.T) {
		t.Parallel()
		test(t, vegadbtest.Start(t, func(c *vegadb.Config) { c.Partitions = 12 }).Addr())
	})
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		test(t, startThreeNodes(t, 1).Nodes()[1].Addr())
	})
}

// keepWriting sends a write repeatedly from four connections until the test ends. It returns a
// counter of the successful writes.
func keepWriting(t *testing.T, addr string, args ...any) *atomic.Int64 {
	c := longTimeoutClient(t, addr)
	ctx, cancel := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		writers.Wait()
	})
	succeeded := new(atomic.Int64)
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				if c.Do(ctx, args...).Err() == nil {
					succeeded.Add(1)
				}
			}
		})
	}
	suite.EventuallySucceeds(t, func() error {
		if succeeded.Load() < 20 {
			return fmt.Errorf("only %d writes have succeeded, want 20", succeeded.Load())
		}
		return nil
	})
	return succeeded
}

// spin is a Lua fragment that busy-waits for ARGV[1] seconds.
const spin = "local began = os.clock() while os.clock() - began < tonumber(ARGV[1]) do end "

func TestEval_CompletesDespiteContinuousWritesToItsKeys(t *testing.T) {
	t.Parallel()
	forNodeAndCluster(t, func(t *testing.T, addr string) {
		c := longTimeoutClient(t, addr)
		keepWriting(t, addr, "INCR", "count")
		// The script's write is correct only if no INCR runs between its GET and its SET.
		rewriteScript := "local n = redis.call('GET', KEYS[1]) " + spin +
			"redis.call('SET', KEYS[1], n) return redis.call('INCR', 'runs')"
		for want := int64(1); want <= 3; want++ {
			if runs, err := c.Eval(t.Context(), rewriteScript, []string{"count"}, 0.03).Int64(); runs != want {
				t.Fatalf("run %d of the script returned the run count %d, %v", want, runs, err)
			}
		}
		readScript := "local n = redis.call('GET', KEYS[1]) " + spin + "return n"
		if err := c.EvalRO(t.Context(), readScript, []string{"count"}, 0.03).Err(); err != nil {
			t.Errorf("the read-only script failed: %v", err)
		}
	})
}

func TestEval_TakesTurnsWithOtherSlowScriptsOnABusyKey(t *testing.T) {
	t.Parallel()
	forNodeAndCluster(t, func(t *testing.T, addr string) {
		const clients, maxRuns = 3, 5
		c := longTimeoutClient(t, addr)
		writes := keepWriting(t, addr, "INCR", "count")
		source := "redis.call('GET', 'count') " + spin + "redis.call('INCR', 'count') return redis.call('INCR', KEYS[1])"
		// Each client continues until every client has run its script twice. If scheduling is fair,
		// no client gets far ahead.
		var runs [clients]atomic.Int64
		minRuns := func() int64 { return min(runs[0].Load(), runs[1].Load(), runs[2].Load()) }
		var wg sync.WaitGroup
		for i := range clients {
			wg.Go(func() {
				for minRuns() < 2 && !t.Failed() {
					n, err := c.Eval(t.Context(), source, []string{fmt.Sprint("turns:", i)}, 0.04).Int64()
					if err != nil || n > maxRuns {
						t.Errorf("run %d of client %d, slowest client at %d, error %v; want no error "+
							"and at most 5 runs", n, i, minRuns(), err)
					}
					runs[i].Store(n)
				}
			})
		}
		before := writes.Load()
		wg.Wait()
		if writes.Load() == before {
			t.Error("the plain INCR writers made no progress while the scripts ran")
		}
	})
}

func TestEval_CompletesIfEachAttemptUsesDifferentKeys(t *testing.T) {
	t.Parallel()
	forNodeAndCluster(t, func(t *testing.T, addr string) {
		// Each attempt reads the key that the writers will change next, so reserving the keys of
		// earlier attempts cannot help.
		const writer = "return redis.call('INCR', 'item:' .. redis.call('INCR', 'next'))"
		c := longTimeoutClient(t, addr)
		keepWriting(t, addr, "EVAL", writer, 1, "other")
		reader := "redis.call('GET', 'item:' .. redis.call('GET', 'next') + 1) " + spin +
			"return redis.call('SET', KEYS[1], 1)"
		if err := c.Eval(t.Context(), reader, []string{"done"}, 0.03).Err(); err != nil {
			t.Error(err)
		}
	})
}

func TestZUnionStore_CompletesDespiteWritesToItsSource(t *testing.T) {
	t.Parallel()
	const members = 20_000
	addr := vegadbtest.Start(t, func(c *vegadb.Config) { c.Partitions = 12 }).Addr()
	c := longTimeoutClient(t, addr)
	all := make([]redis.Z, members)
	for i := range all {
		all[i] = redis.Z{Score: float64(i), Member: fmt.Sprint("player:", i)}
	}
	for _, key := range []string{"today", "yesterday"} {
		if err := c.ZAdd(t.Context(), key, all...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	keepWriting(t, addr, "ZINCRBY", "today", 1, "player:1")
	n, err := c.ZUnionStore(t.Context(), "ranking", &redis.ZStore{Keys: []string{"today", "yesterday"}}).Result()
	if n != members {
		t.Errorf("ZUNIONSTORE = %d, %v; want %d", n, err, members)
	}
}

func TestEval_ShortScriptOvertakesAnyNumberOfSlowOnes(t *testing.T) {
	t.Parallel()
	addr := vegadbtest.Start(t).Addr()
	c := longTimeoutClient(t, addr)
	// Start more endless scripts than the server normally runs concurrently.
	slow := script.Concurrency() + 3
	for i := range slow {
		conn := resptest.Dial(t, addr) // closing it aborts the script
		conn.Send("EVAL", "while true do end", 1, fmt.Sprint("slow:", i))
	}
	// Each running script occupies a workspace, the server's private working state for one
	// execution. If the slow scripts occupied all of them, the short script would have to wait five
	// seconds until one is aborted.
	for began := time.Now(); time.Since(began) < 300*time.Millisecond; {
		sent := time.Now()
		err := c.Eval(t.Context(), "return redis.call('INCR', KEYS[1])", []string{"other"}).Err()
		if took := time.Since(sent); err != nil || took > 4*time.Second {
			t.Fatalf("the short script took %v and returned the error %v, want success within 4s", took, err)
		}
	}
}

func TestEval_SlowScriptDelaysOnlyRequestsOnItsKeys(t *testing.T) {
	t.Parallel()
	forNodeAndCluster(t, func(t *testing.T, addr string) {
		c := longTimeoutClient(t, addr)
		done := make(chan error, 1)
		go func() { done <- c.Eval(t.Context(), "while true do end", []string{"{lane}slow"}).Err() }()
		// These keys share the slow script's lane, the queue in which it is executed: on a single
		// node because of their hash tag, and in a cluster because of their partition.
		for began := time.Now(); time.Since(began) < 300*time.Millisecond; {
			if err := c.Eval(t.Context(), "return redis.call('INCR', KEYS[1])", []string{"{lane}a"}).Err(); err != nil {
				t.Fatalf("a short script failed: %v", err)
			}
			_, err := c.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
				return p.Incr(t.Context(), "{lane}b").Err()
			})
			if err != nil {
				t.Fatalf("a transaction failed: %v", err)
			}
			_, err = c.Pipelined(t.Context(), func(p redis.Pipeliner) error {
				p.Eval(t.Context(), "return 1", []string{"{lane}a"})
				return p.Exists(t.Context(), "{lane}slow").Err()
			})
			if err != nil {
				t.Fatalf("reading the slow script's key after another script failed: %v", err)
			}
		}
		// If the other requests had waited for the script, the server would have aborted it for
		// blocking them.
		suite.EventuallySucceeds(t, func() error {
			select {
			case err := <-done:
				t.Fatalf("the slow script finished before SCRIPT KILL: %v", err)
			default:
			}
			return c.ScriptKill(t.Context()).Err()
		})
		if err := <-done; err == nil || !strings.Contains(err.Error(), "killed") {
			t.Errorf("the slow script returned %v, want an error that it was killed", err)
		}
	})
}

func TestEvalSha_InMultiFindsScriptsSentEarlierOnTheConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := longTimeoutClient(t, startThreeNodes(t, 6).Nodes()[0].Addr())
		keys := strings.Fields("a b c d")
		// Send each script with EVAL on one key, and then call it by its digest on another key,
		// which may belong to a different node.
		for _, first := range keys {
			for _, second := range keys {
				script := redis.NewScript(fmt.Sprintf("return '%s%s'", first, second))
				if err := script.Eval(t.Context(), c, []string{first}).Err(); err != nil {
					t.Fatal(err)
				}
				_, err := c.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
					p.Incr(t.Context(), second)
					return p.EvalSha(t.Context(), script.Hash(), []string{second}).Err()
				})
				if err != nil {
					t.Errorf("EVAL on key %s followed by EVALSHA on key %s failed: %v", first, second, err)
				}
			}
		}
	})
}

func TestBLPop_UnblockedClientIsRemovedFromTheLeadersQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := startThreeNodes(t, 1).Nodes()
		control := longTimeoutClient(t, nodes[0].Addr())
		waiting := longTimeoutClient(t, nodes[0].Addr()).Conn()
		id := waiting.ClientID(t.Context()).Val()
		go waiting.BLPop(t.Context(), 0, "jobs")
		suite.EventuallySucceeds(t, func() error { return someNodeAwaits(t, nodes, 1) })
		began := time.Now()
		if err := control.ClientUnblock(t.Context(), id).Err(); err != nil {
			t.Fatal(err)
		}
		suite.EventuallySucceeds(t, func() error {
			if someNodeAwaits(t, nodes, 1) == nil {
				return fmt.Errorf("the client is still in a node's wait queue")
			}
			return nil
		})
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("the client left the wait queue only after %v, want well before its deadline", took)
		}
	})
}

func TestBLPop_ServesTheClientsOfAllNodesInOrderOfArrival(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := startThreeNodes(t, 1).Nodes()
		control := longTimeoutClient(t, nodes[0].Addr())
		for round := range 5 {
			key := fmt.Sprint("jobs", round)
			var got [3]chan []string
			for i := range got {
				got[i] = make(chan []string, 1)
				// Vary the clients' nodes. In some rounds, all three use the same node.
				c := longTimeoutClient(t, nodes[i*round%len(nodes)].Addr())
				// Each client also waits for a unique key, which shows when it has joined the
				// leader's wait queue.
				go func() { got[i] <- c.BLPop(t.Context(), time.Minute, key, fmt.Sprint(key, "-", i)).Val() }()
				// The leader must report the shared key plus the unique keys of i+1 clients.
				suite.EventuallySucceeds(t, func() error { return someNodeAwaits(t, nodes, i+2) })
			}
			if err := control.RPush(t.Context(), key, "0", "1", "2").Err(); err != nil {
				t.Fatal(err)
			}
			for i := range got {
				if reply := <-got[i]; len(reply) != 2 || reply[1] != fmt.Sprint(i) {
					t.Errorf("round %d: client %d received %q, want the element with its own number", round, i, reply)
				}
			}
		}
	})
}

// someNodeAwaits returns nil if, on one of the nodes, blocking commands are waiting for exactly the
// given number of keys.
func someNodeAwaits(t *testing.T, nodes []*vegadb.Node, keys int) error {
	for _, n := range nodes {
		// On the Redis Cluster port, INFO covers only the node itself.
		c := openRedis(t, &redis.Options{Addr: n.RedisClusterAddr()})
		info := c.Info(t.Context(), "clients").Val()
		c.Close()
		if strings.Contains(info, fmt.Sprintf("total_blocking_keys:%d\r\n", keys)) {
			return nil
		}
	}
	return fmt.Errorf("no node has clients blocked on %d keys", keys)
}

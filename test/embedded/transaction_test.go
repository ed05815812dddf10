//go:build integration || long

package embedded

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests transactions and scripts on a three-node cluster, whose keys are sharded into
// partitions, each with its own Raft leader. A Redis Cluster client (RedisClusterAddrs, labeled
// "data") finds the leader itself. A plain client (Addr, labeled "proxy") connects to one node,
// which forwards its requests.
//
// bubble.Test runs a test on a simulated clock and network. WantWords(want, command) sends a
// command and compares its reply as space-separated words.

// Clients use WATCH to read a counter and write the next value, unless another client changed it
// first. On a three-node cluster, each successful transaction must be counted exactly once.
func TestWatch_GuardsTransactionsInACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		cluster := vegadbtest.StartCluster(t, 3)
		for port, c := range map[string]redis.UniversalClient{
			"data":  openRedisCluster(t, &redis.ClusterOptions{Addrs: cluster.RedisClusterAddrs()}),
			"proxy": openRedis(t, &redis.Options{Addr: cluster.Nodes()[0].Addr()}),
		} {
			bubble.Step(t, port, func(t *testing.T) {
				defer c.Close()
				waitForWatch(ctx, t, c)
				countWithWatch(ctx, t, c, "{"+port+"}n", "{"+port+"}log")
			})
		}
	})
}

// A script that declares no keys runs in the partition of the first key that it accesses.
func TestEval_ScriptsFindTheirKeysInACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		cluster := vegadbtest.StartCluster(t, 3)
		c := openRedis(t, &redis.Options{Addr: cluster.Nodes()[0].Addr()})
		waitForWatch(ctx, t, c)
		script := redis.NewScript("return redis.call('SET', ARGV[1], ARGV[2])")
		for i := range 40 {
			key := fmt.Sprint("k", i)
			// This write lets the proxy find the partition's leader.
			if err := c.Set(ctx, key, "before", 0).Err(); err != nil {
				t.Fatal(err)
			}
			if err := script.Run(ctx, c, nil, key, i).Err(); err != nil {
				t.Errorf("the script for the key %s failed: %v", key, err)
			} else if n, err := c.Get(ctx, key).Int(); n != i || err != nil {
				t.Errorf("the script set %s to %d, but GET = %d, %v", key, i, n, err)
			}
		}
		c.Set(ctx, "{shop}:1", 1, 0)
		const list = "return redis.call('KEYS', ARGV[1])"
		if keys, err := c.Eval(ctx, list, nil, "{shop}:*").StringSlice(); len(keys) != 1 || err != nil {
			t.Errorf("KEYS with a hash tag = %v, %v; want one key", keys, err)
		}
		if keys, err := c.Eval(ctx, list, nil, "*").StringSlice(); len(keys) != 41 || err != nil {
			t.Errorf("KEYS across all partitions = %v, %v; want 41 keys (k0 to k39, and {shop}:1)", keys, err)
		}
	})
}

// countWithWatch runs concurrent WATCH transactions that each increment the key counter and append
// a byte to the key log. It checks that both keys reflect exactly the successful transactions.
func countWithWatch(ctx context.Context, t *testing.T, c redis.UniversalClient, counter, log string) {
	t.Helper()
	const callers, perCaller = 10, 10
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for done := 0; done < perCaller; {
				err := c.Watch(ctx, func(tx *redis.Tx) error {
					n, err := tx.Get(ctx, counter).Int()
					if err != nil && !errors.Is(err, redis.Nil) {
						return err
					}
					_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
						p.Set(ctx, counter, n+1, 0)
						p.Append(ctx, log, "x")
						return nil
					})
					return err
				}, counter)
				if err == nil {
					done++
				} else if !errors.Is(err, redis.TxFailedErr) && !leaderChanged(err) {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	replies, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Get(ctx, counter)
		p.StrLen(ctx, log)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(replies[0].(*redis.StringCmd).Val(), " ", replies[1].(*redis.IntCmd).Val()); got != "100 100" {
		t.Errorf("after %d successful transactions, the counter and the log's length are %s, want 100 100",
			callers*perCaller, got)
	}
}

// leaderChanged reports whether a transaction was rejected because its partition has a new leader.
// This can happen on a busy machine. Like Redis Cluster, the Redis Cluster port leaves it to the
// client to retry.
func leaderChanged(err error) bool {
	for _, code := range []string{"MOVED ", "EXECABORT ", "TRYAGAIN ", "CLUSTERDOWN "} {
		if strings.HasPrefix(err.Error(), code) {
			return true
		}
	}
	return false
}

// waitForWatch retries WATCH until the cluster accepts it.
func waitForWatch(ctx context.Context, t *testing.T, c redis.UniversalClient) {
	t.Helper()
	for {
		err := c.Watch(ctx, func(*redis.Tx) error { return nil }, "{t}n")
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("WATCH kept failing: %v", err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func TestExec_TransactionWithAScriptThatOnlyReadsWorksInACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := openRedisCluster(t, &redis.ClusterOptions{Addrs: vegadbtest.StartCluster(t, 3).RedisClusterAddrs()})
		suite.EventuallySucceeds(t, func() error {
			_, err := c.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
				return p.Eval(t.Context(), "return redis.call('EXISTS', KEYS[1])", []string{"k"}).Err()
			})
			return err
		})
	})
}

func TestExec_SortFindsKeysOfOtherPartitionsByPatterns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 4 })
		c := dialRESP3(t, cluster.Nodes()[0].Addr())
		c.WantWords("2", "RPUSH {a}ids 1 2")
		c.WantWords("OK", "MSET w_1 9 w_2 8")
		// Each case is a transaction of two commands, and want is their replies, flattened into
		// words.
		for _, test := range []struct{ first, sort, want string }{
			// INCR returns 1, and SORT stores 2 elements, in the order 2, 1.
			{"INCR {a}n", "SORT {a}ids BY w_* STORE {a}to", "1 2"},
			{"GET {a}n", "SORT_RO {a}ids GET w_*", "1 9 8"},
			// LINDEX returns 2. No {a}w_* key exists, so SORT returns 1, 2.
			{"LINDEX {a}to 0", "SORT {a}ids BY {a}w_*", "2 1 2"},
		} {
			c.WantWords("OK", "MULTI")
			c.WantWords("QUEUED", test.first)
			c.WantWords("QUEUED", test.sort)
			c.WantWords(test.want, "EXEC")
		}
	})
}

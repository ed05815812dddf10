//go:build integration || long

package embedded

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests splitting a partition under load. A partition is a range of hash slots with its
// own Raft group, and a split moves part of that range to a new partition. Each client increments
// keys that no other client writes, so it knows what every reply must be, and immediately detects a
// lost, duplicated or stale result.
//
// The "native" clients use VegaDB's own protocol, "cluster" is a Redis Cluster client, and "proxy"
// is a plain Redis client whose node forwards its requests. bubble.Test provides a simulated clock
// and network.

// counter increments and reads keys through one kind of client.
type counter struct {
	add  func(ctx context.Context, key string) (int64, error)
	read func(ctx context.Context, key string) (string, error)
}

func redisCounter(c redis.UniversalClient) counter {
	return counter{
		func(ctx context.Context, key string) (int64, error) { return c.Incr(ctx, key).Result() },
		func(ctx context.Context, key string) (string, error) { return c.Get(ctx, key).Result() },
	}
}

func nativeCounter(c *client.Client, opts ...client.Option) counter {
	return counter{
		func(ctx context.Context, key string) (int64, error) { return c.Increment(ctx, key, 1) },
		func(ctx context.Context, key string) (string, error) {
			value, err := c.Get(ctx, key, opts...)
			return string(value), err
		},
	}
}

// pairCounter increments two keys together, and checks that they stay equal. The keys are often in
// different partitions.
func pairCounter(c redis.UniversalClient) counter {
	pair := func(key string) (string, string) { return key, "other-" + key }
	return counter{
		func(ctx context.Context, key string) (int64, error) {
			a, b := pair(key)
			old, err := c.MGet(ctx, a, b).Result()
			if err != nil || old[0] != old[1] {
				return 0, fmt.Errorf("MGET = %v, want two equal values: %w", old, err)
			}
			text, _ := old[0].(string)
			sum, _ := strconv.ParseInt(text, 10, 64)
			return sum + 1, c.MSet(ctx, a, sum+1, b, sum+1).Err()
		},
		func(ctx context.Context, key string) (string, error) { return c.Get(ctx, "other-"+key).Result() },
	}
}

// transactionCounter increments with MULTI, and scriptCounter with EVAL.
func transactionCounter(c redis.UniversalClient) counter {
	counter := redisCounter(c)
	counter.add = func(ctx context.Context, key string) (int64, error) {
		for {
			var sum *redis.IntCmd
			_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
				p.HIncrBy(ctx, "{"+key+"}hash", "n", 1)
				sum = p.Incr(ctx, key)
				return nil
			})
			// Retry after CLUSTERDOWN, which means that nothing was executed. go-redis does not
			// retry transactions itself.
			if err == nil || !strings.HasPrefix(err.Error(), "CLUSTERDOWN") {
				return sum.Val(), err
			}
		}
	}
	return counter
}

func scriptCounter(c redis.UniversalClient) counter {
	counter := redisCounter(c)
	counter.add = func(ctx context.Context, key string) (int64, error) {
		// The script increments with GET and SET and returns the new value. SET with GET returns
		// false for a new key, in which case the result is 1.
		return c.Eval(ctx, "return redis.call('SET', KEYS[1], (redis.call('GET', KEYS[1]) or 0) + 1, 'GET') and redis.call('GET', KEYS[1]) + 0 or 1", []string{key}).Int64()
	}
	return counter
}

// count cycles through 200 keys until stop is closed, incrementing each key and reading it back.
// Every result must be exactly one more than the key's previous value. count adds 1 to done after
// each iteration, and returns the final value of each key.
func (c counter) count(t *testing.T, name string, stop <-chan struct{}, done *atomic.Int64) (sums []int64) {
	const keys = 200 // enough to cover all partitions
	sums = make([]int64, keys)
	for i := 0; ; i = (i + 1) % keys {
		select {
		case <-stop:
			return sums
		default:
		}
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		key := fmt.Sprint(name, i)
		sum, err := c.add(ctx, key)
		if sums[i]++; err != nil || sum != sums[i] {
			t.Errorf("%s: increment returned %d, %v; want %d", key, sum, err, sums[i])
			sums[i] = sum
		}
		if got, err := c.read(ctx, key); err != nil || got != strconv.FormatInt(sums[i], 10) {
			t.Errorf("%s: read %q, want %d (error: %v)", key, got, sums[i], err)
		}
		cancel()
		done.Add(1)
	}
}

// Partitions are split while clients of every kind write and read. No client may lose a write, have
// a write applied twice, or see a stale value.
func TestSplit_ClientsNoticeNothingWhenPartitionsSplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3)
		open := func() *client.Client {
			return inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: 20 * time.Second})
		}
		admin := open()
		clusterClient := openRedisCluster(t,
			&redis.ClusterOptions{Addrs: cluster.RedisClusterAddrs(), MaxRedirects: 20})
		proxy := openRedis(t, &redis.Options{Addr: cluster.Nodes()[1].Addr()})
		t.Cleanup(func() { clusterClient.Close(); proxy.Close() })
		counters := map[string]counter{
			"native": nativeCounter(open()), "session": nativeCounter(open(), client.WithConsistency(client.SessionReads)),
			"cluster": redisCounter(clusterClient), "proxy": redisCounter(proxy),
			"pairs": pairCounter(proxy), "transactions": transactionCounter(clusterClient),
			"scripts": scriptCounter(clusterClient), "proxy-scripts": scriptCounter(proxy),
		}
		stop := make(chan struct{})
		var wg sync.WaitGroup
		var mu sync.Mutex
		var done atomic.Int64
		sums := map[string][]int64{}
		for name, c := range counters {
			wg.Go(func() {
				result := c.count(t, name, stop, &done)
				mu.Lock()
				sums[name] = result
				mu.Unlock()
			})
		}

		// The cluster starts with four partitions, and each split adds one. suite.Size selects two
		// splits, or four with the build tag "long".
		for p := range suite.Size(2, 4) {
			awaitIterations(t, &done)
			if reply, err := admin.Admin(t.Context(), fmt.Appendf(nil, `{"op":"split","partition":%d}`, p)); err != nil {
				t.Fatalf("splitting partition %d returned %s, %v; want success", p, reply, err)
			}
			awaitPartitions(t, admin, 5+p)
		}
		awaitIterations(t, &done)
		close(stop)
		wg.Wait()
		for name, sums := range sums {
			for i, sum := range sums {
				key := fmt.Sprint(name, i)
				for reader, c := range map[string]counter{"native": counters["native"], "cluster": counters["cluster"], "proxy": counters["proxy"]} {
					if got, err := c.read(t.Context(), key); sum > 0 && (err != nil || got != strconv.FormatInt(sum, 10)) {
						t.Errorf("the %s client read %q from %s, want %d (error: %v)", reader, got, key, sum, err)
					}
				}
			}
		}
	})
}

// awaitIterations waits until the clients have completed 500 iterations, and then resets done.
func awaitIterations(t *testing.T, done *atomic.Int64) {
	t.Helper()
	suite.EventuallySucceeds(t, func() error {
		if n := done.Load(); n < 500 {
			return fmt.Errorf("only %d of 500 iterations have completed", n)
		}
		return nil
	})
	done.Store(0)
}

// awaitPartitions waits until the cluster has the given number of partitions, each with a leader
// and no replicas being moved.
func awaitPartitions(t *testing.T, c *client.Client, want int) {
	t.Helper()
	suite.EventuallySucceeds(t, func() error {
		reply, err := c.Admin(t.Context(), []byte(`{"op":"status"}`))
		var status struct {
			Partitions []struct {
				Leader string
				Moving bool
			}
		}
		if err == nil {
			err = json.Unmarshal(reply, &status)
		}
		if err != nil || len(status.Partitions) != want {
			return fmt.Errorf("%d partitions, want %d (error: %v)", len(status.Partitions), want, err)
		}
		for i, p := range status.Partitions {
			if p.Leader == "" || p.Moving {
				return fmt.Errorf("partition %d has not settled: %+v", i, p)
			}
		}
		return nil
	})
}

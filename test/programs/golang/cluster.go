package golang

import (
	"context"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

// This file contains the programs that test Redis Cluster clients. Each connects to a node's Redis
// Cluster port, and the leader may be killed while it runs. A program reports a failure by
// panicking in check or equal.

// retry runs a command until it succeeds, for up to 40 seconds. A real application has to do the
// same, because cluster clients give up before a new leader is elected.
func retry(command func() error) {
	for deadline := time.Now().Add(40 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		if err := command(); err == nil || time.Now().After(deadline) {
			check(err)
			return
		}
	}
}

// checkFiftyKeys writes the keys 0 to 49, each with its own name as the value, and reads them back.
func checkFiftyKeys(set func(key string) error, get func(key string) (string, error)) {
	var got, want [50]string
	for i := range want {
		want[i] = strconv.Itoa(i)
		retry(func() error { return set(want[i]) })
	}
	for i, key := range want {
		retry(func() (err error) {
			got[i], err = get(key)
			return err
		})
	}
	equal("50 keys", got, want)
}

func goRedisCluster(addr string) {
	// Reload the cluster state every second, as docs/redis-compatibility.md recommends. By default,
	// the client may keep using a failed leader's address for a minute.
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}, ClusterStateReloadInterval: time.Second})
	checkFiftyKeys(
		func(key string) error { return c.Set(ctx, key, key, 0).Err() },
		func(key string) (string, error) { return c.Get(ctx, key).Result() })
	var replies []redis.Cmder
	retry(func() (err error) {
		replies, err = c.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i := range 50 {
				p.Get(ctx, strconv.Itoa(i))
			}
			return nil
		})
		return err
	})
	equal("pipeline", replies[49].(*redis.StringCmd).Val(), "49")
	retry(func() error {
		return c.ForEachMaster(ctx,
			func(ctx context.Context, leader *redis.Client) error { return leader.Ping(ctx).Err() })
	})
}

// rueidisCluster and valkeyCluster let the library detect whether the server is a cluster. If the
// library mistook the Redis Cluster port for a single server, the program would fail on a MOVED
// reply.
func rueidisCluster(addr string) {
	c := newRueidis(addr)
	checkFiftyKeys(
		func(key string) error { return c.Do(ctx, c.B().Set().Key(key).Value(key).Build()).Error() },
		func(key string) (string, error) { return c.Do(ctx, c.B().Get().Key(key).Build()).ToString() })
}

func valkeyCluster(addr string) {
	c := newValkey(addr)
	checkFiftyKeys(
		func(key string) error { return c.Do(ctx, c.B().Set().Key(key).Value(key).Build()).Error() },
		func(key string) (string, error) { return c.Do(ctx, c.B().Get().Key(key).Build()).ToString() })
}

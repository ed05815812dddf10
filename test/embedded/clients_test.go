//go:build integration || long

package embedded

import (
	"cmp"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// poolSize is large enough that no call ever waits for a connection. Such a wait can stop the
// simulated clock that many of these tests use (see package bubble).
const poolSize = 256

// openRedis returns a go-redis client that uses the test's network and is closed when the test
// ends.
func openRedis(t testing.TB, o *redis.Options) *redis.Client {
	o.Dialer = bubble.Dialer(t)
	o.PoolSize = cmp.Or(o.PoolSize, poolSize)
	o.ReadTimeout = cmp.Or(o.ReadTimeout, time.Minute) // the default is too short for a busy machine
	c := redis.NewClient(o)
	t.Cleanup(func() { c.Close() })
	return c
}

// openRedisCluster is like openRedis, but returns a cluster client, which follows MOVED redirects.
func openRedisCluster(t testing.TB, o *redis.ClusterOptions) *redis.ClusterClient {
	o.Dialer = bubble.Dialer(t)
	o.PoolSize = poolSize
	// With maintenance notifications enabled, Close can block on a mutex in go-redis, which stops
	// the simulated clock.
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	c := redis.NewClusterClient(o)
	t.Cleanup(func() { c.Close() })
	return c
}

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

// poolSize is so large that no call waits for a connection: see package bubble.
const poolSize = 256

// openRedis returns a client of go-redis on the test's network, and closes it when the test ends.
func openRedis(t testing.TB, o *redis.Options) *redis.Client {
	o.Dialer = bubble.Dialer(t)
	o.PoolSize = cmp.Or(o.PoolSize, poolSize)
	o.ReadTimeout = cmp.Or(o.ReadTimeout, time.Minute) // the default is too short for a busy machine
	c := redis.NewClient(o)
	t.Cleanup(func() { c.Close() })
	return c
}

// openRedisCluster is openRedis for a client that follows MOVED.
func openRedisCluster(t testing.TB, o *redis.ClusterOptions) *redis.ClusterClient {
	o.Dialer = bubble.Dialer(t)
	o.PoolSize = poolSize
	// Otherwise Close can wait for a mutex of go-redis, which stops the simulated clock.
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	c := redis.NewClusterClient(o)
	t.Cleanup(func() { c.Close() })
	return c
}

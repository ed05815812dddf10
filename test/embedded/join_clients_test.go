//go:build integration || long

package embedded

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// bubble.Test runs a test on a simulated clock and network. onDisk(dir, join) gives a node a data
// directory and the peer address of a node to join, or none if join is empty.
// suite.EventuallySucceeds retries a function until it returns nil. In INFO, blocked_clients counts
// blocked connections, and total_blocking_keys counts the keys that they wait for.

// A client blocks in BLPOP on a node that is running alone. A second node then joins, so that the
// two form a cluster. The client must remain blocked through this change, and a later push must
// wake it.
func TestJoin_ClientBlockedBeforeTheJoinIsStillWoken(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := vegadbtest.Start(t, onDisk(t.TempDir(), ""), func(c *vegadb.Config) { c.Partitions = 1 })
		c := openRedis(t, &redis.Options{Addr: first.Addr()})
		popped := make(chan error, 1)
		go func() { popped <- c.BLPop(t.Context(), time.Minute, "jobs").Err() }()
		// blocked returns nil if the node reports n blocked clients. It fails the test if BLPOP has
		// already returned.
		blocked := func(at *redis.Client, n int) error {
			select {
			case err := <-popped:
				t.Fatalf("BLPOP returned early: %v", err)
			default:
			}
			if !strings.Contains(at.Info(t.Context(), "clients").Val(), fmt.Sprint("blocked_clients:", n)) {
				return errors.New("the client is not blocked yet")
			}
			return nil
		}
		atFirst := redisClient(t, first)
		suite.EventuallySucceeds(t, func() error { return blocked(atFirst, 1) })
		atSecond := redisClient(t, vegadbtest.Start(t, onDisk(t.TempDir(), first.PeerAddr())))
		// FLUSHALL makes the blocked client check its key again, this time through the leader.
		suite.EventuallySucceeds(t, func() error { return c.FlushAll(t.Context()).Err() })
		suite.EventuallySucceeds(t, func() error {
			for _, at := range []*redis.Client{atFirst, atSecond} { // an election may have moved the leader
				if strings.Contains(at.Info(t.Context(), "clients").Val(), "total_blocking_keys:1") {
					return blocked(atFirst, 1)
				}
			}
			return errors.New("no leader has a waiter for the key yet")
		})
		suite.EventuallySucceeds(t, func() error { return c.RPush(t.Context(), "jobs", "one").Err() })
		if err := <-popped; errors.Is(err, redis.Nil) {
			t.Error("BLPOP timed out, want it to be woken by the push")
		}
	})
}

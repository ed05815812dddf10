//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A client configured with Sentinel addresses must be directed to a client port, and must continue
// to work when that node stops. The test uses the real clock, because go-redis's Sentinel client
// holds a lock during its requests.
func TestSentinel_ClientsFollowTheCluster(t *testing.T) {
	t.Parallel()
	cfg := vegadb.DefaultConfig()
	cfg.Partitions = spreadPartitions
	cfg.LogSegmentBytes = 8 << 20
	cfg.MaxValueBytes = 1 << 20
	cluster, err := vegadb.StartDevCluster(t.Context(), 3, vegadb.DevConfig{Node: cfg})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close(context.Background())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	addrs := cluster.Addrs()
	// Subscribe first, because the leaders of a new cluster are still moving.
	var sentinels []*redis.SentinelClient
	var subscriptions []*redis.PubSub
	for _, addr := range addrs {
		s := redis.NewSentinelClient(&redis.Options{Dialer: bubble.Dialer(t), Addr: addr, ReadTimeout: time.Minute})
		defer s.Close()
		messages := s.Subscribe(ctx, "+switch-master")
		defer messages.Close()
		if _, err := messages.Receive(ctx); err != nil {
			t.Fatal(err)
		}
		suite.Eventually(t, addr+" knows the others", func() bool { return len(s.Sentinels(ctx, "mymaster").Val()) == 2 })
		sentinels = append(sentinels, s)
		subscriptions = append(subscriptions, messages)
	}
	// Wait until all three nodes report the same master.
	master := ""
	suite.EventuallySucceeds(t, func() error {
		var reported []string
		for _, s := range sentinels {
			reported = append(reported, strings.Join(s.GetMasterAddrByName(ctx, "mymaster").Val(), ":"))
		}
		master = reported[0]
		if reported[1] != master || reported[2] != master || !slices.Contains(addrs, master) {
			return fmt.Errorf("the sentinels at %q report the masters %q", addrs, reported)
		}
		return nil
	})
	masterIndex := slices.Index(addrs, master)

	c := redis.NewFailoverClient(&redis.FailoverOptions{Dialer: bubble.Dialer(t), MasterName: "mymaster", SentinelAddrs: addrs, DB: 3})
	defer c.Close()
	suite.EventuallySucceeds(t, func() error { return c.Set(ctx, "k", "v", 0).Err() })
	messages := subscriptions[(masterIndex+1)%3]
	if err := cluster.Stop(ctx, masterIndex); err != nil {
		t.Fatal(err)
	}
	for {
		msg, err := messages.ReceiveMessage(ctx)
		if err != nil {
			t.Fatalf("no +switch-master message about leaving %s: %v", master, err)
		}
		words := strings.Fields(msg.Payload)
		if len(words) != 5 || words[0] != "mymaster" {
			t.Fatalf("+switch-master payload = %q, want mymaster and two addresses", msg.Payload)
		}
		// A delayed message about the earlier switch to this master may arrive first.
		if net.JoinHostPort(words[1], words[2]) == master && net.JoinHostPort(words[3], words[4]) != master {
			break
		}
	}
	for {
		value, err := c.Get(ctx, "k").Result()
		if err == nil && value == "v" {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("after the master stopped, GET = %q, %v; want v", value, err)
		}
	}
}

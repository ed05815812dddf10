//go:build integration || long

package embedded

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// bubble.Test runs a test on a simulated clock and network. startThreeNodes(t, n) starts three
// nodes whose keys are divided into n partitions, each replicated by its own Raft group. Each node
// has two ports: the client port (Addr) serves all keys like a single Redis server, and the Redis
// Cluster port redirects with MOVED if another node leads the key's partition. A split divides a
// partition's slots between two partitions, and awaitPartitions waits until the cluster has the
// given number of them.

// clusterScan runs CLUSTERSCAN to completion and returns the keys found. It calls between after
// each page.
func clusterScan(t *testing.T, c redis.UniversalClient, between func(page int), options ...any) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for page, cursor := 0, any("0"); page == 0 || cursor != "0"; page++ {
		var reply []any
		suite.EventuallySucceeds(t, func() (err error) { // a new partition is briefly leaderless
			reply, err = c.Do(t.Context(), append([]any{"CLUSTERSCAN", cursor}, options...)...).Slice()
			return err
		})
		cursor = reply[0]
		for _, key := range reply[1].([]any) {
			found[key.(string)] = true
		}
		between(page)
	}
	return found
}

// CLUSTERSCAN is like SCAN, but iterates over the keys of the whole cluster. The test checks its
// filters (15495 is the slot of the tag {a}) and the key counts of CLUSTER SLOT-STATS. It then
// splits a partition in the middle of a scan, which must still return every key.
func TestClusterScan_FindsEveryKeyEvenDuringASplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const keys = 300
		cluster := startThreeNodes(t, 3)
		c := openRedisCluster(t, &redis.ClusterOptions{Addrs: cluster.RedisClusterAddrs()})
		// Load through the client port, because a Redis Cluster port can reject writes while
		// leaders move.
		loader := longTimeoutClient(t, cluster.Nodes()[0].Addr())
		if _, err := loader.Pipelined(t.Context(), func(p redis.Pipeliner) error {
			for i := range keys - 2 {
				p.Set(t.Context(), fmt.Sprint("key-", i), i, 0)
			}
			p.Set(t.Context(), "{a}1", 1, 0)
			p.SAdd(t.Context(), "{a}2", 1)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		noop := func(int) {}
		for _, test := range []struct {
			options []any
			want    int
		}{
			// Each row gives the options and the number of keys that they select. Only {a}1 and
			// {a}2 contain a hash tag, only {a}2 is a set, and neither is in slot 1.
			{[]any{"COUNT", 50}, keys}, {[]any{"SLOT", 15495, "MATCH", "*}*"}, 2}, {[]any{"MATCH", "{a}*"}, 2},
			{[]any{"TYPE", "set", "COUNT", 1000}, 1}, {[]any{"SLOT", 1, "MATCH", "{a}*"}, 0},
		} {
			if found := clusterScan(t, c, noop, test.options...); len(found) != test.want {
				t.Errorf("CLUSTERSCAN %v found %d keys, want %d", test.options, len(found), test.want)
			}
		}
		// A malformed cursor must be rejected.
		if err := c.Do(t.Context(), "CLUSTERSCAN", "0-{a}-x").Err(); err == nil || err.Error() != "ERR Invalid cursor" {
			t.Error(err)
		}

		// The nodes are queried one at a time, so a leadership transfer can cause a partition to be
		// counted twice. Retry in that case.
		var counted, slots int64
		for began := time.Now(); (counted != keys || slots != 16384) && time.Since(began) < 30*time.Second; {
			counted = 0
			slots = 0
			for _, addr := range cluster.RedisClusterAddrs() {
				stats, err := longTimeoutClient(t, addr).Do(t.Context(), "CLUSTER", "SLOT-STATS", "ORDERBY", "key-count", "LIMIT", 16384).Slice()
				if err != nil {
					t.Fatal(err)
				}
				last := int64(keys)
				for _, slot := range stats {
					n := slot.([]any)[1].(map[any]any)["key-count"].(int64)
					if n > last {
						t.Fatalf("SLOT-STATS lists %v after a slot with %d keys, want descending order", slot, last)
					}
					counted += n
					slots++
					last = n
				}
			}
		}
		if counted != keys || slots != 16384 {
			t.Errorf("SLOT-STATS across all nodes reports %d keys in %d slots, want %d in 16384",
				counted, slots, keys)
		}

		admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
		// Split partition 0 after the third page.
		split := func(page int) {
			if page != 2 {
				return
			}
			if reply, err := admin.Admin(t.Context(), []byte(`{"op":"split","partition":0}`)); err != nil {
				t.Fatalf("the split returned %s, %v; want success", reply, err)
			}
			awaitPartitions(t, admin, 4)
		}
		if found := clusterScan(t, c, split); len(found) != keys {
			t.Errorf("CLUSTERSCAN during a split found %d keys, want %d", len(found), keys)
		}
	})
}

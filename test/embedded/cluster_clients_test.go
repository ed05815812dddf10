//go:build integration || long

package embedded

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file checks that go-redis's cluster client works with VegaDB's Redis Cluster ports, which
// present partition leaders as masters and redirect misrouted commands with MOVED.
//
// bubble.Test runs a test on a simulated clock and network. startThreeNodes(t, n) starts three
// nodes whose keys are divided into n partitions, each replicated by its own Raft group.
// keepLeadersSpread distributes the leaders across the nodes and waits until they have moved.
// Node.Facts returns a node's statistics.

// moveLeaders transfers each partition's leadership to the node that choose returns for its current
// leader. Nodes are identified by their index in the cluster status.
func moveLeaders(t *testing.T, cluster *vegadb.DevCluster, choose func(leader int) int) {
	t.Helper()
	db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
	before := clusterStatus(t, db)
	for _, p := range before.Partitions {
		leader := slices.IndexFunc(before.Nodes, func(n wire.NodeStatus) bool { return n.ID == p.Leader })
		request := wire.AdminRequest{Op: wire.AdminTransfer, Node: before.Nodes[choose(leader)].ID, Partition: &p.Number}
		suite.EventuallySucceeds(t, func() error {
			if clusterStatus(t, db).Partitions[p.Number].Leader == request.Node {
				return nil
			}
			_, err := db.Admin(t.Context(), request.Append(nil))
			return fmt.Errorf("partition %d still has its old leader (transfer error: %v)", p.Number, err)
		})
	}
}

func clusterStatus(t *testing.T, db *client.Client) (st wire.ClusterStatus) {
	t.Helper()
	reply, err := db.Admin(t.Context(), []byte(`{"op":"status"}`))
	if err := errors.Join(err, json.Unmarshal(reply, &st)); err != nil {
		t.Fatal(err)
	}
	return st
}

// callsAt returns the number of GET and SET calls that a node has served and rejected. In these
// tests, a rejection is a MOVED redirect.
func callsAt(n *vegadb.Node) (served, rejected uint64) {
	for _, c := range n.Facts().Commands {
		if c.Name == "get" || c.Name == "set" {
			served += c.Latency.Count() - c.Errors
			rejected += c.Errors
		}
	}
	return served, rejected
}

// testFindsTheLeaders checks that a cluster client routes its commands correctly, both before and
// after every partition changes leaders.
func testFindsTheLeaders(t *testing.T, cluster *vegadb.DevCluster, set func(key, value string) error, get func(key string) (string, error)) {
	// round writes and reads 60 keys, and returns the total number of redirects so far.
	round := func(name string) (redirected uint64) {
		for i := range 60 {
			key := fmt.Sprint("key-", i)
			value := fmt.Sprint(name, "-", i)
			if err := set(key, value); err != nil {
				t.Fatalf("%s: SET failed: %v", name, err)
			}
			if got, err := get(key); err != nil || got != value {
				t.Fatalf("%s: GET %s = %q, %v; want %q", name, key, got, err, value)
			}
		}
		for _, n := range cluster.Nodes() {
			_, rejected := callsAt(n)
			redirected += rejected
		}
		return redirected
	}
	if n := round("at first"); n > 0 {
		t.Errorf("%d commands were redirected although the topology has not changed, want 0", n)
	}
	moveLeaders(t, cluster, func(leader int) int { return (leader + 1) % 3 })
	// The client's slot map is now stale, so it must follow redirects.
	if round("when leaders have moved") == 0 {
		t.Error("no command was redirected after the leaders moved, want at least one")
	}
	round("some time later") // clients refresh the topology on their own schedule
}

func TestClusterClients_FindTheLeaders(t *testing.T) {
	t.Parallel()
	for _, protocol := range []int{2, 3} {
		bubble.Run(t, fmt.Sprint("RESP", protocol), func(t *testing.T) {
			cluster := startThreeNodes(t, 6)
			c := openRedisCluster(t, &redis.ClusterOptions{Addrs: cluster.RedisClusterAddrs()[1:2], Protocol: protocol})
			testFindsTheLeaders(t, cluster,
				func(key, value string) error { return c.Set(t.Context(), key, value, 0).Err() },
				func(key string) (string, error) { return c.Get(t.Context(), key).Result() })
		})
	}
}

// go-redis must be able to parse the replies to CLUSTER subcommands, and the results must match the
// topology.
func TestClusterClients_ReadClusterReplies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster := startThreeNodes(t, 3)
		keepLeadersSpread(t, cluster)
		nodes := cluster.Nodes()
		var ids []string
		for _, n := range nodes {
			// Redis Cluster IDs have 40 digits, so the server pads its node IDs with zeros.
			ids = append(ids, n.Facts().Node.NodeID+"00000000")
		}
		c := openRedis(t, &redis.Options{Addr: nodes[0].RedisClusterAddr()})
		shards, err := c.ClusterShards(ctx).Result()
		isFirst := func(s redis.ClusterShard) bool {
			return len(s.Slots) == 1 && len(s.Nodes) == 1 && s.Nodes[0].Role == "master" && s.Nodes[0].ID == ids[0]
		}
		if err != nil || len(shards) != 3 || !slices.ContainsFunc(shards, isFirst) {
			t.Errorf("CLUSTER SHARDS = %+v, %v; want 3 shards, one with the first node as its master", shards, err)
		}
		if links, err := c.ClusterLinks(ctx).Result(); err != nil || len(links) != 2 || !slices.Contains(ids[1:], links[0].Node) {
			t.Errorf("CLUSTER LINKS = %+v, %v; want links to the two other nodes", links, err)
		}
		if id, err := c.ClusterMyShardID(ctx).Result(); err != nil || id != ids[0] {
			t.Errorf("CLUSTER MYSHARDID = %q, %v; want %q", id, err, ids[0])
		}
		// Redis maps "foo" to slot 12182.
		if n, err := c.ClusterKeySlot(ctx, "foo").Result(); err != nil || n != 12182 {
			t.Errorf("CLUSTER KEYSLOT foo = %d, %v; want 12182", n, err)
		}
	})
}

// A cluster client implements SCAN by visiting each node that it believes to be a master.
func TestClusterClients_ScanEveryKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster := startThreeNodes(t, 8)
		keepLeadersSpread(t, cluster)
		address := cluster.RedisClusterAddrs()[0]
		const keys = 200
		for name, options := range map[string]redis.ClusterOptions{"": {}, "ReadOnly": {ReadOnly: true}, "RouteRandomly": {RouteRandomly: true}} {
			options.Addrs = []string{address}
			c := openRedisCluster(t, &options)
			for i := range keys {
				if err := c.Set(ctx, fmt.Sprint("key-", i), i, 0).Err(); err != nil {
					t.Fatal(err)
				}
			}
			for range 20 { // each scan starts at a random node
				found := map[string]bool{}
				it := c.Scan(ctx, 0, "*", 50).Iterator()
				for key := range it.Vals(ctx) {
					found[key] = true
				}
				if it.Err() != nil || len(found) != keys {
					t.Fatalf("go-redis %s found %d of %d keys (error: %v)", name, len(found), keys, it.Err())
				}
			}
		}
	})
}

// Clients that read from replicas send READONLY. A node that does not lead any partition is
// presented as a replica.
func TestClusterClients_MayReadFromReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		cluster := startThreeNodes(t, 1)
		c := openRedisCluster(t, &redis.ClusterOptions{Addrs: cluster.RedisClusterAddrs()[:1], ReadOnly: true, RouteRandomly: true})
		if err := c.Set(ctx, "k", "v", time.Minute).Err(); err != nil {
			t.Fatal(err)
		}
		for _, n := range cluster.Nodes() {
			suite.Eventually(t, "the replica has the key", func() bool { return n.Facts().Node.Keys == 1 })
		}
		for range 50 {
			if v, err := c.Get(ctx, "k").Result(); err != nil || v != "v" {
				t.Fatalf("GET k = %q, %v; want v", v, err)
			}
		}
		serving := 0
		for _, n := range cluster.Nodes() {
			if served, _ := callsAt(n); served > 0 {
				serving++
			}
		}
		if serving < 2 {
			t.Errorf("%d nodes served reads, want at least 2", serving)
		}
	})
}

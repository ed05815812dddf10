//go:build integration || long

package embedded

import (
	"fmt"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// startThreeNodes starts a three-node cluster with the given number of partitions.
func startThreeNodes(t *testing.T, partitions int, options ...func(*vegadb.Config)) *vegadb.DevCluster {
	t.Helper()
	options = append(options, func(c *vegadb.Config) { c.Partitions = partitions })
	return vegadbtest.StartCluster(t, 3, options...)
}

// Every node's client port must serve all keys, whichever node leads their partition, and must
// continue to do so after a node stops. The client port is the address that ordinary Redis clients
// use. A node forwards each request that arrives there to the leader of the key's partition (a
// shard with its own Raft group).
//
// bubble.Test runs the cluster on a simulated clock and network. c.Want(reply, command) sends the
// command and checks its reply.
func TestClientPort_EveryNodeServesTheWholeCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 6)
		var clients []*resptest.Client
		for _, node := range cluster.Nodes() {
			clients = append(clients, resptest.Dial(t, node.Addr()))
		}
		const keys = 60
		for i := range keys {
			clients[i%3].Want("+OK", fmt.Sprintf("SET key%d %d", i, i))
		}
		for _, c := range clients {
			for i := range keys {
				c.Want(fmt.Sprint(i), fmt.Sprintf("GET key%d", i))
			}
			c.Want(keys, "DBSIZE")
			// A trailing "..." in an expected value matches any suffix.
			c.Want(slices.Repeat([]any{"key..."}, keys), "KEYS *")
			c.Want([]any{"1", "2", "3", nil}, "MGET key1 key2 key3 none")
		}

		// A request that arrives while its partition is leaderless waits for the next leader.
		if err := cluster.Stop(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		for i := range keys {
			clients[0].Want(fmt.Sprint(i), fmt.Sprintf("GET key%d", i))
		}
		clients[1].Want("+OK", "FLUSHALL")
		clients[0].Want(0, "DBSIZE")
		checkScanByType(t, cluster.Nodes()[0])
	})
}

// checkScanByType checks SCAN with the TYPE option on a node of an empty cluster.
func checkScanByType(t *testing.T, node *vegadb.Node) {
	t.Helper()
	plain := openRedis(t, &redis.Options{Addr: node.Addr()})
	plain.Set(t.Context(), "k", "v", 0)
	plain.HSet(t.Context(), "h", "f", "v")
	for kind, want := range map[string]string{"string": "k", "hash": "h", "list": ""} {
		found := ""
		for key := range plain.ScanType(t.Context(), 0, "", 1000, kind).Iterator().Vals(t.Context()) {
			found += key
		}
		if found != want {
			t.Errorf("SCAN with TYPE %s found %q, want %q", kind, found, want)
		}
	}
}

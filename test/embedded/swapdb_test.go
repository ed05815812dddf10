//go:build integration || long

package embedded

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests SWAPDB across restarts and in a cluster, where each numbered database is spread
// over all partitions (shards with their own Raft groups).
//
// bubble.Test runs a test on a simulated clock and network. startThreeNodes(t, n) starts a cluster
// with n partitions, and c.Want(reply, command) sends a command and checks its reply.

// The node is started three times. The first round swaps the databases, the second recovers them
// from the log, and the third from a snapshot.
func TestSwapDB_SurvivesRestarts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()

		for round := range 3 {
			node := vegadbtest.Start(t, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, dir })
			c := resptest.Dial(t, node.Addr())
			if round == 0 {
				c.Want("+OK", "MSET k zero more x")
				c.Want("+OK", "SELECT 1")
				c.Want("+OK", "SET k one")
				c.Want("+OK", "SWAPDB 0 1")
				c.Want("+OK", "SELECT 0")
			}
			c.Want("one", "GET k")
			c.Want("+OK", "SELECT 1")
			c.Want("zero", "GET k")
			c.Want(2, "DBSIZE")
			// This round replayed the log. Save, so that the next round loads a snapshot.
			if round == 1 {
				c.Want("+OK", "SAVE")
			}
			if err := node.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// The swap must be visible through the other nodes, and must abort a transaction that watches a
// swapped key. The Redis Cluster port rejects SWAPDB.
func TestSwapDB_WorksInAClusterWithOnePartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := cluster.Nodes()
		one := resptest.Dial(t, nodes[0].Addr())
		other := resptest.Dial(t, nodes[1].Addr())
		db := inprocess.Open(t, client.Options{Addresses: []string{nodes[2].Addr()}})
		one.Want("+OK", "SET k zero")
		one.Want("+OK", "SELECT 1")
		one.Want("+OK", "SET k one")
		other.Want("+OK", "WATCH k")
		one.Want("+OK", "SWAPDB 0 1")
		other.Want("one", "GET k")
		one.Want("zero", "GET k")
		other.Want("+OK", "MULTI")
		other.Want("+QUEUED", "PING")
		other.Want(resptest.NilArray, "EXEC")
		resptest.Dial(t, nodes[0].RedisClusterAddr()).Want("-ERR SWAPDB is not allowed in cluster mode", "SWAPDB 0 1")
		if value, err := db.Get(ctx, "k"); err != nil || string(value) != "one" {
			t.Errorf("Get with the Go client = %q, %v; want one", value, err)
		}
	})
}

func TestSwapDB_ExchangesTheDatabasesOfAllPartitionsOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := resptest.Dial(t, startThreeNodes(t, 6).Nodes()[0].Addr())
		c.Want("+OK", "MSET a 1 b 2 c 3")
		c.Want("+OK", "SWAPDB 0 1")
		c.Want(0, "EXISTS a b c")
		c.Want("+OK", "SELECT 1")
		c.Want(3, "EXISTS a b c")
	})
}

//go:build integration || long

package embedded

// This file contains the examples from docs/testing.md, so that they are compiled and run. They use
// go-redis, as an application would. A test in test/guides fails if an example on that page does
// not appear here verbatim.

import (
	"testing"

	"github.com/prakashpandey/vegadb/vegadbtest"
	"github.com/redis/go-redis/v9"
)

func TestCounter_StartsAtOne(t *testing.T) {
	node := vegadbtest.Start(t)
	rdb := redis.NewClient(&redis.Options{Addr: node.Addr()})
	defer rdb.Close()

	visits, err := rdb.Incr(t.Context(), "visits").Result()
	if err != nil || visits != 1 {
		t.Fatalf("got %d visits and error %v, want 1 visit", visits, err)
	}
}

// The client connects to node 1 of a three-node cluster, and the test stops node 0. The remaining
// two nodes are a majority, so they must still serve the earlier write.
func TestOrder_SurvivesTheLossOfANode(t *testing.T) {
	ctx := t.Context()
	cluster := vegadbtest.StartCluster(t, 3)
	rdb := redis.NewClient(&redis.Options{Addr: cluster.Addrs()[1]})
	defer rdb.Close()

	if err := rdb.Set(ctx, "order:1", "paid", 0).Err(); err != nil {
		t.Fatal(err)
	}
	if err := cluster.Stop(ctx, 0); err != nil {
		t.Fatal(err)
	}
	status, err := rdb.Get(ctx, "order:1").Result()
	if err != nil || status != "paid" {
		t.Fatalf("got status %q and error %v, want paid", status, err)
	}
}

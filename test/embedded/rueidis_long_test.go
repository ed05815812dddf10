//go:build long

// These tests have the long build tag because rueidis's generated commands are slow to compile. In
// the quick run, go-redis and plain connections cover the same server features.

package embedded

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// rueidis is a third-party Redis client that pipelines automatically and caches values. It must
// work against a single node with each durability setting (forEachPolicy), and through a router,
// the proxy that makes a cluster look like one server.
func TestRueidis_WorksUnmodified(t *testing.T) {
	forEachPolicy(t, func(t *testing.T, node *vegadb.Node) { exerciseRueidis(t, node.Addr(), true) })
	// Repeat through a router, first in front of a standalone node and then in front of a cluster.
	for _, nodes := range [][]string{{vegadbtest.Start(t).Addr()}, startThreeNodes(t, 6).Addrs()} {
		router := inprocess.StartRouter(t, nodes).Addr()
		exerciseRueidis(t, router, false)
		testCache(t, router)
		testCache(t, nodes[0])
	}
}

// exerciseRueidis runs concurrent reads and writes, and then a pipeline, through the rueidis
// client. If singleNode is true, it also checks a cross-slot MSET.
func exerciseRueidis(t *testing.T, addr string, singleNode bool) {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() {
			key := fmt.Sprintf("key-%d", i)
			for j := range 20 {
				value := fmt.Sprint(j)
				if err := c.Do(ctx, c.B().Set().Key(key).Value(value).Build()).Error(); err != nil {
					t.Error(err)
					return
				}
				if got, err := c.Do(ctx, c.B().Get().Key(key).Build()).ToString(); err != nil || got != value {
					t.Errorf("GET %s = %q, %v; want %q", key, got, err, value)
					return
				}
			}
		})
	}
	wg.Wait()
	if singleNode {
		if err := c.Do(ctx, c.B().Mset().KeyValue().KeyValue("one-slot", "1").KeyValue("another", "2").Build()).Error(); err != nil {
			t.Error(err) // rueidis allows a cross-slot MSET only if it sees a standalone server
		}
	}
	for _, r := range c.DoMulti(ctx, c.B().Get().Key("key-1").Build(), c.B().Exists().Key("key-1").Build(), c.B().Dbsize().Build()) {
		if err := r.Error(); err != nil {
			t.Error(err)
		}
	}
}

// testCache checks that rueidis's client-side cache follows changes on the server.
func testCache(t *testing.T, addr string) {
	cached, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
	if err != nil {
		t.Fatal(err)
	}
	defer cached.Close()
	writer, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	for i := range 50 {
		// Overwrite the key and poll the cache. Entries live for a minute, so only an invalidation
		// can make the new value appear within ten seconds.
		want := fmt.Sprint("value ", i)
		if err := writer.Do(t.Context(), writer.B().Set().Key("cached").Value(want).Build()).Error(); err != nil {
			t.Fatal(err)
		}
		got := ""
		for deadline := time.Now().Add(10 * time.Second); got != want; {
			if time.Now().After(deadline) {
				t.Fatalf("after 10s, the cache still returns %q, want %q", got, want)
			}
			if got, err = cached.DoCache(t.Context(), cached.B().Get().Key("cached").Cache(), time.Minute).ToString(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// rueidis acts as a Redis Cluster client and is given the address of only one of three nodes, which
// share eight partitions. testFindsTheLeaders uses the two callbacks to write and read keys, and
// checks the routing before and after every partition changes leaders. Scanning each node must then
// find all of those keys.
func TestRueidis_FindsTheLeadersAndScansEveryKey(t *testing.T) {
	ctx := t.Context()
	cluster := startThreeNodes(t, 8)
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: cluster.RedisClusterAddrs()[2:], DisableCache: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	testFindsTheLeaders(t, cluster,
		func(key, value string) error { return c.Do(ctx, c.B().Set().Key(key).Value(value).Build()).Error() },
		func(key string) (string, error) { return c.Do(ctx, c.B().Get().Key(key).Build()).ToString() })
	// This is the number of keys that testFindsTheLeaders writes.
	const keys = 60
	found := map[string]bool{}
	for _, node := range c.Nodes() {
		for next := uint64(0); ; {
			page, err := node.Do(ctx, node.B().Scan().Cursor(next).Count(50).Build()).AsScanEntry()
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range page.Elements {
				found[key] = true
			}
			if next = page.Cursor; next == 0 {
				break
			}
		}
	}
	if len(found) != keys {
		t.Errorf("rueidis found %d of %d keys", len(found), keys)
	}
}

//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests how libraries of Redis functions (FUNCTION LOAD and FCALL) are shared across a
// cluster and kept across restarts.

// answerLibrary returns the source of a library with a single function, "answer", which returns n.
func answerLibrary(n int) string {
	return fmt.Sprintf("#!lua name=test\nredis.register_function{function_name='answer', flags={'no-writes'}, callback=function() return %d end}", n)
}

// As soon as FUNCTION LOAD returns on one port, every other port must run the new code. The test
// also checks that reloading identical code does not change the cluster's metadata, and that a node
// that was down during a load catches up.
func TestFunctions_ReachAllNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cluster := vegadbtest.StartCluster(t, 3)
		clients := func() (all []*redis.Client) {
			for _, node := range cluster.Nodes() {
				for _, addr := range []string{node.RedisClusterAddr(), node.Addr()} {
					c := openRedis(t, &redis.Options{Addr: addr})
					all = append(all, c)
				}
			}
			return all
		}
		ports := clients()
		n := 0
		for range 3 {
			for _, load := range ports {
				n++
				if name, err := load.FunctionLoadReplace(ctx, answerLibrary(n)).Result(); name != "test" || err != nil {
					t.Fatalf("FUNCTION LOAD REPLACE = %q, %v; want test", name, err)
				}
				for i, call := range ports {
					if got, err := call.FCallRO(ctx, "answer", nil).Int(); got != n || err != nil {
						t.Fatalf("FCALL_RO on port %d = %d, want %d (error: %v)", i, got, n, err)
					}
				}
			}
		}
		epoch := func() int {
			epoch, err := strconv.Atoi(ports[0].InfoMap(ctx, "cluster").Item("Cluster", "cluster_epoch"))
			if err != nil {
				t.Fatal(err)
			}
			return epoch
		}
		// Reload identical code. Every change to the cluster's metadata advances its epoch.
		const reloads = 30
		before := epoch()
		for i := range reloads {
			if err := ports[i%len(ports)].FunctionLoadReplace(ctx, answerLibrary(n)).Err(); err != nil {
				t.Fatal(err)
			}
		}
		if changes := epoch() - before; changes >= reloads { // leader transfers also advance the epoch
			t.Errorf("reloading an unchanged library %d times advanced the cluster epoch by %d, want no "+
				"change per load", reloads, changes)
		}
		if err := ports[1].FunctionLoad(ctx, "#!lua name=writes\nredis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)").Err(); err != nil {
			t.Fatal(err)
		}
		for i := range 20 { // covers all partitions
			// The odd indexes are the client ports of the three nodes. Each increments the same
			// key.
			for n, port := range []int{1, 3, 5} {
				if got, err := ports[port].FCall(ctx, "count", []string{fmt.Sprint("k", i)}).Int(); got != n+1 || err != nil {
					t.Fatalf("FCALL count = %d, %v; want %d", got, err, n+1)
				}
			}
		}
		// Replace the library while a node is down.
		if err := cluster.Stop(ctx, 2); err != nil {
			t.Fatal(err)
		}
		n++
		if err := ports[0].FunctionLoadReplace(ctx, answerLibrary(n)).Err(); err != nil {
			t.Fatal(err)
		}
		if _, err := cluster.Restart(2); err != nil {
			t.Fatal(err)
		}
		if err := cluster.WaitSettled(ctx); err != nil {
			t.Fatal(err)
		}
		for i, call := range clients() {
			if got, err := call.FCallRO(ctx, "answer", nil).Int(); got != n || err != nil {
				t.Fatalf("after a restart, FCALL_RO on port %d = %d, want %d (error: %v)", i, got, n, err)
			}
		}
	})
}

// Redis Cluster clients send a FUNCTION command to every node. VegaDB's libraries are cluster-wide,
// so the Redis Cluster port must accept a change that has already been made. The client port
// rejects the duplicate, as a single Redis server would.
func TestFunctions_ClusterClientMaySendAChangeToEveryNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := startUnreplicated(t).Nodes()
		plain := openRedis(t, &redis.Options{Addr: nodes[0].Addr()})
		first := openRedis(t, &redis.Options{Addr: nodes[0].RedisClusterAddr()})
		second := openRedis(t, &redis.Options{Addr: nodes[1].RedisClusterAddr()})
		change := func(args ...any) {
			t.Helper()
			for _, c := range []*redis.Client{first, second} {
				if err := c.Do(t.Context(), args...).Err(); err != nil {
					t.Fatalf("FUNCTION %q failed: %v", args[1], err)
				}
			}
			if plain.Do(t.Context(), args...).Err() == nil {
				t.Errorf("sending FUNCTION %q again to the client port succeeded, want an error", args[1])
			}
		}
		change("FUNCTION", "LOAD", answerLibrary(1))
		if second.FunctionLoad(t.Context(), answerLibrary(2)).Err() == nil {
			t.Error("FUNCTION LOAD with different code replaced the library, want an error")
		}
		dump := plain.FunctionDump(t.Context()).Val()
		change("FUNCTION", "DELETE", "test")
		change("FUNCTION", "RESTORE", dump)
	})
}

// Each iteration starts the node, calls the function that the previous iteration loaded, and
// replaces it. Every other iteration takes a snapshot, so that recovery from both the log and a
// snapshot is covered.
func TestFunctions_SurviveARestart(t *testing.T) {
	t.Parallel()
	for name, peerAddr := range map[string]string{"usual": config.PeerAuto, "no peers": config.PeerNone} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			cfg := vegadb.DefaultConfig()
			cfg.Addr = "127.0.0.1:0"
			cfg.AdminAddr = ""
			cfg.DataDir = t.TempDir()
			cfg.PeerAddr = peerAddr
			for start := range 4 {
				node, err := vegadb.Start(cfg)
				if err != nil {
					t.Fatal(err)
				}
				c := openRedis(t, &redis.Options{Addr: node.Addr()})
				if start > 0 {
					if got, err := c.FCall(ctx, "answer", nil).Int(); got != start || err != nil {
						t.Errorf("after restart %d, FCALL = %d, %v; want %d", start, got, err, start)
					}
				}
				if err := c.FunctionLoadReplace(ctx, answerLibrary(start+1)).Err(); err != nil {
					t.Error(err)
				}
				if start%2 == 1 {
					if err := node.Snapshot(ctx); err != nil {
						t.Error(err)
					}
				}
				c.Close()
				if err := node.Close(ctx); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

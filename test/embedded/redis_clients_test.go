//go:build integration || long

package embedded

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// forEachPolicy runs test against an in-memory node, and against a durable node with each fsync
// policy.
func forEachPolicy(t *testing.T, test func(t *testing.T, node *vegadb.Node)) {
	for _, policy := range []string{"in-memory", "always", "everysec", "never"} {
		t.Run(policy, func(t *testing.T) {
			test(t, vegadbtest.Start(t, func(c *vegadb.Config) {
				if policy != "in-memory" {
					c.InMemory = false
					c.DataDir = t.TempDir()
					c.Fsync = policy
				}
			}))
		})
	}
}

func TestGoRedis_WorksThroughARouter(t *testing.T) {
	t.Parallel()
	for _, nodes := range [][]string{{vegadbtest.Start(t).Addr()}, startThreeNodes(t, 6).Addrs()} {
		router := inprocess.StartRouter(t, nodes)
		for _, protocol := range []int{2, 3} {
			exerciseGoRedis(t, openRedis(t, &redis.Options{Addr: router.Addr(), Protocol: protocol}))
		}
	}
}

func TestGoRedis_WorksUnmodified(t *testing.T) {
	t.Parallel()
	forEachPolicy(t, func(t *testing.T, node *vegadb.Node) {
		for _, protocol := range []int{2, 3} {
			c := openRedis(t, &redis.Options{Addr: node.Addr(), Protocol: protocol, ClientName: "test"})
			exerciseGoRedis(t, c)
			if err := c.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}

// A node that can accept peers supports cluster clients from the start.
func TestGoRedis_ClusterClientWorksUnmodified(t *testing.T) {
	t.Parallel()
	node := vegadbtest.Start(t, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = t.TempDir()
		c.PeerAddr = "127.0.0.1:0"
		c.AllowNoAuth = true
	})
	c := openRedisCluster(t, &redis.ClusterOptions{Addrs: []string{node.RedisClusterAddr()}})
	exerciseGoRedis(t, c)
}

// exerciseGoRedis flushes the server and checks common commands, a pipeline and a scan through c.
func exerciseGoRedis(t *testing.T, c redis.UniversalClient) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(c.FlushAll(ctx).Err())
	must(c.Ping(ctx).Err())
	must(c.Set(ctx, "k", "v", time.Hour).Err())
	if v, err := c.Get(ctx, "k").Result(); err != nil || v != "v" {
		t.Fatalf("GET = %q, %v; want v", v, err)
	}
	if _, err := c.Get(ctx, "absent").Result(); !errors.Is(err, redis.Nil) {
		t.Fatalf("GET of a missing key returned %v, want redis.Nil", err)
	}
	if ttl, err := c.TTL(ctx, "k").Result(); err != nil || ttl <= 0 || ttl > time.Hour {
		t.Fatalf("TTL = %v, %v; want a positive duration of at most an hour", ttl, err)
	}
	if created, err := c.SetNX(ctx, "k", "other", 0).Result(); err != nil || created {
		t.Fatalf("SETNX on an existing key = %v, %v; want false", created, err)
	}
	// The hash tag {t} puts the keys in one slot, as a cluster client requires.
	must(c.MSet(ctx, "{t}a", 1, "{t}b", 2).Err())
	if v, err := c.MGet(ctx, "{t}a", "{t}b", "{t}c").Result(); err != nil || fmt.Sprint(v) != "[1 2 <nil>]" {
		t.Fatalf("MGET = %v, %v; want [1 2 <nil>]", v, err)
	}
	if n, err := c.IncrBy(ctx, "n", 41).Result(); err != nil || n != 41 {
		t.Fatalf("INCRBY = %d, %v; want 41", n, err)
	}
	if _, err := c.Incr(ctx, "k").Result(); err == nil || err.Error() != "ERR value is not an integer or out of range" {
		t.Fatalf("INCR on a non-numeric value returned %v, want Redis's error text", err)
	}
	results, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
		for range 100 {
			p.Incr(ctx, "n")
		}
		p.Get(ctx, "n")
		return nil
	})
	must(err)
	if got := results[100].(*redis.StringCmd).Val(); got != "141" {
		t.Fatalf("GET after INCRBY 41 and 100 pipelined INCRs = %q, want 141", got)
	}
	keys := map[string]bool{}
	for key := range c.Scan(ctx, 0, "*", 3).Iterator().Vals(ctx) {
		keys[key] = true
	}
	if len(keys) != 4 {
		t.Fatalf("SCAN found %v, want the 4 keys k, n, {t}a and {t}b", keys)
	}
	if n, err := c.Del(ctx, "{t}a", "{t}b", "{t}c").Result(); err != nil || n != 2 {
		t.Fatalf("DEL = %d, %v; want 2", n, err)
	}
}

// Each round starts a node on the same directory, checks the keys of the earlier rounds, and writes
// 500 more.
func TestDurableNode_KeepsAllDataAcrossRestarts(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"always", "everysec", "never"} {
		bubble.Run(t, policy, func(t *testing.T) {
			dir := t.TempDir()
			durable := func(c *vegadb.Config) { c.InMemory, c.DataDir, c.Fsync = false, dir, policy }
			for round := range 3 {
				node := vegadbtest.Start(t, durable)
				c := openRedis(t, &redis.Options{Addr: node.Addr()})
				for i := range round * 500 {
					want := fmt.Sprint(i)
					if got, err := c.Get(t.Context(), "key-"+want).Result(); err != nil || got != want {
						t.Fatalf("round %d: GET key-%s = %q, %v; want the key's number", round, want, got, err)
					}
				}
				_, err := c.Pipelined(t.Context(), func(p redis.Pipeliner) error {
					for i := round * 500; i < (round+1)*500; i++ {
						p.Set(t.Context(), fmt.Sprintf("key-%d", i), i, 0)
					}
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
				// Take a snapshot, so that the next startup loads snapshots as well as the log.
				if round == 1 {
					if err := node.Snapshot(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				c.Close()
				vegadbtest.Stop(t, node)
			}
		})
	}
}

// A web page can make a browser send an HTTP request whose body contains Redis commands. The server
// must close the connection without executing them.
func TestHTTP_OnTheClientPortClosesTheConnection(t *testing.T) {
	t.Parallel()
	node := vegadbtest.Start(t)
	conn, err := bubble.Dial(t, node.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET evil 1\r\n")
	conn.SetReadDeadline(time.Now().Add(time.Minute))
	if n, err := conn.Read(make([]byte, 100)); n > 0 || err == nil || os.IsTimeout(err) {
		t.Fatalf("read %d bytes, %v; want a closed connection", n, err)
	}
}

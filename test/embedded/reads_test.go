//go:build integration || long

package embedded

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests what reads cost in a cluster: log entries, round trips to other nodes, and buffer
// memory. Each partition (a shard of the keys) is a Raft group with its own log.
//
// bubble.Test runs a test on a simulated clock and network. Want(reply, command...) sends a command
// and checks its reply, and node.Facts returns a node's statistics.

// A read-only user reads through transactions and scripts, which in general may write. These
// requests must not be appended to the Raft log. The test tolerates a few entries, because a leader
// change also adds some.
func TestReads_NeverEnterTheLogOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		hash, err := auth.HashIterations("secret", 10_000)
		if err != nil {
			t.Fatal(err)
		}
		const user = "user %s on %s #%s\n"
		users := filepath.Join(t.TempDir(), "users.acl")
		document := fmt.Sprintf("user default off\n"+user+user, "root", authtest.Admin, hash, "reader", authtest.Reader(""), hash)
		if err := os.WriteFile(users, []byte(document), 0o600); err != nil {
			t.Fatal(err)
		}
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions, c.UsersFile = 1, users })
		ctx := t.Context()
		proxy := cluster.Nodes()[1].Addr()
		root := openRedis(t, &redis.Options{Addr: proxy, Username: "root", Password: "secret"})
		defer root.Close()
		// lastLogIndex writes a key and returns its version, which is the index of the last log
		// entry.
		lastLogIndex := func() int {
			if err := root.HSet(ctx, "item", "name", "tea").Err(); err != nil {
				t.Fatal(err)
			}
			versions, err := root.Do(ctx, "VEGA", "VERSION", "item").Int64Slice()
			if err != nil {
				t.Fatal(err)
			}
			return int(versions[0])
		}
		const rounds = 30
		for port, c := range map[string]redis.UniversalClient{
			// "data" is the port for Redis Cluster clients, and "proxy" is the client port, which
			// forwards requests to the leader.
			"data":  openRedisCluster(t, &redis.ClusterOptions{Addrs: cluster.RedisClusterAddrs(), Username: "reader", Password: "secret"}),
			"proxy": openRedis(t, &redis.Options{Addr: proxy, Username: "reader", Password: "secret"}),
		} {
			defer c.Close()
			inTransaction := func(p redis.Pipeliner) error {
				p.HGet(ctx, "item", "name")
				p.Exists(ctx, "item")
				return nil
			}
			for method, read := range map[string]func() error{
				"MULTI": func() error {
					_, err := c.TxPipelined(ctx, inTransaction)
					return err
				},
				"WATCH": func() error {
					return c.Watch(ctx, func(tx *redis.Tx) error {
						_, err := tx.TxPipelined(ctx, inTransaction)
						return err
					}, "item")
				},
				"EVAL": func() error { return c.Eval(ctx, "return redis.call('HLEN', KEYS[1])", []string{"item"}).Err() },
				"KEYS": func() error { return c.EvalRO(ctx, "return redis.call('KEYS', '*')", []string{"item"}).Err() },
			} {
				before := lastLogIndex()
				succeeded := 0
				for range 100 * rounds { // a leader change may cause some reads to be rejected
					if err = read(); err == nil {
						succeeded++
					}
					if succeeded == rounds {
						break
					}
				}
				if added := lastLogIndex() - before; succeeded < rounds || added > rounds/2 {
					t.Errorf("%s port, %s: %d reads added %d log entries (last error: %v), want 30 reads "+
						"and few entries", port, method, succeeded, added, err)
				}
			}
		}
	})
}

// A linearizable read needs a read round, in which the leader confirms with a majority that it is
// still the leader. The reads of one pipeline must share one round per partition, but the
// statistics must count each read.
func TestReads_InAPipelineShareAReadRoundAndAreEachCounted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const partitions, keys = 6, 200
		// withoutProbes turns off the nodes' background checks that a leader is reachable, so that
		// only the test's requests are measured.
		cluster := startThreeNodes(t, partitions, withoutProbes(t),
			func(c *vegadb.Config) { c.ReadConsistency = "linearizable" })
		count := func() (reads, rounds uint64) {
			time.Sleep(2 * time.Second) // let the statistics catch up
			for _, node := range cluster.Nodes() {
				facts := node.Facts().Cluster
				reads += facts.Reads.ByLevel["linearizable"]
				rounds += facts.Raft.ReadRounds
			}
			return reads, rounds
		}
		var sets, gets []string
		for i := range keys {
			sets = append(sets, fmt.Sprint("SET key", i, " v"))
			gets = append(gets, fmt.Sprint("GET key", i))
		}
		c := resptest.Dial(t, cluster.Nodes()[0].Addr())
		c.SendRaw(resptest.Commands(sets...))
		c.WantNext(slices.Repeat([]any{"+OK"}, keys)...)
		// Measure how much one pipeline of GETs adds to the two counters.
		reads, rounds := count()
		c.SendRaw(resptest.Commands(gets...))
		c.WantNext(slices.Repeat([]any{"v"}, keys)...)
		if nowReads, nowRounds := count(); nowReads-reads != keys || nowRounds-rounds > partitions {
			t.Errorf("%d reads were counted as %d and took %d read rounds, want an exact count and at most "+
				"one round per partition", keys, nowReads-reads, nowRounds-rounds)
		}
	})
}

// The replies to the GETs add up to about 38 MiB, which exceeds both output-limit and buffer-limit.
// The client must still receive all of them.
func TestReads_InAPipelineDoNotBufferAllTheirLargeReplies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const gets, size = 600, 64 << 10
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) {
			c.Partitions = 1
			c.MaxValueBytes = size
			c.BufferLimit = 24 << 20
			c.OutputLimit = 16 << 20
		})
		value := strings.Repeat("v", size)
		for _, node := range cluster.Nodes() {
			c := resptest.Dial(t, node.Addr())
			c.Want("+OK", "SET large", value)
			// After many small replies, the proxy does not expect large ones and keeps many
			// requests in flight.
			c.Pipelined(func(p *resptest.Pipeline) {
				for range gets {
					p.Want("+OK", "SET small", 1)
				}
			})
			c.Pipelined(func(p *resptest.Pipeline) {
				p.Want(1, "LPUSH list", 1)
				p.Want(1, "DEL", "list")
				for range gets {
					p.Want(value, "GET", "large")
				}
			})
		}
	})
}

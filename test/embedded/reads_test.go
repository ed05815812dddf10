package embedded

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/verify/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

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
		ctx, proxy := t.Context(), cluster.Nodes()[1].Addr()
		root := openRedis(t, &redis.Options{Addr: proxy, Username: "root", Password: "secret"})
		defer root.Close()
		// endOfLog writes a key, and returns its version: the index of that entry.
		endOfLog := func() int {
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
			"data":  openRedisCluster(t, &redis.ClusterOptions{Addrs: cluster.RedisClusterAddrs(), Username: "reader", Password: "secret"}),
			"proxy": openRedis(t, &redis.Options{Addr: proxy, Username: "reader", Password: "secret"}),
		} {
			defer c.Close()
			inTransaction := func(p redis.Pipeliner) error {
				p.HGet(ctx, "item", "name")
				p.Exists(ctx, "item")
				return nil
			}
			for way, read := range map[string]func() error{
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
				before, done := endOfLog(), 0
				for range 100 * rounds { // a change of the leader may refuse some
					if err = read(); err == nil {
						done++
					}
					if done == rounds {
						break
					}
				}
				if added := endOfLog() - before; done < rounds || added > rounds/2 {
					t.Errorf("%s port, %s: %d reads have added %d entries; last error: %v", port, way, done, added, err)
				}
			}
		}
	})
}

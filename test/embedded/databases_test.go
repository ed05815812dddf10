//go:build integration || long

package embedded

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests the databases setting and the "high" databases, from 16 upward, that it adds.

const outOfRange = "-ERR DB index is out of range"

// databaseSteps are the steps of the randomized test below. A semicolon separates commands. $a and
// $b stand for random databases, and $k and $l for random keys.
var databaseSteps = []string{
	"SELECT $a", "SELECT $a", "SET $k $l", "MSET $k 1 $l 2", "APPEND $k x", "RPUSH $k x", "SET $k x EX 1000",
	"TYPE $k", "MGET $k $l", "BLPOP $k $l 0.001", "DEL $k", "RENAME $k $l", "MOVE $k $a", "COPY $k $l DB $a",
	"SWAPDB $a $b", "FLUSHDB", "DBSIZE", "KEYS *", "SCAN 0 COUNT 1000 MATCH $k", "SELECT 4096", "MOVE $k 4096",
	"COPY $k $l DB 4096", "SWAPDB $a 4096",
	"MULTI;SET $k t;SELECT $a;FLUSHDB;SET $l t;DBSIZE;EXEC",
	"MULTI;SELECT 4096;DBSIZE;MOVE $k $a;COPY $k $l DB 4096;EXEC",
	`EVAL "return redis.call('DBSIZE')" 0`,
	`EVAL "redis.call('SELECT',ARGV[1]) redis.call('FLUSHDB') return redis.call('SET',KEYS[1],1)" 1 $k $a`,
	`EVAL "return {redis.call('MOVE',KEYS[1],ARGV[1]),redis.pcall('SELECT',4096)}" 1 $k $a`,
	"FT.CREATE i PREFIX 1 doc SCHEMA t TAG", "HSET doc$k t x", "FT.SEARCH i * LIMIT 0 0", "FT._LIST",
}

// Two clients send the same random commands, one to three low databases and one to three high ones,
// and must receive the same replies.
func TestHighDatabases_BehaveLikeLowOnes(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			cluster := vegadbtest.StartCluster(t, nodes, inprocess.StandaloneIfAlone(nodes), func(c *vegadb.Config) {
				c.Partitions = 4
			})
			node := cluster.Nodes()[nodes-1].Addr()
			router := inprocess.StartRouter(t, []string{node}).Addr()
			resptest.Dial(t, node).Want("+OK", "CONFIG SET databases 4096")
			for seed, addr := range []string{router, node} {
				compareDatabases(t, addr, rand.New(rand.NewPCG(uint64(nodes), uint64(seed))))
			}
		})
	}
}

func compareDatabases(t *testing.T, addr string, random *rand.Rand) {
	// If a high number were truncated to a byte, 257 would become 1.
	numbers := [2][]string{{"1", "2", "15"}, {"16", "257", "4095"}}
	clients := [2]*resptest.Client{resptest.Dial(t, addr, "SELECT 1"), resptest.Dial(t, addr, "SELECT 16")}
	for range 400 {
		step := databaseSteps[random.IntN(len(databaseSteps))]
		a, b, k, l := random.IntN(3), random.IntN(3), random.IntN(5), random.IntN(5)
		var replies [2][]string
		for i, c := range clients {
			replacer := strings.NewReplacer("$a", numbers[i][a], "$b", numbers[i][b], "$k", fmt.Sprint("k", k), "$l", fmt.Sprint("k", l))
			for command := range strings.SplitSeq(replacer.Replace(step), ";") {
				words := resptest.Strings(c.Do(command))
				if step == "KEYS *" {
					slices.Sort(words)
				} else if strings.HasPrefix(step, "SCAN") {
					words = words[1:] // the cursor
				}
				replies[i] = append(replies[i], words...)
			}
		}
		if !slices.Equal(replies[0], replies[1]) {
			t.Fatalf("%s returned %q in the high databases, want %q", step, replies[1], replies[0])
		}
	}
	info := clients[0].Do("INFO keyspace")
	counts := func(db string) string {
		_, rest, _ := strings.Cut(info, "db"+db+":")
		line, _, _ := strings.Cut(rest, "\r\n")
		return line
	}
	for i, low := range numbers[0] {
		if high := numbers[1][i]; counts(high) != counts(low) {
			t.Errorf("INFO keyspace differs for databases %s and %s: %q", low, high, info)
		}
	}
}

// The node is restarted with the default setting: first from its log, then from a snapshot, and
// finally after the high database has been emptied.
func TestDatabases_LoweringTheSettingHidesNoKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		for _, round := range []func(c *resptest.Client){
			func(c *resptest.Client) {
				c.Want(outOfRange, "SELECT 16")
				// An envelope names its databases without a SELECT command.
				const missing = "-ERR database 16 is out of range..."
				c.Want(missing, fmt.Sprintf("VEGA EXEC 0 3 SET %q v", database.AppendKey(nil, 16, []byte("k"))))
				c.Want("+OK", "CONFIG SET databases 4096")
				c.Want("-ERR CONFIG SET failed...", "CONFIG SET databases 4095")
				c.Want("+OK", "SET k v")
				c.Want("+OK", "SWAPDB 0 1000")
			},
			func(c *resptest.Client) {
				c.WantWords("databases 1001", "CONFIG GET databases")
				c.Want("-ERR CONFIG SET failed...", "CONFIG SET databases 16")
				c.Want("+OK", "SAVE")
			},
			func(c *resptest.Client) {
				c.Want(outOfRange, "SELECT 1001")
				c.Want("+OK", "SELECT 1000")
				c.Want("v", "GETDEL k")
			},
			func(c *resptest.Client) { c.Want(outOfRange, "SELECT 16") },
		} {
			node := vegadbtest.Start(t, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, dir })
			round(resptest.Dial(t, node.Addr()))
			if err := node.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestDatabases_AClusterUsesTheHighestSetting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Databases = 100 })
		resptest.Dial(t, cluster.Nodes()[2].Addr()).Want("+OK", "SELECT 99")
		// On the Redis Cluster port, CONFIG SET changes the setting of one node only.
		resptest.Dial(t, cluster.RedisClusterAddrs()[1]).Want("+OK", "CONFIG SET databases 300")
		for _, node := range cluster.Nodes() {
			c := resptest.Dial(t, node.Addr())
			soon(t, "databases 300", func() string { return c.Words("CONFIG GET databases") })
			c.Want("+OK", "SELECT 299")
			c.Want(outOfRange, "SELECT 300")
			c.Want("-ERR CONFIG SET failed...", "CONFIG SET databases 200")
		}

		ctx := t.Context()
		addresses := []string{cluster.Nodes()[0].Addr()}
		db := inprocess.Open(t, client.Options{Addresses: addresses, Database: 257})
		missing := inprocess.Open(t, client.Options{Addresses: addresses, Database: 300})
		_, err := db.Put(ctx, "k", []byte("v"))
		counts, countErr := db.CountByDatabase(ctx)
		if err != nil || countErr != nil || len(counts) != 258 || counts[257].Entries != 1 {
			t.Fatalf("CountByDatabase = %v, %v after Put returned %v; want one key in database 257", counts, countErr, err)
		}
		_, err = missing.Put(ctx, "k", []byte("v"))
		_, scriptErr := missing.Do(ctx, "EVAL", "return redis.call('SET','k','v')", "0")
		for _, err := range []error{err, scriptErr, missing.Flush(ctx)} {
			if !errors.Is(err, client.ErrInvalidArgument) {
				t.Errorf("a write to database 300 returned %v, want ErrInvalidArgument", err)
			}
		}
	})
}

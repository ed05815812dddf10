//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that a search returns a complete and current result, however the documents are
// distributed over partitions and nodes, or else fails. A partition is a shard of the keys with its
// own Raft group, and a split divides one in two.
//
// The tests in a bubble run on a simulated clock and network. startThreeNodes(t, n) starts a
// cluster with n partitions, and Facts returns a node's statistics.

// searcher sends commands over RESP2 and formats their replies as text.
type searcher struct {
	t *testing.T
	*redis.Client
}

// newSearcher connects to addr and selects the database with the number db.
func newSearcher(t *testing.T, addr string, db int) searcher {
	return searcher{t, openRedis(t, &redis.Options{Addr: addr, DB: db, Protocol: 2, ReadTimeout: time.Minute})}
}

// do formats a command, splits it into arguments at whitespace, and sends it. It returns the reply
// or the error as text.
func (s searcher) do(format string, values ...any) string {
	var args []any
	for word := range strings.FieldsSeq(fmt.Sprintf(format, values...)) {
		args = append(args, word)
	}
	reply, err := s.Do(context.Background(), args...).Result()
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(reply)
}

// expect sends a command like do, and fails the test unless the reply is want. A search with LIMIT
// 0 0 returns only the number of matches, such as "[12]".
func (s searcher) expect(want, format string, values ...any) {
	s.t.Helper()
	if got := s.do(format, values...); got != want {
		s.t.Fatalf("%s: got %s, want %s", fmt.Sprintf(format, values...), got, want)
	}
}

func (s searcher) expectContains(part, line string) {
	s.t.Helper()
	if got := s.do("%s", line); !strings.Contains(got, part) {
		s.t.Fatalf("%s: got %.200s, want it to contain %s", line, got, part)
	}
}

const (
	createNumbers = "FT.CREATE numbers PREFIX 1 doc: SCHEMA n NUMERIC t TEXT"
	// longTimeoutArg is appended to a search so that it does not fail when an election or a
	// conflict happens to take a long time.
	longTimeoutArg = " TIMEOUT 60000"
	countNumbers   = "FT.SEARCH numbers * LIMIT 0 0" + longTimeoutArg
)

func TestSearch_SeesEachWriteEvenAfterASplitAFailoverAndARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2)
		admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
		newSearcher(t, cluster.Addrs()[0], 3).expect("OK", createNumbers)
		const keys = 12
		written := 0
		// writeAndSearch rewrites each document with a higher n than any before it. Every node must
		// immediately find exactly that document. A reply such as "[1 doc:0 [n 1]]" holds the
		// number of matches, followed by each key and its fields.
		writeAndSearch := func() {
			t.Helper()
			var nodes []searcher
			for _, addr := range cluster.Addrs() {
				nodes = append(nodes, newSearcher(t, addr, 3))
			}
			for i := range keys {
				written++
				nodes[0].do("DEL doc:%d", i)
				nodes[0].expect("1", "HSET doc:%d n %d", i, written)
				for _, node := range nodes {
					node.expect(fmt.Sprintf("[1 doc:%d [n %d]]", i, written),
						"FT.SEARCH numbers @n:[%d,+inf]"+longTimeoutArg, written)
					node.expect(fmt.Sprintf("[%d]", min(written, keys)), countNumbers)
				}
			}
		}
		writeAndSearch()

		// Search during a split, and again after it has finished.
		suite.EventuallySucceeds(t, func() error {
			_, err := admin.Admin(t.Context(), []byte(`{"op":"split","partition":1}`))
			return err
		})
		writeAndSearch()
		awaitPartitions(t, admin, 3)
		writeAndSearch()

		// Search while a node is down, and again after it has restarted.
		if err := cluster.Stop(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		writeAndSearch()
		restarted, err := cluster.Restart(0)
		if err != nil {
			t.Fatal(err)
		}
		if err := restarted.WaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
		newSearcher(t, restarted.Addr(), 3).expect(fmt.Sprintf("[%d]", keys), countNumbers)
		writeAndSearch()
	})
}

func TestSearch_FailsIfAPartitionIsMissing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2, withoutProbes(t))
		c := newSearcher(t, cluster.Addrs()[2], 0)
		c.expect("OK", createNumbers)
		c.expect("1", "HSET doc:1 n 1")
		c.expect("[1]", countNumbers)
		for i := range 2 {
			if err := cluster.Stop(t.Context(), i); err != nil {
				t.Fatal(err)
			}
		}
		// Addrs lists only the running nodes, so this is the one node that is left.
		survivor := resptest.Dial(t, cluster.Addrs()[0])
		for _, timeout := range []time.Duration{100 * time.Millisecond, 8 * time.Second} {
			start := time.Now() // the clock is simulated
			reply := survivor.Do(fmt.Sprint("FT.SEARCH numbers * TIMEOUT ", timeout.Milliseconds()))
			took := time.Since(start)
			if reply[0] != '-' || took < timeout || took > timeout+time.Second {
				t.Errorf("without a majority, the search returned %s after %v, want an error after %v",
					reply, took, timeout)
			}
		}
	})
}

// The query is CPU-bound, so this test needs the real clock.
func TestSearch_NamesTheRequestTimeoutOfARouter(t *testing.T) {
	t.Parallel()
	node := vegadbtest.Start(t).Addr()
	dialRESP3(t, node, "CONFIG SET work-limit 2000000000", createNumbers).Want(1, "HSET doc:1 t a,a,a,a")
	router := inprocess.StartRouter(t, []string{node}, func(r *config.Router) {
		r.RequestTimeout = 300 * time.Millisecond
	})
	// Grouping by a four-element list 30 times over has 4^30 combinations.
	endless := "FT.AGGREGATE numbers * APPLY split(@t) AS l GROUPBY 30" + strings.Repeat(" @l", 30) + longTimeoutArg
	if reply := resptest.Dial(t, router.Addr()).Do(endless); !strings.Contains(reply, "request-timeout") {
		t.Errorf("a query that outlasts request-timeout returned %s, want an error that names the setting", reply)
	}
}

// Scripts transfer units between documents in different partitions, so every consistent search must
// find the same total.
func TestSearch_SeesWholeTransactionsAcrossPartitions(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3, 5} {
		bubble.Run(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			cluster := vegadbtest.StartCluster(t, nodes, inprocess.StandaloneIfAlone(nodes),
				func(c *vegadb.Config) { c.Partitions = 6 })
			const accounts = 12
			first := newSearcher(t, cluster.Addrs()[0], 0)
			first.expect("OK", createNumbers)
			for i := range accounts {
				first.expect("1", "HSET doc:%d n 100", i)
			}
			var writers sync.WaitGroup
			var done atomic.Bool
			var transfers atomic.Int64
			defer writers.Wait()
			defer done.Store(true)
			for writer := range 3 {
				writers.Go(func() {
					const transfer = "redis.call('HINCRBY', KEYS[1], 'n', -1) return redis.call('HINCRBY', KEYS[2], 'n', 1)"
					for i := writer; !done.Load(); i += 5 {
						keys := []string{fmt.Sprint("doc:", i%accounts), fmt.Sprint("doc:", (i*7+1)%accounts)}
						if first.Eval(context.Background(), transfer, keys).Err() == nil {
							transfers.Add(1)
						}
						if i%4 == 0 {
							time.Sleep(time.Millisecond) // lets the simulated clock advance
						}
					}
				})
			}
			var searchers []searcher
			for _, addr := range cluster.Addrs() {
				searchers = append(searchers, newSearcher(t, addr, 0))
			}
			for i := 0; i < 30 || transfers.Load() < 100; i++ {
				// The 12 accounts started with 100 units each.
				searchers[i%nodes].expect("[1 [sum 1200]]",
					"FT.AGGREGATE numbers * GROUPBY 0 REDUCE SUM 1 @n AS sum"+longTimeoutArg)
			}
		})
	}
}

func TestSearch_MatchesASingleNodeWithMoreNodesThanReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 5, func(c *vegadb.Config) { c.Partitions = 6 })
		standalone := newSearcher(t, vegadbtest.Start(t).Addr(), 0)
		var ports []searcher
		for _, addr := range append(cluster.Addrs(), inprocess.StartRouter(t, cluster.Addrs()).Addr()) {
			ports = append(ports, newSearcher(t, addr, 0))
		}
		const documents = 40
		for _, c := range []searcher{standalone, ports[0]} {
			c.expect("OK", createNumbers)
			for i := range documents {
				c.expect("2", "HSET doc:%d n %d t %s",
					i, i%7, strings.Repeat("red,", i%5)+strings.Repeat("blue,", i%3+1))
			}
		}
		for _, command := range []string{
			"FT.SEARCH numbers red|blue WITHSCORES NOCONTENT",
			"FT.SEARCH numbers * SORTBY n DESC LIMIT 5 10",
			"FT.AGGREGATE numbers * GROUPBY 1 @n REDUCE COUNT 0 AS count SORTBY 2 @n ASC",
			"FT.SEARCH numbers @missing:[1,2] DIALECT 2",
			"FT.SEARCH unknown *",
		} {
			for _, port := range ports {
				port.expect(standalone.do("%s", command), "%s", command)
			}
		}
		for i, port := range ports {
			if info := port.do("FT.INFO numbers"); !strings.Contains(info, fmt.Sprint("num_docs ", documents, " ")) {
				t.Errorf("FT.INFO at port %d is %s, want %d documents", i, info, documents)
			}
		}
		hasSubset := func(n *vegadb.Node) bool { return n.Facts().Indexes[0].Documents < documents }
		if !slices.ContainsFunc(cluster.Nodes(), hasSubset) {
			t.Error("every node holds all documents, so the test did not exercise a distributed search")
		}

		ports[1].expect("OK", "FT.DROPINDEX numbers DD")
		ports[2].expect("0", "DBSIZE")
		suite.Eventually(t, "all nodes have freed the index", func() bool {
			return !slices.ContainsFunc(cluster.Nodes(), func(n *vegadb.Node) bool { return n.IndexBytes() != 0 })
		})
	})
}

// A follower whose clock is an hour ahead must still find documents that have not expired on the
// leader. Once the deadline has passed, it must hide the expired key, the expired field, and the
// hash whose last field has expired.
func TestSearch_HidesDataThatHasExpiredByTheLeadersClock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, setClock := startWithClocks(t)
		i := findFollower(t, cluster)
		c := newSearcher(t, cluster.Addrs()[i], 0)
		c.expect("OK", createNumbers)
		for _, key := range []string{"key", "field", "last", "stays"} {
			c.expect("1", "HSET doc:%s n 1", key)
		}
		c.expect("1", "HSET doc:field other 1")
		// Use an absolute deadline, because simulated time also passes between commands.
		deadline := time.Now().Add(time.Minute).UnixMilli()
		c.expect("1", "PEXPIREAT doc:key %d", deadline)
		c.expect("[1]", "HPEXPIREAT doc:field %d FIELDS 1 n", deadline)
		c.expect("[1]", "HPEXPIREAT doc:last %d FIELDS 1 n", deadline)

		setClock(i, time.Hour)
		c.expect("[4]", countNumbers)
		setClock(i, 0)
		// After this sleep, the keys have expired but have not been deleted yet.
		time.Sleep(time.Until(time.UnixMilli(deadline)))
		c.expect("[1 doc:stays]", "FT.SEARCH numbers @n:[1,1] NOCONTENT")
		c.expect("[2 doc:stays [n 1] doc:field [other 1]]", "FT.SEARCH numbers * SORTBY n")
	})
}

func TestSearch_FollowsFlushesSwapsAndChangesOfType(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		bubble.Run(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			addr := inprocess.OneServer(t, nodes)
			first := newSearcher(t, addr, 0)
			last := newSearcher(t, addr, 15)
			first.expect("OK", "FT.CREATE all SCHEMA n NUMERIC")
			last.expect("OK", "FT.CREATE all ON JSON SCHEMA $.n AS n NUMERIC $.tags[*] AS tags TAG")
			for _, c := range []searcher{first, last} {
				c.expect("1", "HSET hash n 1")
				c.expect("OK", `JSON.SET json $ {"n":2,"tags":["a","b\u0063"]}`)
			}
			const hash, json = "[1 hash [n 1]]", `[1 json [$ {"n":2,"tags":["a","bc"]}]]`
			first.expect(hash, "FT.SEARCH all *")
			last.expect(json, "FT.SEARCH all @tags:{bc}")

			// Each index must move with its database.
			first.expect("OK", "SWAPDB 0 15")
			first.expect(json, "FT.SEARCH all *")
			last.expect(hash, "FT.SEARCH all *")
			// The key "json" now holds a hash and is indexed, until SET turns it into a string.
			last.expect("OK", "RENAME hash json")
			last.expect("[1 json [n 1]]", "FT.SEARCH all *")
			last.expect("OK", "SET json text")
			last.expect("[0]", "FT.SEARCH all *")

			last.expect("1", "HSET hash n 1")
			// FLUSHDB removes the index of this database, but must leave the other database alone.
			last.expect("OK", "FLUSHDB")
			last.expect(last.do("FT.INFO all"), "FT.SEARCH all *") // both fail
			last.expect("OK", "FT.CREATE all SCHEMA n NUMERIC")
			last.expect("[0]", "FT.SEARCH all *")
			first.expect(json, "FT.SEARCH all *")
		})
	}
}

func TestSearch_CountsAgainstTheLimits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := vegadbtest.Start(t)
		c := newSearcher(t, server.Addr(), 0)
		const documents = 5000
		fill := "for i = 1, ARGV[1] do redis.call('HSET', 'doc:' .. i, 'n', i, 't', 'word' .. i) end return 1"
		if err := c.Eval(t.Context(), fill, nil, documents).Err(); err != nil {
			t.Fatal(err)
		}
		data := server.Facts().Memory.UsedBytes
		c.expect("OK", createNumbers)
		c.expect(fmt.Sprintf("[%d]", documents), countNumbers)
		facts := server.Facts()
		if index := facts.Indexes[0]; index.Bytes < documents || facts.Memory.UsedBytes < data+index.Bytes {
			t.Errorf("memory usage grew from %d to %d bytes, want growth of at least the index size in %+v",
				data, facts.Memory.UsedBytes, index)
		}

		c.expect("OK", "CONFIG SET work-limit 1000")
		if reply := c.do("FT.AGGREGATE numbers * LOAD 1 @t GROUPBY 1 @t"); !strings.Contains(reply, "work-limit") {
			t.Errorf("an aggregation of all documents returned %.100s, want an error about work-limit", reply)
		}

		// A second index would push the node far above its memory limit.
		c.expect("OK", "CONFIG SET work-limit 1000000")
		c.expect("OK", "CONFIG SET maxmemory %d", facts.Memory.UsedBytes+64<<10)
		c.expect("OK", "FT.CREATE second SCHEMA t TEXT t AS tag TAG")
		if reply := c.do("FT.SEARCH second * LIMIT 0 0"); !strings.HasPrefix(reply, "OOM") {
			t.Errorf("a search of an index that does not fit returned %s, want OOM", reply)
		}
		c.expect("OK", "CONFIG SET maxmemory 0")
		c.expect(fmt.Sprintf("[%d]", documents), "FT.SEARCH second * LIMIT 0 0")
		c.expect("OK", "FT.DROPINDEX second")
		suite.Eventually(t, "the second index is freed", func() bool {
			return server.IndexBytes() == facts.Indexes[0].Bytes
		})

		// Evicting a quarter of the keys also frees a quarter of the index, so no more should be
		// evicted.
		c.expect("OK", "CONFIG SET maxmemory-policy allkeys-random")
		limit := facts.Memory.UsedBytes / 4 * 3
		c.expect("OK", "CONFIG SET maxmemory %d", limit)
		suite.Eventually(t, "eviction has finished", func() bool { return server.Facts().Memory.UsedBytes <= limit })
		keys := c.DBSize(t.Context()).Val()
		if keys < documents/2 {
			t.Errorf("eviction left %d of %d keys, want at least half", keys, documents)
		}
		c.expect(fmt.Sprintf("[%d]", keys), countNumbers)
	})
}

//go:build integration || long

package embedded

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests search indexes that do not fit within the memory limit. Such an index stops
// growing and is incomplete. A search that depends on it must fail with an OOM error rather than
// return a partial result.
//
// A searcher is a connection whose method expect(want, format, args...) sends a command and
// compares the reply, printed as text, with want. createNumbers creates the index "numbers" over
// the fields n (numeric) and t (text) of the hashes doc:*. countNumbers counts its documents, so
// "[30]" means 30 matches. The tests run on a simulated clock (bubble.Test), and Facts returns a
// node's statistics.

const searchMemoryLimit = 8 << 20

// withSmallNode runs test on a node that is limited to searchMemoryLimit, uses the given eviction
// policy, and has an empty index named "numbers".
func withSmallNode(t *testing.T, eviction string, test func(c searcher, server *vegadb.Node)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := vegadbtest.Start(t)
		c := newSearcher(t, server.Addr(), 0)
		c.expect("OK", "CONFIG SET maxmemory %d maxmemory-policy %s", searchMemoryLimit, eviction)
		c.expect("OK", createNumbers)
		c.expect("[0]", countNumbers)
		test(c, server)
	})
}

// writeBurst writes the given number of documents in a single script. For the name "a", their keys
// are doc:a1, doc:a2 and so on, and the words of doc:a1 are a1x1, a1x2 and so on. Every word is
// unique, so the index is many times larger than the documents.
func (s searcher) writeBurst(name string, documents, words int) {
	s.t.Helper()
	const script = `
		for i = 1, ARGV[2] do
			local words = {}
			for j = 1, ARGV[3] do words[j] = ARGV[1] .. i .. 'x' .. j end
			redis.call('HSET', 'doc:' .. ARGV[1] .. i, 't', table.concat(words, ' '))
		end
		return 1`
	if err := s.Eval(s.t.Context(), script, nil, name, documents, words).Err(); err != nil {
		s.t.Fatal(err)
	}
}

func TestSearch_FailsInsteadOfOutgrowingTheMemoryLimit(t *testing.T) {
	for name, burst := range map[string]struct{ documents, words int }{
		"many documents": {100, 1000},
		"one document":   {1, 70_000},
	} {
		t.Run(name, func(t *testing.T) {
			withSmallNode(t, "noeviction", func(c searcher, server *vegadb.Node) {
				expectOOM := func() {
					if reply := c.do(countNumbers); !strings.HasPrefix(reply, "OOM") {
						c.t.Errorf("searching an incomplete index returned %s, want OOM", reply)
					}
				}
				c.expect("1", "HSET doc:small n 1")
				c.writeBurst("a", burst.documents, burst.words)
				expectOOM()
				// The index may grow to 125% of the limit, plus an allowance for its last indexing
				// step.
				const oneStep = 64 << 10
				if bytes := server.IndexBytes(); bytes > searchMemoryLimit*5/4+oneStep {
					c.t.Errorf("the index uses %d bytes, want at most 125%% of %d", bytes, searchMemoryLimit)
				}

				// The index becomes complete again if the documents are deleted, or if the limit is
				// raised.
				for i := range burst.documents {
					c.expect("1", "DEL doc:a%d", i+1)
				}
				c.expect("[1]", countNumbers)
				c.writeBurst("b", burst.documents, burst.words)
				expectOOM()
				c.expect("OK", "CONFIG SET maxmemory 0")
				c.expect(fmt.Sprintf("[%d]", 1+burst.documents), countNumbers)
			})
		})
	}
}

func TestDropIndex_DeletesTheDocumentsOfAnIndexThatIsOutOfMemory(t *testing.T) {
	withSmallNode(t, "noeviction", func(c searcher, _ *vegadb.Node) {
		// Drop the index, so that the new one runs out of memory during its initial scan.
		c.expect("OK", "FT.DROPINDEX numbers")
		c.expect("OK", "SET doc:string 1")
		c.expect("1", "HSET other n 1")
		c.writeBurst("a", 2000, 50)
		c.expect("1", "HSET doc:unfit n text")
		c.expect("OK", createNumbers)
		if reply := c.do(countNumbers); !strings.HasPrefix(reply, "OOM") {
			c.t.Fatalf("the search returned %s, want OOM", reply)
		}
		c.expect("OK", "FT.DROPINDEX numbers DD")
		// The index does not cover doc:string and other, and doc:unfit does not fit the schema.
		c.expect("3", "EXISTS doc:string other doc:unfit")
		c.expect("3", "DBSIZE")
	})
}

// An index that is out of memory still holds the earlier versions of the documents that have
// changed. Their current values must decide whether they are deleted.
func TestDropIndex_KeepsADocumentThatBecameInvalidWhileMemoryWasShort(t *testing.T) {
	withSmallNode(t, "noeviction", func(c searcher, _ *vegadb.Node) {
		c.expect("1", "HSET doc:spoiled n 1")
		c.expect("1", "HSET doc:repaired n text")
		c.expect("OK", "CONFIG SET maxmemory 0")
		c.writeBurst("a", 200, 1000)
		c.expect("[201]", countNumbers)
		c.expect("OK", "CONFIG SET maxmemory %d", searchMemoryLimit)
		// A script that has started to write may continue above the limit.
		const script = `redis.call('DEL', 'doc:a1')
			redis.call('HSET', 'doc:spoiled', 'n', 'text')
			return redis.call('HSET', 'doc:repaired', 'n', 2)`
		if err := c.Eval(c.t.Context(), script, nil).Err(); err != nil {
			c.t.Fatal(err)
		}
		c.expect("OK", "FT.DROPINDEX numbers DD")
		c.expect("1", "EXISTS doc:spoiled")
		c.expect("1", "DBSIZE")
	})
}

func TestSearch_EvictionKeepsTheCacheFull(t *testing.T) {
	withSmallNode(t, "allkeys-lru", func(c searcher, server *vegadb.Node) {
		for _, name := range []string{"a", "b"} {
			c.writeBurst(name, 6000, 20)
			suite.Eventually(c.t, "the index is complete and eviction has finished", func() bool {
				count := c.do(countNumbers)
				return server.Facts().Memory.UsedBytes <= searchMemoryLimit && count == "["+c.do("DBSIZE")+"]"
			})
			if used := server.Facts().Memory.UsedBytes; used < searchMemoryLimit/2 {
				c.t.Errorf("eviction left %d bytes, want at least half of %d", used, searchMemoryLimit)
			}
		}
	})
}

// importUntilFull sends long pipelines of documents until the server returns OOM. The documents'
// index is many times larger than the documents themselves.
func (s searcher) importUntilFull() {
	s.t.Helper()
	for first := 0; ; first += 500 {
		pipeline := s.Pipeline()
		for i := first; i < first+500; i++ {
			var text strings.Builder
			for j := range 200 {
				fmt.Fprintf(&text, "word%dx%d ", i, j)
			}
			pipeline.HSet(s.t.Context(), fmt.Sprint("doc:", i), "t", text.String())
		}
		if _, err := pipeline.Exec(s.t.Context()); redis.IsOOMError(err) {
			return
		} else if err != nil {
			s.t.Fatal(err)
		}
	}
}

func TestSearch_WorksAfterAFastImportAndARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// Each leader always accepts one 64 KiB bundle of pipelined writes. The index entries for
		// the bundles of all three partitions must fit in a quarter of the limit.
		cluster := startThreeNodes(t, 3, func(c *vegadb.Config) { c.MemoryLimit = 3 * searchMemoryLimit })
		c := newSearcher(t, cluster.Addrs()[0], 0)
		c.expect("OK", createNumbers)
		c.importUntilFull()
		keys := c.DBSize(t.Context()).Val()
		c.expect(fmt.Sprintf("[%d]", keys), countNumbers)
		if err := cluster.Stop(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		if _, err := cluster.Restart(2); err != nil {
			t.Fatal(err)
		}
		for _, n := range cluster.Nodes() {
			suite.Eventually(t, "a node has indexed all documents", func() bool {
				indexes := n.Facts().Indexes
				return len(indexes) == 1 && indexes[0].Documents == keys
			})
		}
	})
}

// FT.ALTER builds a new index next to the old one. If the new index does not fit, it is freed, and
// the old one continues to serve the queries that do not need the new fields.
func TestSearch_FreesANewIndexThatDoesNotFitAndKeepsTheOldOne(t *testing.T) {
	withSmallNode(t, "noeviction", func(c searcher, server *vegadb.Node) {
		time.Sleep(time.Second) // let the node finish starting up
		c.expect("OK", "FT.DROPINDEX numbers")
		c.expect("OK", "FT.CREATE small SCHEMA n NUMERIC")
		time.Sleep(3 * time.Second)
		c.writeBurst("a", 100, 1000)
		c.expect("OK", "FT.ALTER small SCHEMA ADD t TEXT n AS m NUMERIC")
		for _, query := range []string{"@t:a1x1", "a1x1", "@m:[1,1]", "* SORTBY m"} {
			if reply := c.do("FT.SEARCH small %s", query); !strings.HasPrefix(reply, "OOM") {
				c.t.Errorf("the query %s needs a new field, but returned %.100s; want OOM", query, reply)
			}
		}
		time.Sleep(3 * time.Second)
		c.expect("1", "HSET doc:new n 1")
		c.expect("[1 doc:new]", "FT.SEARCH small @n:[1,1] NOCONTENT")
		if bytes := server.IndexBytes(); bytes > searchMemoryLimit/16 || !server.Facts().Indexes[0].Failed {
			c.t.Errorf("the indexes use %d bytes, want the new index freed and marked as failed: %+v",
				bytes, server.Facts().Indexes)
		}
		if info := c.do("FT.INFO small"); !strings.Contains(info, "OOM failure") {
			c.t.Errorf("FT.INFO returned %s, want an OOM failure", info)
		}
		c.expect("OK", "CONFIG SET maxmemory 0")
		// Without a limit, the new index is built, and its text field can be searched.
		c.expect("[1 doc:a1]", "FT.SEARCH small a1x1 NOCONTENT")
	})
}

// Only the third node has enough memory for the index, but a search must succeed at every server.
func TestSearch_AsksOtherNodesIfItsOwnIndexIsIncomplete(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 3, func(c *vegadb.Config) {
			c.Machine = &node.Machine{Network: bubble.Network(t), Adjust: func(o *node.Options) {
				if filepath.Base(o.Dir) != "node3" {
					o.MemoryLimit = searchMemoryLimit / 2
				}
			}}
		})
		time.Sleep(5 * time.Second) // let the nodes finish starting up
		c := newSearcher(t, cluster.Addrs()[0], 0)
		c.writeBurst("a", 30, 1000)
		c.expect("OK", createNumbers)
		for _, addr := range append(cluster.Addrs(), inprocess.StartRouter(t, cluster.Addrs()).Addr()) {
			newSearcher(t, addr, 0).expect("[30]", countNumbers)
		}
		if facts := cluster.Nodes()[0].Facts(); !facts.Indexes[0].Failed || !facts.State.Ready {
			t.Errorf("the first node has %+v and %+v, want a failed index on a ready node", facts.Indexes, facts.State)
		}
	})
}

func TestSearch_AnIndexThatDidNotFitIsStillNewAfterARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2, func(c *vegadb.Config) { c.MemoryLimit = searchMemoryLimit })
		time.Sleep(5 * time.Second) // let the nodes finish starting up
		c := newSearcher(t, cluster.Addrs()[0], 0)
		c.expect("OK", "FT.CREATE small SCHEMA n NUMERIC")
		c.writeBurst("a", 41, 1000) // indexing these needs about 110% of the limit
		time.Sleep(time.Second)
		c.expect("OK", "FT.ALTER small SCHEMA ADD t TEXT")
		c.expectContains("OOM", "FT.SEARCH small a1x1")
		for i := range 3 {
			if err := cluster.Stop(t.Context(), i); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 3 {
			if _, err := cluster.Restart(i); err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range cluster.Nodes() {
			suite.Eventually(t, "a node is ready", func() bool { return n.Facts().State.Ready })
		}
		c = newSearcher(t, cluster.Addrs()[0], 0)
		// The restart must change nothing: the new field is still unavailable, while writes and
		// queries on the old field work.
		c.expectContains("OOM", "FT.SEARCH small a1x1"+longTimeoutArg)
		c.expect("1", "HSET doc:new n 1")
		c.expect("[1 doc:new]", "FT.SEARCH small @n:[1,1] NOCONTENT")
	})
}

func TestSearch_ACacheEvictsOnlyForANewIndexThatWillFit(t *testing.T) {
	withSmallNode(t, "allkeys-lru", func(c searcher, server *vegadb.Node) {
		time.Sleep(time.Second) // let the node finish starting up
		c.expect("OK", "FT.DROPINDEX numbers")
		time.Sleep(3 * time.Second)
		// An index of these documents is far too large, so no key may be evicted for it.
		c.writeBurst("a", 2000, 250)
		c.expect("OK", createNumbers)
		c.expectContains("OOM", countNumbers)
		c.expect("2000", "DBSIZE")

		c.expect("OK", "FT.DROPINDEX numbers")
		// A small index must be built even when the cache is almost full.
		c.expect("OK", "CONFIG SET maxmemory %d", server.Facts().Memory.UsedBytes+16<<10)
		c.expect("OK", "FT.CREATE small SCHEMA n NUMERIC")
		c.expect("[0]", "FT.SEARCH small @n:[1,1]")
	})
}

const (
	createMixed = "FT.CREATE mixed SCHEMA title TEXT g TAG v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2"
	hybridMixed = "FT.HYBRID mixed SEARCH red VSIM @v $q PARAMS 2 q A"
)

func TestSearch_OldIndexServesTextQueriesUntilADocumentUsesTheNewField(t *testing.T) {
	withSmallNode(t, "noeviction", func(c searcher, _ *vegadb.Node) {
		time.Sleep(time.Second) // let the node finish starting up
		c.expect("OK", "FT.DROPINDEX numbers")
		c.expect("OK", createMixed)
		time.Sleep(3 * time.Second)
		c.expect("3", "HSET fox title red g animal v A")
		c.writeBurst("a", 2000, 50)
		// These tags do not fit in memory, so the rebuild never finishes.
		c.expect("OK", "FT.ALTER mixed SCHEMA ADD note TEXT t TAG SEPARATOR x")
		c.expectContains("OOM", "FT.TAGVALS mixed t")
		c.expect("[animal]", "FT.TAGVALS mixed g")
		c.expect("[1 fox]", "FT.SEARCH mixed red NOCONTENT")
		c.expectContains("fox", hybridMixed)

		// The old index would miss this match in the new field, so only queries that name an old
		// field may still succeed.
		c.expect("1", "HSET rose note red")
		c.expectContains("OOM", "FT.SEARCH mixed red")
		c.expectContains("OOM", hybridMixed)
		c.expect("[1 fox]", "FT.SEARCH mixed @title:red NOCONTENT")
		c.expect("OK", "FT.ALTER mixed SCHEMA ADD more TEXT") // now only a scan could find the note
		c.expectContains("OOM", "FT.SEARCH mixed red")
	})
}

func TestSearch_HybridAndTagValuesObeyTheLimits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newSearcher(t, vegadbtest.Start(t, func(c *vegadb.Config) {
			c.MaxValueBytes = 1 << 20
			c.OutputLimit = 4 << 20
			c.BufferLimit = 8 << 20
		}).Addr(), 0)
		c.expect("OK", createMixed)
		for i := range 1200 {
			// Each tag is padded to 10,000 digits, so the 1200 tags exceed buffer-limit.
			c.expect("3", "HSET doc:%d title red v A g %010000[1]d", i)
		}
		hybrid := strings.Replace(hybridMixed, "PARAMS", "COMBINE RRF 2 WINDOW 1200 LOAD 1 @g LIMIT 0 1200 PARAMS", 1)
		c.expectContains("buffer-limit", hybrid)
		c.expectContains("buffer-limit", "FT.TAGVALS mixed g")
		for i := range 1200 {
			// Shorten the tags, so that the queries reach work-limit instead.
			c.expect("0", "HSET doc:%d g %[1]d", i)
		}
		c.expect("OK", "CONFIG SET work-limit 1000")
		c.expectContains("work-limit", hybrid)
		c.expectContains("work-limit", "FT.TAGVALS mixed g")
	})
}

// The link carries only a part of the results within a search's timeout. The searches must therefore
// wait for memory before the other node sends their results.
func TestSearch_ACrowdWaitsForMemoryForTheResultsOfOtherNodes(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) {
			c.Partitions = 3
			c.Replicas = 1
			useSmallBuffers(&c.Settings)
		}
		m.form()
		const documentBytes = 200 << 10
		admin := resptest.Dial(t, addrOf(0))
		admin.Want("+OK", "FT.CREATE found SCHEMA title TEXT")
		for _, key := range []string{"a", "b", "c"} { // one in each partition
			admin.Want(2, "HSET", key, "title", "red", "body", strings.Repeat("x", documentBytes))
		}
		admin.Want(resptest.Any, "FT.SEARCH found red")
		m.network.SetDefault(simnet.Path{Latency: time.Millisecond, Bandwidth: 4 << 20})
		var searches sync.WaitGroup
		for range 50 {
			c := resptest.Dial(t, addrOf(0))
			c.Timeout = time.Minute
			searches.Go(func() {
				if reply := c.Do("FT.SEARCH found red"); len(reply) < 3*documentBytes {
					t.Errorf("FT.SEARCH replied with %.120q, want three documents", reply)
				}
			})
		}
		searches.Wait()
	})
}

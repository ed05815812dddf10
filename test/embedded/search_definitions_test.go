//go:build integration || long

package embedded

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests index definitions, which are the schemas that FT.CREATE stores. Each database
// keeps its definitions under the reserved key database.IndexKeyName, which must be hidden and
// protected from ordinary clients.
//
// createIndex is the command that creates the index "idx" over the numeric field n of the hashes
// doc:*. withPool starts three nodes and two routers (proxies in front of the nodes) on a simulated
// clock, and p.addrs lists them in that order. dialRESP3 connects and runs setup commands that must
// return OK. Replies are compared as space-separated words.

// atNodeAndRouter runs test against a standalone node and against a cluster's router. addr is the
// server under test, and node is always the address of a node.
func atNodeAndRouter(t *testing.T, test func(t *testing.T, addr, node string)) {
	t.Run("standalone", func(t *testing.T) {
		t.Parallel()
		bubble.Test(t, func(t *testing.T) {
			n := vegadbtest.Start(t, func(c *vegadb.Config) { c.ACLPasswordHash = config.HashSHA256 })
			test(t, n.Addr(), n.Addr())
		})
	})
	t.Run("router", func(t *testing.T) {
		withPool(t, func(p *pool) { test(p.t, p.addrs[poolNodes], p.addrs[0]) })
	})
}

// expectAll takes alternating commands and expected replies, and checks each pair. An expected
// reply that starts with "~" only has to be a substring of the actual reply.
func expectAll(c *resptest.Client, pairs ...string) {
	c.T.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		got := c.Words(pair[0])
		if part, isPart := strings.CutPrefix(pair[1], "~"); got != pair[1] && !(isPart && strings.Contains(got, part)) {
			c.T.Errorf("%s: got %q, want %q", pair[0], got, pair[1])
		}
	}
}

func TestSearch_ReturnsLargeJSONIntegers(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, _ string) {
		c := dialRESP3(t, addr)
		// The ID exceeds 2^53, so a conversion to float64 would change its digits.
		c.Want("+OK", "JSON.SET", "a", "$", `{"t":"fox","id":8301034833169298414}`)
		c.Want("+OK", "JSON.SET", "b", "$", `{"t":"dog","id":9}`)
		expectAll(c,
			"FT.CREATE i ON JSON INDEXALL ENABLE SCHEMA $t TEXT $.id AS id NUMERIC", "OK",
			"FT.SEARCH i fox RETURN 1 $t", "~fox",
			"FT.SEARCH i fox RETURN 1 $.id", "~8301034833169298414",
			"FT.SEARCH i fox SORTBY id RETURN 1 id", "~8301034833169298414",
			"FT.AGGREGATE i fox LOAD 1 @id", "~8301034833169298414",
			"FT.AGGREGATE i * LOAD 2 @id $t SORTBY 1 @id MAX 1", "~dog")
	})
}

func TestDefinitions_BelongToTheirDatabase(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, _ string) {
		expectAll(dialRESP3(t, addr),
			createIndex, "OK", createIndex, "Index already exists",
			"FT.CREATE brief TEMPORARY 1 SCHEMA t TEXT", "~not supported",
			"FT.CREATE bad ON JSON SCHEMA $.[ AS a TAG", "~Invalid JSONPath",
			"SELECT 15", "OK", "FT._LIST", "", "FT.CREATE last SCHEMA t TEXT", "OK",
			"SWAPDB 0 15", "OK", "FT._LIST", "idx", "FLUSHDB", "OK", "FT._LIST", "",
			"FT.DROPINDEX idx", "Unknown index name",
			"SELECT 0", "OK", "FT._LIST", "last", "FT.CURSOR READ last 1", "Cursor not found",
			"MULTI", "OK", "FLUSHALL", "QUEUED", "DBSIZE", "QUEUED", "EXEC", "OK 0", "FT._LIST", "",
			"MULTI", "OK", "FT.SEARCH idx *", "~transaction=False", "DISCARD", "OK",
			`EVAL "return redis.call('FT.SEARCH', 'idx', '*')" 0`, "~not allowed from script",
			"FT.SUGADD idx", "~FT.SUGADD is not supported by VegaDB",
			"MODULE LIST", "~name search",
		)
	})
}

// hasIndex is a script that returns the name of the index ARGV[1], or the error of FT.INFO.
const hasIndex = `"local info = redis.pcall('FT.INFO', ARGV[1]) return info.err or info[2]"`

func TestScript_CanDescribeIndexes(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, node string) {
		const list = "return redis.call('FT._LIST')"
		dialRESP3(t, node, "ACL SETUSER app on >a %R~doc:* db=0 +@search +eval +select")
		expectAll(dialRESP3(t, addr),
			"EVAL "+hasIndex+" 0 idx", "~no such index",
			createIndex, "OK", "FT.ALIASADD al idx", "OK", "FT.CREATE all SCHEMA n NUMERIC", "OK",
			"HSET doc:1 n 1", "1", "HSET doc:2 n 2", "1",
			"EVAL "+hasIndex+" 1 a al", "idx", "EVAL_RO "+hasIndex+" 2 a b idx", "idx",
			`EVAL "redis.call('INCR', 'a') return redis.call('FT.INFO', 'idx')[10]" 1 a`, "2", "GET a", "1",
			"MULTI", "OK", `EVAL "`+list+`" 0`, "QUEUED", "EXEC", "idx all",
			"SELECT 3", "OK", "FT.CREATE third SCHEMA n NUMERIC", "OK",
			`EVAL "`+list+`" 0`, "third", "EVAL "+hasIndex+" 0 third", "third",
			`EVAL "redis.call('SELECT', 0) return redis.call('FT.INFO', 'idx')[2]" 0`, "idx",
			`EVAL "redis.call('FLUSHDB') `+list+`" 0`, "",
		)
		expectAll(logInAsApp(t, addr),
			`EVAL "`+list+`" 0`, "idx", "EVAL "+hasIndex+" 0 idx", "idx",
			"EVAL "+hasIndex+" 0 all", "~ACL failure in script",
			`EVAL "redis.pcall('SELECT', 3) `+list+`" 0`, "idx",
		)
	})
}

// A script on the Redis Cluster port is confined to one partition, which may not store the definitions.
func TestScript_CanDescribeIndexesOnTheRedisClusterPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startUnreplicated(t)
		dialRESP3(t, cluster.Addrs()[0], createIndex)
		for _, key := range strings.Fields("a b c d e f") {
			expectAll(dialRESP3(t, cluster.RedisClusterAddrs()[leaderOf(t, cluster, key)]),
				"EVAL "+hasIndex+" 1 "+key+" idx", "idx", "EVAL_RO "+hasIndex+" 1 "+key+" none", "~no such index",
				`EVAL "redis.call('SET', KEYS[1], 1) return redis.call('FT._LIST')" 1 `+key, "idx")
		}
	})
}

// Some lock libraries select a database in every script. The key must be the same one as for a client
// of that database, whichever partition stores it.
func TestScript_SelectAppliesToDeclaredKeysInEveryPartition(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, _ string) {
		const lock = `EVAL "redis.call('SELECT', 0) return redis.call('SET', KEYS[1], 1, 'NX')" 1 `
		inThree := dialRESP3(t, addr, "SELECT 3")
		inZero := dialRESP3(t, addr)
		for _, key := range strings.Fields("a b c d e f") {
			expectAll(inThree, lock+key, "OK", "EXISTS "+key, "0")
			expectAll(inZero, lock+key, "nil", "GET "+key, "1")
		}
	})
}

// The reserved key must not appear in listings, counts, keyspace events or watches, and SORT must
// not be able to read it.
func TestDefinitions_AreHiddenFromClients(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, node string) {
		// KAmn enables keyspace events (K) for all commands (A), key misses (m) and new keys (n).
		c := dialRESP3(t, addr, "CONFIG SET notify-keyspace-events KAmn")
		events := dialRESP3(t, addr)
		events.Send("PSUBSCRIBE __keyspace@*")
		events.Receive()
		db := inprocess.Open(t, client.Options{Addresses: []string{addr}})
		watch, err := db.WatchPrefix(t.Context(), "", client.WithAllDatabases())
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // let the subscription reach all nodes

		// This key is in the same partition as the definitions. If they produced any events, those
		// would arrive before this key's.
		const last = database.IndexKeyName + "last"
		expectAll(c,
			createIndex, "OK", "FT.ALIASADD al idx", "OK",
			"KEYS *", "", "SCAN 0 COUNT 100000", "0", "DBSIZE", "0",
			`EVAL "return {redis.call('DBSIZE'), redis.call('KEYS', '*')}" 0`, "0",
			`EVAL "return not redis.call('RANDOMKEY')" 0`, "1",
		)
		got := c.Words("RANDOMKEY") + c.Words("INFO keyspace") + dialRESP3(t, node).Words("INFO keyspace")
		if strings.Contains(got, "db0") || strings.Contains(got, "indexes") {
			t.Errorf("RANDOMKEY or INFO keyspace shows the definitions: %q", got)
		}
		if n, err := db.Count(t.Context(), client.WithAllDatabases()); n != 0 || err != nil {
			t.Errorf("native COUNT = %d, %v; want 0", n, err)
		}
		for e, err := range db.Scan(t.Context(), client.WithAllDatabases(), client.WithAllTypes()) {
			t.Errorf("native SCAN returned %q, %v; want nothing", e.Key, err)
		}
		expectAll(c, "SADD "+last+" indexes", "1")
		events.WantMessages("pmessage __keyspace@* __keyspace@0__:" + last + " new")
		for first, err := range watch.Changes(t.Context()) {
			if first.Key != last {
				t.Errorf("the watch's first change is for key %q (error: %v), want %q", first.Key, err, last)
			}
			break
		}
		// SORT substitutes the set's member "indexes" for the *, which yields the reserved key.
		pattern := "{vegadb:*}:" + database.IndexKeyName[len("{vegadb:indexes}:"):]
		if got := c.Words("SORT " + last + " BY nosort GET " + pattern); strings.Contains(got, "SCHEMA") {
			t.Errorf("SORT shows the definitions: %q", got)
		}
	})
}

// logInAsApp returns a connection authenticated as the user "app". It retries, because a router
// learns of new users by polling.
func logInAsApp(t *testing.T, addr string) *resptest.Client {
	c := dialRESP3(t, addr)
	suite.Eventually(t, "the user app can log in", func() bool { return c.Words("AUTH app a") == "OK" })
	return c
}

func TestDefinitions_OnlyAnAdministratorCanNameTheirKey(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, node string) {
		admin := dialRESP3(t, node, "ACL SETUSER app on >a ~* &* +@all -@admin", createIndex, "SET k v")
		app := logInAsApp(t, addr)
		for _, number := range []string{"0", "3"} {
			app.WantWords("OK", "SELECT "+number)
			for _, line := range []string{
				"GET KEY", "SET KEY v", "DEL k KEY", "MSET a 1 KEY 2", "EXPIRE KEY 1", "DUMP KEY", "RENAME k KEY",
				"RENAME KEY other", "COPY k KEY DB 5", "MOVE KEY 5", "RESTORE KEY 0 x REPLACE", "SORT k STORE KEY",
				`EVAL "return 1" 1 KEY`, `EVAL "return redis.call('DEL', 'KEY')" 0`,
			} {
				expectAll(app, strings.ReplaceAll(line, "KEY", database.IndexKeyName),
					"~No permissions to access a key")
			}
		}
		native := inprocess.Open(t, client.Options{Addresses: []string{addr}, Username: "app", Password: "a"})
		if _, err := native.Put(t.Context(), database.IndexKeyName, nil); err == nil {
			t.Error("a native PUT to the definitions key succeeded, want an error")
		}
		expectAll(admin, "FT._LIST", "idx", "DEL "+database.IndexKeyName, "1", "FT._LIST", "")
	})
}

func TestDefinitions_RequirePermissionToReadTheWholePrefix(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, node string) {
		// The user may read doc:* and may read and write own:*, in database 0 only. The prefix "do"
		// of the index "wide" extends beyond that. DD deletes documents, so it also needs write
		// permission.
		dialRESP3(t, node, "ACL SETUSER app on >a %R~doc:* ~own:* db=0 +@search +select",
			createIndex, "FT.CREATE wide PREFIX 2 doc: do SCHEMA n NUMERIC")
		expectAll(logInAsApp(t, addr),
			"FT.CREATE all SCHEMA n NUMERIC", "~NOPERM", "FT.CREATE own PREFIX 1 own:a SCHEMA n NUMERIC", "OK",
			"FT._LIST", "idx own",
			"FT.ALTER wide SCHEMA ADD t TAG", "~NOPERM", "FT.ALIASADD al wide", "~NOPERM",
			"FT.DROPINDEX wide", "~NOPERM",
			"FT.SEARCH wide *", "~NOPERM", "FT.AGGREGATE wide *", "~NOPERM", "FT.INFO wide", "~NOPERM",
			"FT.SEARCH idx *", "~total_results 0", "FT.DROPINDEX idx DD", "~NOPERM", "FT.DROPINDEX own DD", "OK",
		)
	})
}

// A client that has seen the deletion begin stores strings and new documents under the names of
// documents. The test uses the real clock, so that those writes arrive between two transactions.
func TestDropIndex_DeletesNoLaterWrite(t *testing.T) {
	const documents = 20_000
	test := func(t *testing.T, addr string) {
		c := dialRESP3(t, addr, createIndex)
		var fill, rewrite [][]string
		exists := []any{"EXISTS"}
		for i := range documents {
			key := fmt.Sprint("doc:", i)
			fill = append(fill, []string{"HSET", key, "n", "1"})
			if i%200 == 0 {
				rewrite = append(rewrite, [][]string{{"SET", key, "new"}, {"HSET", key, "n", "2"}}[i/200%2])
				exists = append(exists, key)
			}
		}
		c.Pipeline(fill)
		admin := dialRESP3(t, addr)
		admin.Timeout = time.Minute
		admin.Send("FT.DROPINDEX idx DD")
		for deadline := time.Now().Add(time.Minute); c.Int("DBSIZE") == documents; {
			if time.Now().After(deadline) {
				t.Fatalf("FT.DROPINDEX deleted nothing and returned %q", admin.Receive())
			}
		}
		c.Pipeline(rewrite)
		admin.WantNext("+OK")
		c.Want(len(rewrite), exists...)
		c.Want(len(rewrite), "DBSIZE")
	}
	t.Run("standalone", func(t *testing.T) { test(t, vegadbtest.Start(t).Addr()) })
	t.Run("cluster", func(t *testing.T) { test(t, startUnreplicated(t).Addrs()[0]) })
}

func TestDropIndex_DeletesOnlyTheDocumentsWithDD(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, _ string) {
		const fill = `EVAL "for i = 1, 1100 do redis.call('HSET', 'doc:' .. i, 'n', i) end return 1" 0`
		expectAll(dialRESP3(t, addr),
			"HSET doc:1 n 1", "1", "SELECT 2", "OK",
			createIndex, "OK", fill, "1", "HSET doc:unfit n x", "1", "HSET other n 1", "1", "SET doc:string 1", "OK",
			"FT.DROPINDEX idx", "OK", "DBSIZE", "1103",
			// DD deletes the 1100 indexed documents. It spares doc:unfit, whose n is not a number,
			// doc:string, which is not a hash, and the key outside the prefix.
			createIndex, "OK", "FT.DROPINDEX idx DD", "OK", "DBSIZE", "3", "FT._LIST", "",
			"FT.DROPINDEX idx DD", "Unknown index name",
			"SELECT 0", "OK", createIndex, "OK", "DBSIZE", "1", "FT.DROP idx", "OK", "DBSIZE", "0",
		)
	})
}

func TestDefinitions_DoNotOverwriteAnOrdinaryKeyWithTheSameName(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, _ string) {
		c := dialRESP3(t, addr)
		// While ordinary data occupies either name, FT.CREATE must fail with advice to RENAME the
		// key.
		for _, key := range []string{database.IndexTag, database.IndexKeyName} {
			for _, write := range []string{"SET " + key + " value", "HSET " + key + " idx SCHEMA"} {
				c.Words(write)
				expectAll(c,
					"KEYS *", key, "DBSIZE", "1", "FT._LIST", "", createIndex, "~RENAME",
					"RENAME "+key+" other", "OK", createIndex, "OK", "KEYS *", "other", "FLUSHALL", "OK",
				)
			}
		}
	})
}

func TestDefinitions_DoNotRestrictAccessToAnOrdinaryKey(t *testing.T) {
	atNodeAndRouter(t, func(t *testing.T, addr, node string) {
		const key = database.IndexTag
		admin := dialRESP3(t, node, "ACL SETUSER app on >a ~* +@all -@admin", "SET "+key+" old")
		app := logInAsApp(t, addr)
		expectAll(app,
			"GET "+key, "old", "APPEND "+key+" er", "5", createIndex, "~RENAME",
			"RENAME "+key+" other", "OK", createIndex, "OK",
		)
		// Under the name database.IndexTag, even a copy of real definitions is an ordinary string,
		// and does not prevent creating an index.
		expectAll(admin, "COPY "+database.IndexKeyName+" copy", "1")
		expectAll(app,
			"FT.DROPINDEX idx", "OK", "RENAME copy "+key, "OK", "FT.INFO idx", "~no such index", "DBSIZE", "2",
			createIndex, "OK", "DEL "+key, "1", "FT.INFO idx", "~index_name idx",
		)
	})
}

func TestDefinitions_AreNeverEvicted(t *testing.T) {
	t.Parallel()
	n := vegadbtest.Start(t)
	c := dialRESP3(t, n.Addr(), createIndex, "CONFIG SET maxmemory-policy allkeys-lru", "CONFIG SET maxmemory 16mb")
	// Write 80 MB, five times the limit. The oldest keys are evicted, but the even older
	// definitions must remain.
	for i := range 400 {
		c.Words(fmt.Sprintf("SETRANGE k%d 200000 x", i))
	}
	expectAll(c, "EXISTS k0 k1 k2", "0", "FT._LIST", "idx")
}

func TestDefinitions_KeepConcurrentChangesAtDifferentServers(t *testing.T) {
	withPool(t, func(p *pool) {
		first := dialRESP3(p.t, p.addrs[0], createIndex)
		var all sync.WaitGroup
		replies := make([]string, len(p.addrs))
		want := []string{"idx", "same"}
		for i, c := range p.dialAll() {
			want = append(want, fmt.Sprint("kept", i))
			all.Go(func() {
				// All clients race to create "same". Each then makes its own changes, with "#"
				// replaced by its number, and none of them may be lost.
				replies[i] = c.Words("FT.CREATE same SCHEMA n NUMERIC")
				for _, line := range []string{
					"FT.CREATE dropped# SCHEMA t TEXT", "FT.ALTER idx SCHEMA ADD f# TAG",
					"FT.CREATE kept# SCHEMA t TEXT",
					"FT.ALIASADD a# idx", "FT.ALIASUPDATE a# dropped#", "FT.ALIASADD b# idx", "FT.ALIASDEL b#",
					"FT.DROP a# KEEPDOCS",
				} {
					expectAll(c, strings.ReplaceAll(line, "#", fmt.Sprint(i)), "OK")
				}
			})
		}
		all.Wait()
		if n := strings.Count(strings.Join(replies, " "), "OK"); n != 1 {
			p.t.Errorf("%d clients created the same index, want 1: %q", n, replies)
		}
		got := strings.Fields(first.Words("FT._LIST"))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			p.t.Errorf("FT._LIST = %q, want %q", got, want)
		}
		for i := range p.addrs {
			// The error shows that this client's field was kept.
			expectAll(first, fmt.Sprintf("FT.ALTER idx SCHEMA ADD f%d TAG", i), "~Duplicate field")
		}
	})
}

func TestDefinitions_DuplicateCreateIsNotLogged(t *testing.T) {
	withPool(t, func(p *pool) {
		const key = database.IndexKeyName + "counter"
		first := dialRESP3(p.t, p.addrs[0], createIndex)
		all := p.dialAll()
		// A key's version is the index of the log entry that last wrote it.
		logIndex := func() (index int) {
			first.Words("INCR " + key)
			fmt.Sscan(first.Words("VEGA VERSION "+key), &index)
			return index
		}
		before := logIndex()
		for _, c := range all {
			expectAll(c, createIndex, "Index already exists", "FT._LIST", "idx")
		}
		if after := logIndex(); after != before+1 {
			p.t.Errorf("the log grew from %d to %d entries, want only the entry for INCR", before, after)
		}
	})
}

package engine_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests numbered databases: SELECT, MOVE, SWAPDB and FLUSHDB, and their interaction with
// transactions and scripts. Each call to Connect opens a new connection in database 0. In an
// expected reply, a trailing "..." matches any suffix.

func TestDatabases_AreSeparate(t *testing.T) {
	h := harness.New(t, harness.Options{})
	// The steps must run in this order, because each one uses the keys left behind by the earlier
	// ones.
	checkSelect(h)
	checkSelectInTransactions(h)
	checkSelectInScripts(h)
	checkCommandsOnDatabases(h)
	checkSwapDB(h)
}

func checkSelect(h *harness.Harness) {
	// The same key has a separate value in each database.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SET k zero")
		p.Want("+OK", "SELECT 15")
		p.Want(nil, "GET k")
		p.Want("+OK", "SET k fifteen EX 100")
		p.Want("+OK", "SELECT 0")
		p.Want("zero", "GET k")
	})

	// An invalid SELECT does not change the selected database.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("-ERR DB index is out of range...", "SELECT 16")
		p.Want("-ERR DB index is out of range...", "SELECT -1")
		p.Want("-ERR value is not an integer...", "SELECT x")
		p.Want("zero", "GET k")
	})

	// Listings cover only the selected database, and RESET switches back to database 0.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 15")
		p.Want([]any{"k"}, "KEYS *")
		p.Want(1, "DBSIZE")
		p.Want([]any{"0", []any{"k"}}, "SCAN 0 COUNT 1000 MATCH k*")
		p.Want(1, "EXISTS k none")
		p.Want("+RESET", "RESET")
		p.Want(1, "DBSIZE")
	})

	// INFO counts the keys of each database.
	const keyspace = "# Keyspace\r\n" +
		"db0:keys=1,expires=0,avg_ttl=0\r\n" +
		"db15:keys=1,expires=1,avg_ttl=0\r\n"
	h.Connect().Want(keyspace, "INFO keyspace")
}

func checkSelectInTransactions(h *harness.Harness) {
	// SELECT inside a transaction takes effect when EXEC runs.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET t 2")
		p.Want("+QUEUED", "SELECT 3")
		p.Want("+QUEUED", "SET t 3")
		p.Want("+QUEUED", "SELECT 99")
		p.Want([]any{"+OK", "+OK", "+OK", "-ERR DB index..."}, "EXEC")
		p.Want("3", "GET t")
		p.Want("+OK", "SELECT 2")
		p.Want("2", "GET t")
	})

	// SELECT has no effect if the transaction is discarded.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		p.Want("+OK", "DISCARD")
		p.Want("2", "GET t")
	})

	// SELECT has no effect if the transaction is aborted by an error.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		p.Want("-ERR...", "NOSUCH")
		p.Want("-EXECABORT...", "EXEC")
		p.Want("2", "GET t")
	})

	// SELECT has no effect if the transaction is aborted by WATCH.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "WATCH t")
		p.Want("+OK", "SET t 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		p.Want(resptest.NilArray, "EXEC")
		p.Want("2", "GET t")
	})

	// WATCH ignores changes to a key with the same name in another database.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "WATCH t")
		p.Want("+OK", "SELECT 3")
		p.Want("+OK", "SET t 3")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "PING")
		p.Want([]any{"+PONG"}, "EXEC")
	})
}

func checkSelectInScripts(h *harness.Harness) {
	// SELECT inside a script does not change the connection's database.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want([]any{"t", "3"}, `EVAL "redis.call('SELECT',3) return {KEYS[1],redis.call('GET',KEYS[1])}" 1 t`)
		p.Want("2", "GET t")
	})

	// A script starts in the currently selected database, including inside a transaction.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("2", `EVAL "return redis.call('GET','t')" 0`)
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		p.Want("+QUEUED", `EVAL "return redis.call('GET',KEYS[1])" 1 t`)
		p.Want([]any{"+OK", "3"}, "EXEC")
	})

	// An aborted transaction that contains a script does not change the database either.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "WATCH t")
		p.Want("+OK", "SET t 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		// The script is not valid Lua, but it never runs.
		p.Want("+QUEUED", "EVAL x 0")
		p.Want(resptest.NilArray, "EXEC")
		p.Want("2", "GET t")
	})
}

func checkCommandsOnDatabases(h *harness.Harness) {
	// FLUSHDB empties one database, and FLUSHALL empties all of them.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "FLUSHDB")
		p.Want(nil, "GET t")
		p.Want("+OK", "SELECT 3")
		p.Want("3", "GET t")
		p.Want("+OK", "FLUSHALL")
		p.Want(0, "DBSIZE")
		p.Want("+OK", "SELECT 0")
		p.Want(0, "DBSIZE")
	})

	// Replies contain key names as the client sent them, without the internal database prefix.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 4")
		p.Want(1, "RPUSH l a")
		p.Want([]any{"l", []any{"a"}}, "LMPOP 2 none l LEFT")
	})

	// MOVE preserves the expiry and never overwrites an existing key.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 5")
		p.Want("+OK", "SET m v EX 100")
		p.Want(1, "MOVE m 6")
		p.Want(0, "MOVE m 6")
		p.Want(0, "EXISTS m")
		p.Want("+OK", "SET m w")
		p.Want(0, "MOVE m 6")
		p.Want("+OK", "SELECT 6")
		p.Want("v", "GET m")
		p.Want(100, "TTL m")
	})

	// MOVE validates the destination database, and works in transactions and scripts.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 5")
		p.Want("-ERR source and destination objects are the same...", "MOVE m 5")
		p.Want("-ERR DB index is out of range...", "MOVE m 16")
		p.Want("-ERR value is not an integer...", "MOVE m x")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "MOVE m 7")
		p.Want([]any{1}, "EXEC")
		p.Want(1, `EVAL "redis.call('SELECT',7) return redis.call('MOVE','m',5)" 0`)
		p.Want("w", "GET m")
	})
}

func checkSwapDB(h *harness.Harness) {
	// SWAPDB exchanges two databases.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 0")
		p.Want("+OK", "SET s zero")
		p.Want("+OK", "SWAPDB 0 8")
		p.Want(0, "EXISTS s")
		p.Want("+OK", "SET s new")
		p.Want("+OK", "SELECT 8")
		p.Want("zero", "GET s")
		p.Want("+OK", "SWAPDB 8 0")
		p.Want("new", "GET s")
		p.Want("+OK", "SWAPDB 8 8")
		p.Want("-ERR invalid first DB index...", "SWAPDB x 99")
		p.Want("-ERR invalid second DB index...", "SWAPDB 99 x")
		p.Want("-ERR DB index is out of range...", "SWAPDB 0 16")
	})

	// After SWAPDB, the server cannot prove that a watched key has stayed absent.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 9")
		p.Want("+OK", "WATCH absent")
		p.Want("+OK", "SWAPDB 9 10")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "PING")
		p.Want(resptest.NilArray, "EXEC")
	})

	// SWAPDB does trigger WATCH for a key that exists.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 9")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET w 1")
		p.Want("+QUEUED", "SELECT 10")
		p.Want("+QUEUED", "SET w 2")
		p.Want([]any{"+OK", "+OK", "+OK"}, "EXEC")
		p.Want("+OK", "WATCH w")
		p.Want("+OK", "SWAPDB 9 10")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "PING")
		p.Want(resptest.NilArray, "EXEC")
		p.Want("1", "GET w")
	})
}

// The table stores the keys of databases other than 0 under a prefix. A client key that happens to
// start with such a prefix must not collide with a key in that database.
func TestDatabases_KeysResemblingTheInternalPrefixDoNotCollide(t *testing.T) {
	const lookalike = "\x00db1k" // the stored name of key k in database 1
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("+OK", "SELECT 1")
	c.Want("+OK", "SET k one")

	c.Want("+OK", "SELECT 0")
	c.Want(nil, "GET", lookalike)
	c.Want("+OK", "SET", lookalike, "zero")
	c.Want("zero", "GET", lookalike)
	c.Want([]any{lookalike}, "KEYS *")

	c.Want("+OK", "SELECT 1")
	c.Want(resptest.Contains(" db=1 "), "CLIENT INFO")
	c.Want("one", "GET k")
}

func TestDatabases_UsersHaveTheSamePrefixesInEveryDatabase(t *testing.T) {
	// This user may access only keys that start with "shop:".
	c := connectWithRules(harness.New(t, harness.Options{}), authtest.Writer("shop:"))
	c.Want("+OK", "SELECT 1")
	c.Want("+OK", "SET shop:1 x")
	c.Want("-NOPERM...", "SET other x")
	c.Want([]any{"shop:1"}, "KEYS *")
	c.Want(1, "EXISTS shop:1")
}

// SWAPDB must be atomic across partitions. A concurrent read of keys in many partitions sees the
// databases either entirely before or entirely after the swap.
func TestSwapDB_IsAtomicAcrossPartitions(t *testing.T) {
	const n, swaps = 64, 300
	h := harness.New(t, harness.Options{})
	reader := h.Connect()
	swapper := h.Connect()
	reader.Want("+OK", "SELECT 1")
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprint("k", i)
		swapper.Want("+OK", "SET", keys[i], "zero")
		reader.Want("+OK", "SET", keys[i], "one")
	}
	// Give the databases different sizes, so that DBSIZE can reveal a partial swap too.
	swapper.Want("+OK", "SET more x")

	var done atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		defer done.Store(true)
		for range swaps {
			if got := swapper.Do("SWAPDB 0 1"); !resptest.Match(got, "+OK") {
				t.Errorf("SWAPDB returned %q, want OK", got)
				return
			}
		}
	})

	allZero := slices.Repeat([]any{"zero"}, n)
	allOne := slices.Repeat([]any{"one"}, n)
	for !done.Load() {
		if got := reader.Do("MGET", keys); !resptest.Match(got, allZero) && !resptest.Match(got, allOne) {
			t.Fatalf("MGET returned %s, want all values to come from the same database", resptest.Format(got))
		}
		if size := reader.Int("DBSIZE"); size != n && size != n+1 {
			t.Fatalf("DBSIZE returned %d, want %d or %d", size, n, n+1)
		}
	}
}

// ConnectNative offers no features, so it stands for a client of release 0.4.0.
func TestHighDatabases_AreHiddenFromOlderClients(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	for _, command := range []string{"CONFIG SET databases 300", "SET low 1", "SELECT 257", "SET high 1"} {
		c.Want("+OK", command)
	}
	old := h.ConnectNative()
	if keys := old.ScanAll(wire.ScanKeysOnly, "", 100); len(keys) != 1 || keys["low"] != 1 {
		t.Errorf("a scan of all databases returned %v, want only the key low", keys)
	}
	copying := old.Call(wire.OpScan, wire.ScanAllTypes, wire.AppendScan(nil, 0, 100, ""))
	harness.WantReply(t, "a scan of all types", copying, wire.Unsupported, "")
	if counts := old.Call(wire.OpCount, wire.CountByDatabase, nil); len(counts.Body) != 16*16 {
		t.Errorf("the counts by database have %d bytes, want those of 16 databases", len(counts.Body))
	}
	harness.WantReply(t, "FLUSH of database 1", old.Call(wire.OpFlush, 0, []byte{1}), wire.OK, "")
	harness.WantReply(t, "FLUSH of database 16", old.Call(wire.OpFlush, 0, []byte{16}), wire.InvalidArgument, "")
	c.Want("1", "GET high")

	// A transaction cannot select a database that does not exist.
	reply := old.RoundTrip(harness.Command(0, 2, "VEGA", "EXEC", "0", "2", "SELECT", "300", "1", "DBSIZE"))
	harness.WantReply(t, "a transaction", reply, wire.OK, "*2\r\n-ERR DB index is out of range\r\n:1\r\n")
}

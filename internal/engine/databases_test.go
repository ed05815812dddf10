package engine_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

func TestDatabases_AreSeparate(t *testing.T) {
	h := harness.New(t, harness.Options{})
	// Each part uses the keys that the earlier ones have left.
	checkSelect(h)
	checkSelectInTransactions(h)
	checkSelectInScripts(h)
	checkCommandsOnDatabases(h)
	checkSwapDB(h)
}

func checkSelect(h *harness.Harness) {
	// A key has its own value in each database.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SET k zero")
		p.Want("+OK", "SELECT 15")
		p.Want(nil, "GET k")
		p.Want("+OK", "SET k fifteen EX 100")
		p.Want("+OK", "SELECT 0")
		p.Want("zero", "GET k")
	})

	// An invalid SELECT changes nothing.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("-ERR DB index is out of range...", "SELECT 16")
		p.Want("-ERR DB index is out of range...", "SELECT -1")
		p.Want("-ERR value is not an integer...", "SELECT x")
		p.Want("zero", "GET k")
	})

	// Listings show one database, and RESET returns to database 0.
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
	// SELECT in a transaction takes effect with EXEC.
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

	// It has no effect if the transaction is discarded,
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		p.Want("+OK", "DISCARD")
		p.Want("2", "GET t")
	})

	// or aborted by an error,
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		p.Want("-ERR...", "NOSUCH")
		p.Want("-EXECABORT...", "EXEC")
		p.Want("2", "GET t")
	})

	// or aborted by WATCH.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "WATCH t")
		p.Want("+OK", "SET t 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		p.Want(resptest.NilArray, "EXEC")
		p.Want("2", "GET t")
	})

	// WATCH ignores the same key in another database.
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
	// SELECT in a script does not change the database of the connection.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want([]any{"t", "3"}, `EVAL "redis.call('SELECT',3) return {KEYS[1],redis.call('GET',KEYS[1])}" 1 t`)
		p.Want("2", "GET t")
	})

	// A script starts in the current database, also in a transaction.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("2", `EVAL "return redis.call('GET','t')" 0`)
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		p.Want("+QUEUED", `EVAL "return redis.call('GET',KEYS[1])" 1 t`)
		p.Want([]any{"+OK", "3"}, "EXEC")
	})

	// An aborted transaction with a script keeps the database, too.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 2")
		p.Want("+OK", "WATCH t")
		p.Want("+OK", "SET t 2")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SELECT 3")
		p.Want("+QUEUED", "EVAL x 0")
		p.Want(resptest.NilArray, "EXEC")
		p.Want("2", "GET t")
	})
}

func checkCommandsOnDatabases(h *harness.Harness) {
	// FLUSHDB empties one database, and FLUSHALL all of them.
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

	// Replies have keys as the client has sent them.
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 4")
		p.Want(1, "RPUSH l a")
		p.Want([]any{"l", []any{"a"}}, "LMPOP 2 none l LEFT")
	})

	// MOVE keeps the expiry, and replaces no key.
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

	// MOVE checks its target, and works in transactions and scripts.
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

	// It does not change a watched key that is absent in both,
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 9")
		p.Want("+OK", "WATCH absent")
		p.Want("+OK", "SWAPDB 9 10")
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "PING")
		p.Want([]any{"+PONG"}, "EXEC")
	})

	// but it changes one that exists.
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

// Keys that look like stored keys of another database are ordinary keys of their own.
func TestDatabases_KeepKeysThatBeginLikeStoredKeys(t *testing.T) {
	const lookalike = "\x00db1k" // how the table stores the key k of database 1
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
	c := connectWithRights(harness.New(t, harness.Options{}), authtest.Writer("shop:"))
	c.Want("+OK", "SELECT 1")
	c.Want("+OK", "SET shop:1 x")
	c.Want("-NOPERM...", "SET other x")
	c.Want([]any{"shop:1"}, "KEYS *")
	c.Want(1, "EXISTS shop:1")
}

// Readers of several partitions see either the databases before SWAPDB or those after it.
func TestSwapDB_DatabasesAreExchangedAtOneMoment(t *testing.T) {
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
			t.Fatalf("MGET returned %s, want the values of one database", resptest.Format(got))
		}
		if size := reader.Int("DBSIZE"); size != n && size != n+1 {
			t.Fatalf("DBSIZE returned %d, want %d or %d", size, n, n+1)
		}
	}
}

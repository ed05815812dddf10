package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests transactions on an in-process standalone node. Want(reply, command...) runs a
// command and checks its reply, in which a trailing "..." matches any suffix, and NilArray is the
// reply to an aborted transaction. exec wraps commands in MULTI and EXEC and returns the reply to
// EXEC. onPolicies repeats a test in memory and with two fsync policies.

// VEGA EXEC and VEGA COMMIT send a whole transaction in one request. Their arguments are the number
// of watched keys, each key with its expected version (0 for a missing key, "*" for any version),
// and then each command preceded by its word count.
//
// If one command fails, VEGA EXEC keeps the writes of the other commands, as EXEC does. VEGA COMMIT
// discards them.
func TestVegaExec_RunsATransactionInOneRequest(t *testing.T) {
	h := harness.New(t, harness.Options{})
	// Watch a (must be missing) and list (any version), and run SET, RPUSH and GET.
	h.Connect().Want([]any{"+OK", 1, "1"}, "VEGA COMMIT 2 a 0 list * 3 SET a 1 3 RPUSH list x 2 GET a")
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		// Now that a exists, the check for version 0 fails and nothing runs.
		p.Want(resptest.NilArray, "VEGA COMMIT 1 a 0 3 SET a 2")
		p.Want("1", "GET a")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		// INCR fails on a list, so VEGA COMMIT discards the preceding SET.
		p.Want("-WRONGTYPE...", "VEGA COMMIT 2 a * list * 3 SET a 2 2 INCR list 3 SET a 3")
		p.Want("1", "GET a")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		// VEGA EXEC keeps the SET despite the same error.
		p.Want([]any{"+OK", "-WRONGTYPE..."}, "VEGA EXEC 2 a * list * 3 SET a 2 2 INCR list")
		p.Want("2", "GET a")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		// A transaction without commands still checks its versions.
		p.Want([]any{}, "VEGA COMMIT 1 a *")
		p.Want(resptest.NilArray, "VEGA COMMIT 1 a 0")
	})
}

// The transaction contains more commands than a session executes before it yields. It also follows
// a write that may be waiting for the disk, and the node holds enough data to enable prefetching.
func TestExec_RunsALongTransaction(t *testing.T) {
	const n = 5000
	onPolicies(t, func(t *testing.T, h *harness.Harness) {
		h.Preload("large", harness.PrefetchBytes+1)
		h.Dial().Pipelined(func(p *resptest.Pipeline) {
			p.Want(1, "INCR n")
			p.Want("+OK", "MULTI")
			var results []any
			for i := range n {
				p.Want("+QUEUED", "INCR n")
				results = append(results, i+2)
			}
			p.Want(results, "EXEC")
			p.Want(n+2, "INCR n")
		})
	})
}

// Clients transfer money between accounts in different partitions. Every transaction that reads all
// of the accounts must see a total of zero.
func TestExec_TransactionsAreIsolated(t *testing.T) {
	const clients, accounts, moves = 3, 4, 200
	var readAll []string
	for i := range accounts {
		readAll = append(readAll, fmt.Sprintf("INCRBY a%d 0", i))
	}
	h := harness.New(t, harness.Options{})
	for range clients {
		c := h.Connect()
		t.Run("client", func(t *testing.T) {
			t.Parallel()
			c.T = t
			// All clients use the same seed, so that their transactions conflict.
			rng := rand.New(rand.NewPCG(1, 2))
			for moved := 0; moved < moves; {
				from := fmt.Sprint("a", rng.IntN(accounts))
				to := fmt.Sprint("a", rng.IntN(accounts))
				c.Want("+OK", "WATCH", from, to)
				if reply := exec(c, "DECR "+from, "INCR "+to); !resptest.Match(reply, resptest.NilArray) {
					resptest.Check(t, reply, []any{resptest.AnyInt, resptest.AnyInt})
					moved++
				}
				if balances := resptest.Strings(exec(c, readAll...)); len(balances) != accounts ||
					sumOf(t, balances) != 0 {
					t.Fatalf("got the balances %v, want %d balances that sum to 0", balances, accounts)
				}
			}
		})
	}
}

func sumOf(t *testing.T, numbers []string) (sum int) {
	for _, number := range numbers {
		n, err := strconv.Atoi(number)
		if err != nil {
			t.Fatal(err)
		}
		sum += n
	}
	return sum
}

// A multi-key command locks all of its keys, in partition order, before it accesses any of them.
// Each key is guarded by one of its table's mutexes, called a lock stripe. The test holds the
// stripe of a key in the last partition, and checks that the waiting command already holds the
// stripe of a key in the first.
func TestMultiKeyCommands_AreAtomic(t *testing.T) {
	h := harness.New(t, harness.Options{})
	stripeOf := func(key string) *store.Stripe {
		table := h.Engine.Partition([]byte(key)).Table
		return table.Stripe(table.Hash([]byte(key)))
	}
	isLocked := func(key string) bool {
		if !stripeOf(key).TryLock() {
			return true
		}
		stripeOf(key).Unlock()
		return false
	}
	first := h.KeyIn(0)
	last := h.KeyIn(len(h.Engine.Present()) - 1)
	c := h.Dial()
	for _, command := range [][]string{{"MSET", last, "1", first, "1"}, {"MGET", last, first}, {"DEL", last, first}} {
		stripeOf(last).Lock()
		c.Send(command)
		suite.Eventually(t, command[0]+" locks its other key", func() bool { return isLocked(first) })
		stripeOf(last).Unlock()
		c.WantNext(resptest.Any)
	}
}

// A reply that exceeds output-limit aborts a transaction that writes. In a read-only transaction,
// only the offending command fails.
func TestExec_RepliesOfATransactionAreBounded(t *testing.T) {
	const size = 600_000
	c := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.OutputLimit = 1 << 20 }}).Connect()
	c.SetLarge("k", size)
	resptest.Check(t, exec(c, "MGET k k k k", "INCR n"), "-EXECABORT...")
	resptest.Check(t, exec(c, "MGET k k k k", "STRLEN k"), []any{"-ERR the values exceed output-limit...", size})
	c.Want(1, "INCR n")

	// Commands that return small replies are allowed even if the values that they inspect are
	// large.
	resptest.Check(t, exec(c, "STRLEN k", "EXISTS k", "STRLEN k", "GET n"), []any{size, 1, size, "1"})
}

// A collection type, here the hash, works in plain commands, transactions and scripts, and supports
// expiry.
func TestCollections_WorkEverywhere(t *testing.T) {
	onPolicies(t, func(t *testing.T, h *harness.Harness) {
		h.Connect().Pipelined(func(p *resptest.Pipeline) {
			p.Want(2, "HSET h a 1 b 2")
			p.Want("2", "HGET h b")
			p.Want(nil, "HGET h c")
			p.Want("+hash", "TYPE h")
		})
		h.Connect().Pipelined(func(p *resptest.Pipeline) {
			p.Want("+OK", "SET s x")
			p.Want("-WRONGTYPE...", "HGET s a")
			p.Want("-WRONGTYPE...", "HSET s a 1")
			p.Want("-WRONGTYPE...", "GET h")
			p.Want("-WRONGTYPE...", "INCR h")
		})
		h.Connect().Pipelined(func(p *resptest.Pipeline) {
			p.Want("+OK", "MULTI")
			p.Want("+QUEUED", "HSET h a 3")
			p.Want("+QUEUED", "HGET h a")
			p.Want("+QUEUED", "HGET s a")
			p.Want([]any{0, "3", "-WRONGTYPE..."}, "EXEC")
		})
		h.Connect().Pipelined(func(p *resptest.Pipeline) {
			p.Want("4", `EVAL "redis.call('hset', 'h', 'a', 4) return redis.call('hget', 'h', 'a')" 0`)
			p.Want("4", "HGET h a")
		})
		h.Connect().Pipelined(func(p *resptest.Pipeline) {
			p.Want(1, "PEXPIRE h 100000")
			p.Want(1, "HSET h c 1")
			// A negative TTL deletes the hash.
			p.Want(1, "EXPIRE h -1")
			p.Want(nil, "HGET h a")
			p.Want(0, "DEL h")
		})
	})
}

package engine_test

import (
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests commands that use keys beyond a single partition (a shard of the key space), or
// keys that do not appear in their arguments: SORT with BY and GET patterns, RANDOMKEY, RENAME and
// COPY.
//
// p.Want(reply, command) adds a command and its expected reply to a pipeline. A leading "+" marks a
// status, a leading "-" an error, and a trailing "..." matches any suffix. Within a test, each
// pipeline uses a new connection but builds on the data left by the previous ones.

// On a single node, partitions must be invisible to clients. Commands whose keys span partitions,
// including SORT with patterns, behave as if all keys were in one table.
func TestSort_CommandsReachAllKeysOfANode(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want(nil, "RANDOMKEY")
		p.Want("+OK", "SET only 1")
		p.Want("only", "RANDOMKEY")
		p.Want("+OK", "RENAME only other")
		p.Want("other", "RANDOMKEY")
		p.Want("+OK", `RENAME other ""`)
		p.Want("", "RANDOMKEY")
		p.Want(1, `DEL ""`)
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "MSET a 1 b 2 c 3")
		p.Want("+OK", "RENAME a x")
		p.Want(1, "COPY b y")
		p.Want(0, "COPY b c")
		p.Want(0, "RENAMENX b c")
		p.Want([]any{nil, "2", "3", "1", "2"}, "MGET a b c x y")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		// The weights w_1 to w_3 decrease, so sorting by w_* reverses the IDs.
		p.Want(3, "RPUSH ids 1 2 3")
		p.Want("+OK", "MSET w_1 9 w_2 8 w_3 7")
		p.Want([]any{"7", "8", "9"}, "SORT ids BY w_* GET w_*")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want(3, "SORT ids BY w_* STORE to")
		p.Want([]any{"3", "2", "1"}, "LRANGE to 0 -1")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET w_2 0")
		p.Want("+QUEUED", "SORT_RO ids BY w_* LIMIT 0 1")
		p.Want("+QUEUED", "RANDOMKEY")
		p.Want("+OK", "DISCARD")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		p.Want("+QUEUED", "SET w_2 0")
		p.Want("+QUEUED", "SORT_RO ids BY w_* LIMIT 0 1")
		// SORT_RO sees the transaction's own write, which gave ID 2 the lowest weight.
		p.Want([]any{"+OK", []any{"2"}}, "EXEC")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		// A script's SORT likewise sees the weight that the script has just set.
		p.Want([]any{"-1", "0", "7"},
			`EVAL "redis.call('set', 'w_1', -1) redis.call('sort', 'ids', 'by', 'w_*', 'store', 'to') return redis.call('sort_ro', 'ids', 'by', 'w_*', 'get', 'w_*')" 0`)
		p.Want("1", "LINDEX to 0")
	})
	h.Connect().Want(1, `EVAL "return redis.call('randomkey') and 1" 0`)
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want([]any{"3", "2", "1"}, "SORT ids DESC")
		p.Want("-ERR syntax error...", "SORT ids FOO")
	})
}

// The hash tags in the patterns guarantee that all matching keys are in the same partition as the
// sorted key, so SORT does not need a cross-partition transaction. Here, p is a fake Raft: Try
// sends three writes, p.Commit(3) commits them, and Ready returns their replies. After
// AutoComplete, p commits without the test's help.
func TestSort_InAClusterStaysInItsPartition(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	c.Try("RPUSH {a}ids 1 2", "MSET {a}w_1 9 {a}w_2 8", "SORT {a}ids BY {a}w_* STORE {a}to")
	p.Commit(3)
	resptest.Check(t, c.Ready(), 2, "+OK", 2)
	p.AutoComplete(t, rand.New(rand.NewPCG(1, 1)))
	c.Want("2", "LINDEX {a}to 0")
	// No key matches the BY pattern, so all weights are equal and the IDs stay in ascending order.
	c.Want([]any{"9", "8"}, "SORT {a}ids BY w_{a}_* GET {a}w_*")
}

// Keys that a command derives from patterns, or includes in its reply, belong to the connection's
// selected database.
func TestSort_UsesTheSelectedDatabase(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 3")
		p.Want(2, "RPUSH ids 1 2")
		p.Want("+OK", "MSET w_1 9 w_2 8")
		p.Want([]any{"8", "9"}, "SORT ids BY w_* GET w_*")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		// A new connection starts in database 0, which is empty.
		p.Want([]any{}, "SORT ids BY w_*")
		p.Want(nil, "RANDOMKEY")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 3")
		p.Want("1-1", "XADD s 1-1 a b")
		p.Want([]any{[]any{"s", []any{[]any{"1-1", []any{"a", "b"}}}}}, "XREAD STREAMS s 0")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 3")
		p.Want("-NOGROUP No such key 's' or consumer group 'g'...", "XPENDING s g")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "SELECT 3")
		p.Want(1, "COPY ids ids DB 4")
		p.Want("-ERR source...", "COPY ids ids DB 3")
		p.Want(1, "COPY ids to DB 0")
		p.Want("+OK", "SELECT 4")
		p.Want(2, "LLEN ids")
		p.Want("ids", "RANDOMKEY")
		p.Want("+OK", "SELECT 0")
		p.Want(2, "LLEN to")
	})
	h.Connect().Pipelined(func(p *resptest.Pipeline) {
		p.Want(0, "COPY to ids DB 4")
		p.Want(1, "COPY to ids DB 4 REPLACE")
		p.Want("-ERR DB index is out of range...", "COPY to ids DB 16")
	})
}

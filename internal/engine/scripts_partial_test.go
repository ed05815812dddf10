package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// In a cluster, a script runs on private copies of its keys. For a long string, it copies only the
// pages that it actually uses, and this file tests such partial copies. harness.NewWithPeer starts
// a cluster node with a fake Raft, and AutoComplete makes the fake commit writes without the test's
// help.

// This test runs random scripts on a long string. It checks that the replies are the same as on a
// single node, which runs most of the scripts directly on its tables, without copying.
func TestEval_PartiallyCopiedStringsMatchASingleNode(t *testing.T) {
	const length = 40_000
	rng := rand.New(rand.NewPCG(1, 2))
	h, p := harness.NewWithPeer(t, harness.Options{})
	p.AutoComplete(t, rand.New(rand.NewPCG(3, 4)))
	leader := h.Connect()
	model := harness.New(t, harness.Options{}).Connect()
	// offset returns a random offset just past a multiple of 512, which is a page boundary. Some
	// calls below add almost 512 bytes (506 bytes or 4070 bits), so that the access straddles a
	// later boundary.
	offset := func() int { return rng.IntN(length+2000)/512*512 + rng.IntN(5) }
	calls := []func() string{
		func() string { return fmt.Sprintf("'GETBIT', k, %d", 8*offset()+rng.IntN(8)) },
		func() string { return fmt.Sprintf("'SETBIT', k, %d, %d", 8*offset()+rng.IntN(8), rng.IntN(2)) },
		func() string {
			return fmt.Sprintf("'BITFIELD', k, 'INCRBY', 'u40', %d, 7, 'GET', 'u9', %d", 8*offset()+4070, 8*offset())
		},
		func() string { return fmt.Sprintf("'BITFIELD', k, 'GET', 'u40', %d", 8*offset()+4070) },
		func() string { return fmt.Sprintf("'BITFIELD_RO', k, 'GET', 'u40', %d", 8*offset()+4070) },
		func() string { return fmt.Sprintf("'SETRANGE', k, %d, 'abcdefgh'", offset()+506) },
		func() string { at := offset(); return fmt.Sprintf("'GETRANGE', k, %d, %d", at-600, at+3) },
		func() string { return "'GETRANGE', k, -700, -1" },
		func() string { return fmt.Sprintf("'BITCOUNT', k, %d, %d, 'BIT'", 8*offset()+3, 8*offset()+5) },
		func() string { return fmt.Sprintf("'BITPOS', k, %d, %d, -1, 'BIT'", rng.IntN(2), 8*offset()-1) },
		func() string {
			operation := []string{"AND", "OR", "XOR", "ONE", "DIFF"}[rng.IntN(5)]
			return fmt.Sprintf("'BITOP', '%s', k .. 2, k .. 2, k, k .. 2", operation)
		},
		func() string { return "'BITOP', 'NOT', k .. 2, k" },
		func() string { return "'APPEND', k, 'tail'" },
		func() string { return "'STRLEN', k" },
		func() string { return "'EXPIRE', k, 100" },
		func() string { return "'PERSIST', k" },
		func() string {
			return []string{"'BITCOUNT', k", "'DEL', k", "'COPY', k, k .. 2, 'REPLACE'", "'EXPIRE', k, -1",
				"'GETRANGE', k, 0, -1", "'SORT', k .. 'list', 'BY', 'nosort', 'GET', '{a}*'"}[rng.IntN(6)]
		},
	}
	for round := range 60 {
		value := make([]byte, length)
		for i := range value {
			value[i] = byte(rng.Uint32())
		}
		requests := []string{resptest.Command("SET", "{a}k", string(value)), resptest.Command("RPUSH", "{a}klist", "k")}
		for range 3 {
			var script []string
			for range 6 {
				script = append(script, "redis.pcall("+calls[rng.IntN(len(calls))]()+")")
			}
			requests = append(requests,
				resptest.Command("EVAL", "local k = KEYS[1] return {"+strings.Join(script, ", ")+"}", "1", "{a}k"))
		}
		requests = append(requests, resptest.Command("MGET", "{a}k", "{a}k2"), resptest.Command("DEL", "{a}klist"))
		for _, r := range requests {
			if got, want := leader.Exchange(r), model.Exchange(r); got != want {
				t.Fatalf("round %d: %.600q returned %.300q, want %.300q", round, r, got, want)
			}
		}
	}
}

// The string is twice as large as buffer-limit, so a script can succeed only if it does not copy
// the whole string.
func TestEval_InAClusterCopiesOnlyTheUsedPartsOfALongString(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{Settings: func(s *config.Server) { s.BufferLimit = 8 << 20 }})
	p.AutoComplete(t, rand.New(rand.NewPCG(1, 2)))
	h.Preload("bits", 16<<20)
	c := h.Connect()
	const script = `redis.call('SETBIT', KEYS[1], 100000000, 1) redis.call('EXPIRE', KEYS[1], 100)
		return redis.call('GETBIT', KEYS[1], 100000000) + redis.call('GETBIT', KEYS[1], 5)`
	c.Want(1, "EVAL", script, "1", "bits")
	const whole = "redis.call('SETBIT', KEYS[1], 7, 1) return redis.pcall('DIGEST', KEYS[1])"
	if got := c.Do("EVAL", whole, "1", "bits"); !strings.Contains(got, "buffer-limit") {
		t.Errorf("a script that reads the whole string returned %q, want a buffer-limit error", got)
	}
}

// Scripts that share keys run in a queue called a lane, which starts the next script before the
// previous one has committed. Each script must see the uncommitted changes that earlier scripts
// have made to a partially copied string.
//
// eval sends a script, in which r is short for redis.call. awaitAppend(n) waits until n log entries
// are uncommitted, finish commits them all and checks the replies, and wantEntries checks the total
// number of entries.
func TestLane_BatchesInFlightShareAPartialCopy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newPipedLane(t)
		l.eval("return r('SETRANGE', '{a}s', 0, string.rep('7', 50000))")
		l.finish(50000)
		l.eval("return r('SETRANGE', '{a}s', 1000, '12')")
		l.awaitAppend(1)
		l.eval("r('APPEND', '{a}s', '3') return tonumber(r('GETRANGE', '{a}s', 999, 1002))")
		l.awaitAppend(2)
		l.peer.Commit(1)
		l.eval("r('INCR', '{a}n') return tonumber(r('GETRANGE', '{a}s', -3, -1))")
		l.awaitAppend(2)
		// The replies are the string's length, bytes 999 to 1002 with the uncommitted "12" in the
		// middle, and the last three bytes, which end with the appended "3".
		l.finish(50000, 7127, 773)
		l.wantEntries(4)
	})
}

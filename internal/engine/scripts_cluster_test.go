//go:build integration || long

package engine_test

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests scripts, mostly in a real three-node cluster and with a focus on retries. In the
// native (binary) protocol, a request may carry a session ID and a sequence number, under which the
// partition stores its reply. If the same request arrives again, the partition must return that
// reply and do nothing else.
//
// newCluster starts the three nodes in the test process, and bubble.Test gives them a fake clock
// and a simulated network. Want, WantNext and resptest.Check compare replies with expected values,
// in which a leading "-" marks an error and a trailing "..." matches any suffix.

func TestEval_ReadOnlyScriptsAreNotLoggedInACluster(t *testing.T) {
	t.Parallel()
	const source = `
		if redis.call('GET', KEYS[1]) == 'x' then redis.call('DEL', KEYS[1]) end
		return redis.call('STRLEN', KEYS[1])`
	bubble.Test(t, func(t *testing.T) {
		h := newCluster(t)[0]
		key, partition := ledKey(t, h)
		h.Connect().Want("+OK", "SET", key, 0)
		p := h.Engine.Present()[partition]
		before := p.State().Index
		clients := []*resptest.Client{h.Dial(), h.Dial(), h.Dial(), h.Dial()}
		for range 25 {
			for _, c := range clients {
				c.Send("EVAL", source, 1, key)
			}
			for _, c := range clients {
				c.WantNext(1)
			}
		}
		if added := p.State().Index - before; added > 5 { // allow for Raft's own entries
			t.Errorf("100 read-only scripts added %d log entries, want at most 5", added)
		}
	})
}

// An EVALSHA without declared keys is executed in a partition that only the script's code
// determines. The retry must find the stored reply even though the script is no longer cached, as
// would be the case on a new leader.
func TestEval_RetriedScriptWithoutKeysIsNotExecutedAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := newCluster(t)
		s := servers[0]
		key, _ := ledKey(t, s)
		scripts := s.Connect()
		sha := scripts.Words("SCRIPT LOAD", "return redis.call('INCR', '"+key+"')")
		c := newNativeClient(s)
		resptest.Check(t, c.do(1, "EVALSHA", sha, "0"), 1)
		scripts.Want("+OK", "SCRIPT FLUSH")
		resptest.Check(t, c.do(1, "EVALSHA", sha, "0"), 1)
		// A new sequence number is a new request, so it does need the script.
		resptest.Check(t, c.do(2, "EVALSHA", sha, "0"), "-NOSCRIPT ...")
	})
}

// This script branches on the data that it reads. On a retry, it sees the first attempt's write and
// takes a read-only branch, but the client must still receive the first attempt's reply.
func TestEval_RetryThatOnlyReadsReturnsTheFirstReply(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := newCluster(t)
		key, _ := ledKey(t, servers[0])
		c := newNativeClient(servers[0])
		for _, attempt := range []string{"first", "repeated"} {
			got := c.do(1, "EVAL",
				"if redis.call('EXISTS', KEYS[1]) == 1 then return 'taken' end redis.call('SET', KEYS[1], 1) return 'mine'", "1", key)
			if got != resptest.Bulk("mine") {
				t.Errorf(`%s attempt: EVAL returned %q, want "mine"`, attempt, got)
			}
		}
	})
}

// A client abandons an attempt and resends the script on another connection. The first attempt
// arrives later, after the data has changed in a way that would make it write. It must return the
// stored reply instead.
func TestEval_LateFirstAttemptOfAScriptWritesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := newCluster(t)
		key, _ := ledKey(t, servers[0])
		c := newNativeClient(servers[0])
		c.do(1, "SET", key, "other")
		lock := []string{"EVAL",
			"if redis.call('EXISTS', KEYS[1]) == 1 then return 'taken' end redis.call('SET', KEYS[1], 'mine') return 'mine'", "1", key}
		resptest.Check(t, c.do(2, lock...), "taken")
		// Release the lock. The duplicate of request 2 below must not acquire it.
		c.do(3, "DEL", key)
		resptest.Check(t, c.do(2, lock...), "taken")
		resptest.Check(t, c.do(4, "EXISTS", key), 0)
	})
}

// VEGA COMMIT, an all-or-nothing transaction, is rolled back because its INCR fails. A duplicate
// that arrives after the key has been deleted would succeed, but it must return the stored error
// instead.
func TestExec_LateFirstAttemptOfARolledBackTransactionWritesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := newCluster(t)
		key, _ := ledKey(t, servers[0])
		c := newNativeClient(servers[0])
		c.do(1, "SET", key, "no number")
		// The transaction watches key at any version ("*"). Each command is preceded by its word
		// count.
		commit := []string{"VEGA", "COMMIT", "1", key, "*", "3", "APPEND", key, "1", "2", "INCR", key}
		stored := c.do(2, commit...)
		if got := c.do(3, "GETDEL", key); got != resptest.Bulk("no number") || stored[0] != '-' {
			t.Fatalf("VEGA COMMIT returned %q and left the value %q, want an error and an unchanged value",
				stored, got)
		}
		if got := c.do(2, commit...); got != stored {
			t.Errorf("the late attempt returned %q, want the stored reply %q", got, stored)
		}
		resptest.Check(t, c.do(4, "EXISTS", key), 0)
	})
}

// Scripts that share a key are committed together as a batch. A script that exceeds buffer-limit
// must not cause the other scripts in its batch to fail.
func TestEval_ScriptThatIsTooLargeFailsAlone(t *testing.T) {
	h := harness.New(t, harness.Options{Dir: "data", FS: vfs.NewMem(), Settings: smallBuffers})
	// The first script takes several seconds under the race detector.
	h.Engine.SetTimeouts(harness.Timeout, 0)
	// The other scripts declare the same key as this one, so they queue up behind it and form a
	// single batch of jobs.
	first := h.Dial()
	first.Send("EVAL", "for i = 1, 3000000 do end return redis.call('SET', KEYS[1], 1)", 1, "{a}0")
	h.AwaitScripts(1)

	const source = "for i = 1, 3 do redis.call('SET', KEYS[1] .. i, string.rep('x', ARGV[1])) end"
	wants := map[*resptest.Client]any{first: "+OK"}
	for i := range 20 {
		c := h.Dial()
		size := 10
		wants[c] = nil
		// Scatter three oversized scripts through the batch.
		if i%7 == 3 {
			size = 800 << 10 // three such values exceed buffer-limit
			wants[c] = "-..."
		}
		c.Send("EVAL", source, 2, fmt.Sprint("{a}", i+1), "{a}0", size)
	}
	for c, want := range wants {
		c.WantNext(want)
	}
}

// The reply to a FUNCTION LOAD or DELETE is lost, and the client retries the command, possibly on
// another node. The change must take effect only once.
func TestFunction_RetriedLibraryChangeTakesEffectOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := newCluster(t)
		single := harness.New(t, harness.Options{})
		for _, pair := range [][2]*harness.Harness{{cluster[0], cluster[1]}, {single, single}} {
			first := newNativeClient(pair[0])
			second := newNativeClient(pair[1])
			second.session = first.session
			source := library("lib", "f", "")
			resptest.Check(t, first.do(1, "FUNCTION", "LOAD", source), "lib")
			// Repeating sequence number 1 is a retry, which succeeds. Number 2 is a new request,
			// which fails.
			resptest.Check(t, second.do(1, "FUNCTION", "LOAD", source), "lib")
			resptest.Check(t, first.do(2, "FUNCTION", "LOAD", source), "-ERR Library 'lib' already exists")
			resptest.Check(t, first.do(3, "FUNCTION", "DELETE", "lib"), "+OK")
			resptest.Check(t, second.do(3, "FUNCTION", "DELETE", "lib"), "+OK")
			resptest.Check(t, first.do(1, "FUNCTION", "LOAD", source), "lib")
			// The late retry of the LOAD above returned its stored reply, without loading the
			// library again.
			resptest.Check(t, first.do(4, "FUNCTION", "LIST"), []any{})
		}
	})
}

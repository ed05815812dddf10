package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests EVAL and related commands on a standalone node. In an expected reply, "..."
// matches any remaining text.

func TestEvalSha_WorksThroughAClient(t *testing.T) {
	const noScript = "-NOSCRIPT No matching script. Please use EVAL."
	c := harness.New(t, harness.Options{Dir: t.TempDir(), Policy: wal.Always}).Connect()
	c.Want(resptest.Any, "HELLO 3")

	// Client libraries try the digest first, and send the source only after NOSCRIPT.
	const limiter = `
		local n = redis.call('INCR', KEYS[1])
		if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
		return {n, redis.call('PTTL', KEYS[1]), n > tonumber(ARGV[2])}`
	// The rate limiter allows 2 calls per 60,000 ms for the key k. It returns the count, the TTL,
	// and whether the limit is exceeded (Lua's false becomes nil, and true becomes 1).
	args := []string{"1", "k", "60000", "2"}
	c.Want(noScript, "EVALSHA", script.Digest(limiter), args)
	c.Want([]any{1, 60000, nil}, "EVAL", limiter, args)
	c.Want([]any{2, 60000, nil}, "EVALSHA", script.Digest(limiter), args)
	c.Want([]any{3, 60000, 1}, "EVALSHA", script.Digest(limiter), args)
	c.Want("3", "GET k")

	// This is the SHA-1 digest of "return ARGV[1]".
	const digest = "098e0f0d1448c0a81dafe820f66d460eb09263da"
	c.Want(digest, "SCRIPT LOAD", "return ARGV[1]")
	c.Want("return ARGV[1]", "SCRIPT SHOW", digest)
	c.Want([]any{1, 0}, "SCRIPT EXISTS", digest, strings.Repeat("0", 40))
	c.Want("+OK", "SCRIPT FLUSH")
	c.Want(noScript, "EVALSHA", digest, 0, "x")
	c.Want("-NOTBUSY No scripts in execution right now.", "SCRIPT KILL")

	c.Want([]any{"a", "c", 2}, `EVAL "return {KEYS[1], ARGV[2], #ARGV}" 1 a b c`)
	c.Want([]any{"2", nil, "1"},
		`EVAL "redis.call('MSET', 'a', 1, 'b', 2) return redis.call('MGET', 'b', 'missing', 'a')" 0`)
	c.Want(2, `EVAL "return redis.call('DEL', 'a', 'b', 'missing')" 0`)
	c.Want(nil, `EVAL "return redis.call('SET', KEYS[1], 'v', 'GET')" 1 new`)
	c.Want("v", `EVAL_RO "return redis.call('GET', KEYS[1])" 1 new`)
	c.Want([]any{"a", "b"},
		`EVAL "#!lua flags=\nredis.call('SADD', 's', 'b', 'a') return redis.call('SORT', 's', 'BY', 'nosort')" 0`)
	c.Want(nil, "EVAL return 0")
	// The reply 1 stands for true: both calls of TIME must report the same second.
	c.Want(1, `EVAL "return redis.call('TIME')[1] == redis.call('TIME')[1]" 0`)

	// A script error does not roll back the writes that preceded it.
	c.Want("-ERR user_script:1: stop script: ...", `EVAL "redis.call('SET', 'kept', 1) error('stop')" 0`)
	c.Want("1", `EVAL "return redis.call('GET', 'kept')" 0`)

	c.Want("-ERR Wrong number of args calling Redis command from script ...", `EVAL "return redis.call('GET')" 0`)
	c.Want("-ERR This Redis command is not allowed from script ...",
		`EVAL "return redis.call('EVAL', 'return 1', 0)" 0`)
	c.Want("-ERR value is not an integer or out of range ...", `EVAL "return redis.call('INCR', KEYS[1])" 1 new`)
	c.Want("-ERR Write commands are not allowed from read-only scripts. ...",
		`EVAL_RO "return redis.call('DEL', KEYS[1])" 1 new`)
	c.Want("-ERR Number of keys can't be greater than number of args", `EVAL "return 1" 2 a`)
	c.Want("-ERR value is not an integer or out of range", `EVAL "return 1" x`)
	c.Want("-ERR Error compiling script (new function): user_script:1: ...", `EVAL "return (" 0`)
}

// Scripts transfer amounts between accounts in different partitions, while plain commands modify
// the same accounts. An auditing script must never see a partial transfer.
func TestEval_IsAtomic(t *testing.T) {
	const clients, rounds, total = 4, 50, 400
	const move = `
		local from, to = redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])
		redis.call('SET', KEYS[1], from - ARGV[1])
		redis.call('SET', KEYS[2], to + ARGV[1])`
	const sum = "local sum = 0 for _, k in ipairs(KEYS) do sum = sum + redis.call('GET', k) end return sum"
	h := harness.New(t, harness.Options{Dir: t.TempDir(), Policy: wal.EverySec})
	auditor := h.Dial()
	accounts := []string{"a", "b", "c", "d"}
	auditor.Want("+OK", "MSET a 100 b 100 c 100 d 100")

	var wg sync.WaitGroup
	for i := range clients {
		c := h.Dial()
		wg.Go(func() {
			for n := range rounds {
				from := accounts[(i+n)%4]
				// The offset is between 1 and 3, so the two accounts always differ.
				to := accounts[(i+n+1+n%3)%4]
				if got := c.Do("EVAL", move, 2, from, to, n); !resptest.Match(got, nil) {
					t.Errorf("a transfer returned %q, want nil", got)
				}
				c.Do("INCR", accounts[n%4])
				c.Do("DECR", accounts[n%4])
			}
		})
	}
	for range rounds {
		// Each client may be between its INCR and its DECR.
		if got := auditor.Int("EVAL", sum, len(accounts), accounts); got < total || got > total+clients {
			t.Errorf("sum of all accounts = %d, want between %d and %d", got, total, total+clients)
		}
	}
	wg.Wait()
	auditor.Want(total, "EVAL", sum, len(accounts), accounts)
}

func TestEval_PublishesAfterItsWrites(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	subscriber := subscribeToAll(h)
	c.Want(1, `EVAL "local n = redis.call('PUBLISH', 'news', ARGV[1]) redis.call('SET', KEYS[1], 'v') return n" 1 k hi`)
	subscriber.WantNext([]any{"pmessage", "*", "news", "hi"})
	c.Want("v", "GET k")
	c.Want("-ERR...", `EVAL_RO "return redis.call('PUBLISH', 'news', 'x')" 0`)
}

func TestScriptKill_DiscardsTheScriptsWrites(t *testing.T) {
	const endless = `EVAL "redis.call('SET', KEYS[1], 1) while true do end" 1 k`
	for name, commands := range map[string][]string{
		"alone":            {endless},
		"in a transaction": {"MULTI", endless, "EXEC"},
	} {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, harness.Options{Dir: t.TempDir()})
			c := h.Connect()
			runner := h.Connect()
			runner.SendAll(commands...)
			h.AwaitScripts(1)
			c.Want(0, "EXISTS k") // other clients are still served
			c.Want("+OK", "SCRIPT KILL")
			runner.ReceiveN(len(commands) - 1)
			runner.WantNext(resptest.Contains("-ERR Script killed by user with SCRIPT KILL..."))
			c.Want(0, "EXISTS k")
		})
	}
}

// Each script in a pipeline appends to a shared list and writes a key of its own. The scripts must
// run in order and share log entries, and must stay in order when another client writes to the same
// list.
func TestEval_PipelineOfScriptsRunsInOrderAndSharesCommits(t *testing.T) {
	const scripts = 300
	const source = `
		redis.call('ECHO', 'this needs a job')
		redis.call('SET', KEYS[1], ARGV[1])
		return redis.call('RPUSH', KEYS[2], ARGV[1])`
	h := harness.New(t, harness.Options{})
	c := h.Dial()
	run := func(list string) {
		want := []string{"0"}
		c.Pipelined(func(p *resptest.Pipeline) {
			// The first call caches the script for the EVALSHA calls that follow.
			p.Want(resptest.AnyInt, "EVAL", source, 2, "key0", list, 0)
			for i := 1; i < scripts; i++ {
				p.Want(resptest.AnyInt, "EVALSHA", script.Digest(source), 2, fmt.Sprint("key", i), list, i)
				want = append(want, fmt.Sprint(i))
			}
		})
		got := resptest.Strings(c.Do("LRANGE", list, 0, -1))
		got = slices.DeleteFunc(got, func(element string) bool { return element == "other" })
		if !slices.Equal(got, want) {
			t.Errorf("the scripts appended %v, want 0 to %d in order", got, scripts-1)
		}
	}

	p := h.Engine.Partition([]byte("alone"))
	before := p.State().Index
	run("alone")
	if entries := p.State().Index - before; entries >= scripts {
		t.Errorf("%d scripts added %d log entries, want fewer entries than scripts", scripts, entries)
	}

	other := h.Dial()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		for range 1000 {
			other.Do("RPUSH shared other")
		}
	})
	run("shared")
}

func TestEval_LimitsPendingScriptsWithLargeReplies(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Preload("k", 1<<20)
	c := h.Connect()
	c.Session.Input([]byte(strings.Repeat("EVAL \"return redis.call('GET', KEYS[1])\" 1 k\r\n", 40)))
	for sent := 0; sent < 40<<20; c.Session.Resume() {
		// Pending replies are limited to 4 MiB, and each reply is 1 MiB.
		if open := c.Session.Queue.Open; open > 4 {
			t.Fatalf("%d scripts are in progress, want at most 4", open)
		} else if open > 0 {
			c.Session.Complete(<-c.Delivered)
		}
		sent += c.Discard()
	}
}

//go:build integration || long

package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the limits on a script's running time and memory. Unlike in Redis, a script runs
// on private copies of its keys, so it can be aborted at any point without leaving writes behind.
//
// Each test starts an in-process node. c.Want(reply, command...) runs a command and checks its
// reply, in which a trailing "..." matches any suffix. SetTimeouts overrides two durations: how
// long a script may keep other requests waiting, and how long it may reserve keys against other
// writers. authtest.Reader("") returns the ACL rules of a user who may read all keys but write
// none.

// A script that calls KEYS blocks other writes while it runs. If it runs for too long, it is
// aborted and its writes are discarded.
func TestEval_ListingKeysCannotBlockWritesForLong(t *testing.T) {
	h := harness.New(t, harness.Options{})
	// The second argument limits how long a script that lists keys may block writes.
	h.Engine.SetTimeouts(0, 20*time.Millisecond)
	c := h.Connect()
	const source = "redis.call('SET', 'mine', 1) while not redis.pcall('KEYS', '*').err do end"
	c.Want("-ERR nothing was written: a script or transaction that lists keys...", "EVAL", source, 0)
	// SETNX succeeds only because the script's SET was discarded.
	c.Want(1, "SETNX mine 2")
}

// With lua-time-limit set, a script that exceeds it causes other clients to receive BUSY errors
// until the script is killed, as in Redis.
func TestEval_WithAThresholdASlowScriptMakesTheNodeBusy(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	runner := h.Connect()
	subscriber := subscribeToAll(h)
	c.Want("+OK", "CONFIG SET lua-time-limit 1 list-max-ziplist-size 5")
	// Begin a transaction before the node becomes busy, so that only its EXEC is rejected.
	c.Want("+OK", "MULTI")

	runner.Send("EVAL", "redis.call('PUBLISH', 'news', 'killed') while true do end", 0)
	suite.Eventually(t, "an overdue script", func() bool { return h.Engine.ScriptOverdue(false) })
	c.Want("-EXECABORT Transaction discarded because of: BUSY...", "EXEC")
	c.Want("-BUSY...", "PING")

	c.Want("+OK", "SCRIPT KILL")
	runner.WantNext("-ERR Script killed...")
	c.Want(resptest.Contains("errorstat_EXECABORT:count=1\r\n"), "INFO errorstats")
	if got := takeMessages(subscriber, c); len(got) > 0 {
		t.Errorf("the killed script published %q, want no messages", got)
	}
}

func TestKeys_InAReadOnlyUsersScriptBlocksWritesOnlyBriefly(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Engine.SetTimeouts(time.Hour, time.Hour)
	reader := connectWithRules(h, authtest.Reader(""))
	writer := h.Connect()
	reader.Send(`EVAL "while not redis.pcall('KEYS', '*').err do end" 0`)
	suite.Eventually(t, "a running script", func() bool { return h.Engine.Running.Len() == 1 })
	suite.Eventually(t, "a write aborts the script", func() bool {
		writer.Want("+OK", "SET k v")
		return len(reader.Delivered) > 0
	})
	if got := reader.Pushed(); !strings.Contains(got, "may delay writes to other keys for only 200ms") {
		t.Errorf("the read-only user's script returned %s, want it to be aborted for blocking writes", got)
	}
}

// An endless script is aborted once another request has to wait for it. The request may be waiting
// in the script's lane (the queue of scripts that use the same keys), or for one of the limited
// slots in which slow scripts run.
func TestScript_IsAbortedWhenOthersWaitForIt(t *testing.T) {
	const loop = "for i = 1, tonumber(ARGV[1]) do end return 1"
	for name, test := range map[string]struct {
		keys    []string
		endless int
	}{
		"for its lane": {keys: []string{"k"}, endless: 1},
		"for a slot":   {endless: script.Concurrency()},
	} {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, harness.Options{})
			h.Engine.SetTimeouts(time.Hour, 0)
			replies := make(chan string, test.endless)
			for range test.endless {
				c := h.Dial()
				go func() { replies <- c.Do("EVAL", "while true do end", len(test.keys), test.keys) }()
			}
			h.AwaitScripts(test.endless)
			// Now that the endless scripts are running, shorten the time for which they may delay
			// others.
			h.Engine.SetTimeouts(10*time.Millisecond, 0)

			// An endless script acquires its slot only after it has run for a while, so this script
			// may get the slot first and has to be retried. Short scripts do not need a slot, so
			// the loop is made longer until it counts as slow on this machine.
			c := h.Connect()
			iterations := 10_000
			suite.Eventually(t, "an endless script is aborted", func() bool {
				iterations *= 2
				c.Do("EVAL", loop, len(test.keys), test.keys, iterations)
				return len(replies) > 0
			})
			c.Want(1, "EVAL", loop, len(test.keys), test.keys, iterations)
			resptest.Check(t, <-replies, resptest.Contains("the script or transaction was aborted without "+
				"writing anything, because it ran for too long while other requests waited for it"))
		})
	}
}

func TestScript_DeadlineErrorNamesTheSetting(t *testing.T) {
	c := harness.New(t, harness.Options{}).ConnectNative()
	endless := harness.Command(0, 2, "EVAL", "redis.call('SET', 'k', 1) while true do end", "0")
	endless.Flags = wire.FlagDeadline
	endless.DeadlineMs = 1
	reply := string(c.RoundTrip(endless).Body)
	if !strings.Contains(reply, "without writing anything") || !strings.Contains(reply, "proxy-timeout") {
		t.Errorf("the endless script returned %q, want an error that names proxy-timeout and says that "+
			"nothing was written", reply)
	}
	harness.WantReply(t, "GET after the abort", c.Call(wire.OpGet, 0, []byte("k")), wire.NotFound, "")
}

// The memory that a script's commands retain, such as messages, key names and written values,
// counts against buffer-limit. It must be released when the script is aborted.
func TestScript_IsChargedForMemoryRetainedByItsCommands(t *testing.T) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) {
		c.MaxValueBytes = 1 << 20
		c.OutputLimit = 4 << 20
		c.BufferLimit = 32 << 20
	}})
	c := h.Connect()
	baseline := h.Server.Buffers.Used()
	for _, call := range []string{
		"'PUBLISH', 'c', s", "'EXISTS', s .. i", "'SET', 'k', s", "'SETRANGE', 'k' .. i, 1e6, 'x'",
	} {
		source := "local s = ('x'):rep(5e4) redis.call('SET', 'first', 1) " +
			"for i = 1, 2000 do redis.pcall(" + call + ") end"
		c.Want("-ERR the request was not executed because it needs more memory than buffer-limit...", "EVAL", source, 0)
		c.Want(0, "DBSIZE")
		c.Want("+OK", "SCRIPT FLUSH")
		if used := h.Server.Buffers.Used(); used > baseline+1<<10 { // allow for an entry in the slow log
			t.Errorf("%s: %d bytes are still charged after the script, want at most 1 KiB", call, used-baseline)
		}
		baseline = h.Server.Buffers.Used()
	}
}

func TestScript_CanUseTheLargestValue(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Preload("k", int(config.Default().MaxValueBytes))
	// The default for max-value-bytes is 64 MiB.
	h.Connect().Want(67108864, "EVAL", "return #redis.call('GET', 'k')", "0")
}

// smallBuffers lowers the limits so that a script can exceed them with a few MiB of data.
func smallBuffers(c *config.Server) {
	c.MaxValueBytes = 1 << 20
	c.OutputLimit = 2 << 20
	c.BufferLimit = 4 << 20
}

func TestScript_CanDeleteMoreDataThanItsMemoryBudget(t *testing.T) {
	const keys = 1000
	h := harness.New(t, harness.Options{Settings: smallBuffers})
	c := h.Connect()
	for _, source := range []string{
		"local all = {} for i = 1, ARGV[1] do all[i] = i end redis.call('UNLINK', unpack(all))",
		"for i = 1, ARGV[1] do redis.call('STRLEN', i) redis.call('DEL', i, 'absent' .. i) end",
	} {
		for i := range keys {
			// The keys total about 10 MB, well over the buffer-limit of 4 MiB.
			c.Want(10_001, "SETRANGE", i+1, 10_000, "x")
		}
		c.Want(nil, "EVAL", source, 0, keys)
		c.Want(0, "DBSIZE")
	}
}

// A script may exceed its usual memory budget in order to hold stored values that it has read. This
// allowance does not apply to read-only users, or to values that the script builds itself.
func TestScript_ExtraMemoryIsOnlyForWritersReadingStoredValues(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Preload("k", 1<<20)
	const read100MiB = "local t = {} for i = 1, 100 do t[i] = redis.call('GET', 'k') end return #t"
	connectWithRules(h, authtest.Reader("")).Want("-ERR not enough memory...", "EVAL", read100MiB, 0)
	c := h.Connect()
	c.Want(100, "EVAL", read100MiB, 0)
	c.Want("-ERR not enough memory...", "EVAL", "return #('x'):rep(1e8)", 0)
}

// The entries of ARGV need far more memory than the short arguments that they hold.
func TestScript_ManyShortArgumentsFitIntoItsMemoryLimit(t *testing.T) {
	const count = 600_000
	command := append([]any{"EVAL", "return #ARGV", 0}, slices.Repeat([]any{""}, count)...)
	harness.New(t, harness.Options{}).Connect().Want(count, command...)
}

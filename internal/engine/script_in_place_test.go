package engine_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests the in-place fast path. A script normally runs as a job, on private copies of its
// keys. A standalone node first tries to run it in place instead, directly on the tables and with
// an undo log. If that attempt takes too long or cannot finish, it is rolled back and the script
// runs again as a job. Clients must not be able to tell the difference.
//
// Several tests open a node inside a subtest, which closes it, and then reopen the same disk to
// simulate a restart.

// dumpTables returns a map from each key on the node to a description of its type, version, expiry
// and value.
func dumpTables(h *harness.Harness) map[string]string {
	all := map[string]string{}
	for _, p := range h.Engine.Present() {
		view := p.Table.NewView()
		for entries := view.Next(nil); len(entries) > 0; entries = view.Next(entries[:0]) {
			for _, e := range entries {
				all[string(e.Key)] += fmt.Sprintf("kind %d version %d expires %d %q", e.Kind, e.Version,
					e.ExpireAt, e.Blob().AppendTo(nil, 0, e.Blob().Len()))
			}
		}
		view.Close()
	}
	return all
}

func TestInPlaceAttempt_LeavesSortedSetsInTheSameFormAfterARestart(t *testing.T) {
	t.Parallel()
	options := harness.Options{Dir: "/data", FS: vfs.NewMem(), Policy: wal.Never}
	var before map[string]string
	t.Run("run", func(t *testing.T) {
		h := harness.New(t, options)
		conn := h.Connect()
		// Run the script twice, because the first call may have to compile it and then runs as a
		// job.
		for score := range 2 {
			const script = `"redis.call('DEL', 'z') redis.call('ZADD', 'z', ARGV[1], ARGV[2])"`
			conn.Exchange(resptest.Inline(fmt.Sprintf("EVAL %s 1 z %d %s", script, score, strings.Repeat("m", 2000))))
		}
		before = dumpTables(h)
	})
	if after := dumpTables(harness.New(t, options)); len(before) != 1 || !maps.Equal(before, after) {
		t.Errorf("after a restart, the tables contain %.100q, want %.100q", after, before)
	}
}

// writeThenCount is a script that writes keys in several partitions, publishes a message, and then
// counts to ARGV[1] in order to take a controllable amount of time.
const writeThenCount = `redis.call('INCR', 'n') redis.call('RPUSH', 'list', 'x') redis.call('DEL', 'old')
redis.call('PUBLISH', 'news', 'x')
for i = 1, tonumber(ARGV[1]) do end
return redis.call('GET', 'n')`

// A long script is rolled back and run again as a job. Its keyspace events, messages and command
// statistics must appear only once.
func TestInPlaceAttempt_RollbackIsInvisibleToObservers(t *testing.T) {
	for name, test := range map[string]struct {
		count int
		// undone is a minimum, because a pause of the process can cause even a short script to be
		// rolled back.
		undone uint64
		// Counting to 300,000 takes too long for an in-place attempt, so it causes a rollback.
	}{"short": {1, 0}, "long": {300_000, 1}} {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, harness.Options{})
			c := h.Connect()
			c.Want("+OK", "SET old 1")
			c.Want(resptest.Any, "SCRIPT LOAD", writeThenCount)
			c.Want("+OK", "CONFIG SET notify-keyspace-events EA")
			// With the setting "EA", each event is published on a channel that is named after the
			// event.
			subscriber := subscribeToAll(h)

			c.Want("1", "EVAL", writeThenCount, 0, test.count)
			if undone := h.Engine.UndoneAttempts(); undone < test.undone {
				t.Errorf("%d attempts were rolled back, want at least %d", undone, test.undone)
			}
			var channels []string
			for _, m := range takeMessages(subscriber, c) {
				channels = append(channels, strings.TrimPrefix(m.channel, "__keyevent@0__:"))
			}
			// The order may vary, because a job's writes are applied in partition order.
			slices.Sort(channels)
			if want := []string{"del", "incrby", "news", "rpush"}; !slices.Equal(channels, want) {
				t.Errorf("the subscriber received messages on %q, want %q", channels, want)
			}
			c.Want(resptest.Contains("cmdstat_rpush:calls=1,"), "INFO commandstats")
		})
	}
}

func TestInPlaceAttempt_IsRolledBackIfTheLogRejectsIt(t *testing.T) {
	h := harness.New(t, harness.Options{Dir: "/data", FS: vfs.NewMem(), Policy: wal.Never})
	c := h.Connect()
	const script = "redis.call('SET', 'filler', string.rep('x', 50000)) return redis.call('INCR', 'n')"
	c.Do("SCRIPT", "LOAD", script)
	// The pipeline writes more data than the log's queue can hold.
	replies := strings.Fields(c.Exchange(strings.Repeat(resptest.Command("EVAL", script, "0"), 200)))
	for i, reply := range replies {
		if reply != fmt.Sprint(":", i+1) {
			t.Fatalf("script %d returned %s, want :%d", i+1, reply, i+1)
		}
	}
	if len(replies) != 200 || h.Engine.UndoneAttempts() == 0 {
		t.Errorf("got %d replies and %d rolled-back attempts, want 200 replies and at least one rollback",
			len(replies), h.Engine.UndoneAttempts())
	}
}

// Concurrent scripts lock two undeclared keys in opposite orders, while the same connections read
// both keys. The scripts must not deadlock, and no read may observe a partially executed script.
func TestInPlaceAttempt_IsAtomicAndDoesNotDeadlock(t *testing.T) {
	h := harness.New(t, harness.Options{})
	const move = "redis.call('DECR', ARGV[1]) redis.call('INCR', ARGV[2]) return 1"
	h.Connect().Exchange("MSET a 0 b 0\r\n" + resptest.Command("SCRIPT", "LOAD", move))
	var wg sync.WaitGroup
	for _, keys := range [][]string{{"a", "b"}, {"b", "a"}, {"a", "b"}, {"b", "a"}} {
		c := h.Connect()
		wg.Go(func() {
			for range 300 {
				reply := resptest.Strings(c.Exchange(resptest.Command("EVAL", move, "0", keys[0], keys[1]) +
					"MGET b a\r\n"))
				if len(reply) != 3 || strings.TrimPrefix(reply[1], "-") != strings.TrimPrefix(reply[2], "-") {
					t.Errorf("EVAL and MGET returned %v, want two values that sum to zero", reply)
					return
				}
			}
		})
	}
	wg.Wait()
	h.Connect().Want([]any{"0", "0"}, "MGET a b")
}

func TestInPlaceAttempt_BacksOffAfterRollbacks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := harness.New(t, harness.Options{})
		c := h.Connect()
		c.Do("SCRIPT", "LOAD", writeThenCount)
		countTo := func(n int) {
			// Wait for other goroutines, because an attempt that finds a key locked does not count
			// toward the backoff.
			synctest.Wait()
			c.Do("EVAL", writeThenCount, 0, n)
		}
		for range 5 {
			countTo(150_000)
		}
		// Because of the backoff, only runs 1, 2 and 5 were attempted in place. After the third
		// failure, the next four runs skip the attempt.
		before := h.Engine.UndoneAttempts()
		for range 100 {
			countTo(1)
		}
		// UndoneAttempts also counts the runs that skipped the attempt because of the backoff.
		if jobs := h.Engine.UndoneAttempts() - before; jobs != 4 {
			t.Errorf("%d of 100 short runs were executed as jobs, want 4", jobs)
		}
	})
}

// When the log is replayed after a restart, each entry's session is checked against the entry's
// timestamp. An in-place attempt must use that same time, rather than the older clock of an idle
// partition. Otherwise, it could acknowledge a write that is lost on restart.
func TestInPlaceAttempt_RejectsAnExpiredSession(t *testing.T) {
	options := harness.Options{Dir: "/data", FS: vfs.NewMem(), Policy: wal.Never}
	var before map[string]string
	t.Run("run", func(t *testing.T) {
		h := harness.New(t, options)
		c := h.ConnectNative()
		req := c.Numbered(1, "EVAL", "return redis.call('INCR', KEYS[1])", "1", "n")
		harness.WantReply(t, "the first write", c.RoundTrip(req), wire.OK, ":1\r\n")
		h.Clock.Advance(command.SessionLifetime)
		req.Sequence++
		if r := c.RoundTrip(req); r.Status != wire.SessionExpired {
			t.Errorf("a write in an expired session returned %v %q, want SESSION_EXPIRED", r.Status, r.Body)
		}
		before = dumpTables(h)
	})
	if after := dumpTables(harness.New(t, options)); !maps.Equal(before, after) {
		t.Errorf("the data changed across a restart:\nbefore: %v\n after: %v", before, after)
	}
}

// A script late in a slow pipeline must compute expiry times from the current time, not from the
// time at which the pipeline arrived.
func TestInPlaceAttempt_LongPipelineDoesNotShortenExpiryTimes(t *testing.T) {
	var h *harness.Harness
	ticking := false
	h = harness.New(t, harness.Options{Server: func(o *server.Options) {
		clock := o.Clock
		o.Clock = func() time.Time { // each reading advances the clock by 20 ms
			if ticking {
				h.Clock.Advance(20 * time.Millisecond)
			}
			return clock()
		}
	}})
	const script = `for i = 1, 60000 do end
local now = redis.call('TIME')
redis.call('SET', 'lock', 'x', 'PX', 500)
return redis.call('PEXPIRETIME', 'lock') - now[1] * 1000 - math.floor(now[2] / 1000) > 300`
	c := h.Connect()
	c.Do("SCRIPT", "LOAD", script)
	ticking = true
	const n = 30
	if got := c.Exchange(strings.Repeat(resptest.Command("EVAL", script, "0"), n)); got != strings.Repeat(":1\r\n", n) {
		t.Errorf("the scripts returned %q, want 1 from each: a 500 ms lock must have more than 300 ms left", got)
	}
}

//go:build integration || long

package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// tablesOf returns everything that the tables have about each key.
func tablesOf(h *harness) map[string]string {
	all := map[string]string{}
	for _, p := range h.engine().present() {
		view := p.Table.NewView()
		for entries := view.Next(nil); len(entries) > 0; entries = view.Next(entries[:0]) {
			for _, e := range entries {
				all[string(e.Key)] += fmt.Sprintf("kind %d version %d expires %d %q", e.Kind, e.Version, e.ExpireAt, e.Value)
			}
		}
		view.Close()
	}
	return all
}

func (h *harness) undone() uint64 { return h.engine().UndoneAttempts() }

// Each command of the conformance files runs in a transaction that needs a workspace. PING lets its direct
// attempt commit. ECHO has it undone, so that a job executes the command a second time.
func TestInPlaceAttempt_HasTheEffectOfAJobAndOfItsLogEntry(t *testing.T) {
	t.Parallel()
	var commands, undone uint64
	commandtest.WalkConformance(t, "../types", func(t *testing.T, path string) {
		options := harnessOptions{dir: "/data", fs: vfs.NewMem(), policy: wal.Never}
		var before map[string]string
		t.Run("run", func(t *testing.T) {
			h := newHarness(t, options)
			direct := h.connect()
			job := newHarness(t, harnessOptions{}).connect()
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				for line := range strings.Lines(d.Input) {
					line = "MULTI\r\n" + strings.TrimSuffix(line, "\n")
					got, want := direct.send(line+"\r\nPING x\r\nEXEC\r\n"), job.send(line+"\r\nECHO x\r\nEXEC\r\n")
					if got != want && !strings.Contains(strings.ToUpper(line), "RAND") {
						t.Errorf("%q: %q, but a job answers %q", line, got, want)
					}
					commands++
				}
				return d.Expected
			})
			before = tablesOf(h)
			undone += h.undone()
		})
		if after := tablesOf(newHarness(t, options)); !maps.Equal(before, after) {
			for key := range maps.Keys(before) {
				if before[key] != after[key] {
					t.Errorf("%q was %.200s\nafter a restart: %.200s", key, before[key], after[key])
				}
			}
			t.Errorf("%d keys before the restart, %d after it", len(before), len(after))
		}
	})
	if undone > commands/2 { // errors of commands are left to jobs
		t.Errorf("%d of %d attempts were undone", undone, commands)
	}
}

// writeThen writes keys of several partitions and publishes. Then it counts to ARGV[1].
const writeThen = `redis.call('INCR', 'n') redis.call('RPUSH', 'list', 'x') redis.call('DEL', 'old')
redis.call('PUBLISH', 'news', 'x')
for i = 1, tonumber(ARGV[1]) do end
return redis.call('GET', 'n')`

func TestInPlaceAttempt_ObserversSeeNothingThatIsUndone(t *testing.T) {
	for name, test := range map[string]struct {
		count  string
		undone uint64 // at least; a pause of the process can undo a short script, too
	}{"short": {"1", 0}, "long": {"300000", 1}} {
		t.Run(name, func(t *testing.T) {
			h, c := scriptClient(t, harnessOptions{})
			ctx := t.Context()
			c.Set(ctx, "old", 1, 0)
			c.ScriptLoad(ctx, writeThen)
			c.ConfigSet(ctx, "notify-keyspace-events", "EA")
			subscriber := c.PSubscribe(ctx, "*")
			defer subscriber.Close()
			if _, err := subscriber.Receive(ctx); err != nil {
				t.Fatal(err)
			}
			if got, err := c.Eval(ctx, writeThen, nil, test.count).Int(); got != 1 || h.undone() < test.undone {
				t.Errorf("the script answers %d, %v, and %d attempts were undone", got, err, h.undone())
			}
			c.Publish(ctx, "end", "")
			var heard []string
			for !slices.Contains(heard, "end") {
				m, err := subscriber.ReceiveMessage(ctx)
				if err != nil {
					t.Fatal(err)
				}
				heard = append(heard, strings.TrimPrefix(m.Channel, "__keyevent@0__:"))
			}
			slices.Sort(heard) // a job's partitions are applied in the order of their numbers
			if got := strings.Join(heard, " "); got != "del end incrby news rpush" {
				t.Errorf("the subscriber hears: %s", got)
			}
			if info := c.Info(ctx, "commandstats").Val(); !strings.Contains(info, "cmdstat_rpush:calls=1,") {
				t.Errorf("the statistics are %s", info)
			}
		})
	}
}

func TestInPlaceAttempt_IsUndoneIfTheLogRefusesIt(t *testing.T) {
	h := newHarness(t, harnessOptions{dir: "/data", fs: vfs.NewMem(), policy: wal.Never})
	c := h.connect()
	const script = "redis.call('SET', 'filler', string.rep('x', 50000)) return redis.call('INCR', 'n')"
	c.send(asRequest("SCRIPT", "LOAD", script))
	// One pipeline writes more than the log's queue takes.
	replies := strings.Fields(c.send(strings.Repeat(asRequest("EVAL", script, "0"), 200)))
	for i, reply := range replies {
		if reply != fmt.Sprint(":", i+1) {
			t.Fatalf("script %d answers %s", i+1, reply)
		}
	}
	if len(replies) != 200 || h.undone() == 0 {
		t.Errorf("%d replies, and %d attempts were undone", len(replies), h.undone())
	}
}

// Scripts lock undeclared keys in opposite orders, beside readers of both keys.
func TestInPlaceAttempt_NeitherDeadlocksNorShowsHalfOfAScript(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	const move = "redis.call('DECR', ARGV[1]) redis.call('INCR', ARGV[2]) return 1"
	h.connect().send("MSET a 0 b 0\r\n" + asRequest("SCRIPT", "LOAD", move))
	var all sync.WaitGroup
	for _, keys := range [][]string{{"a", "b"}, {"b", "a"}, {"a", "b"}, {"b", "a"}} {
		c := h.connect()
		all.Go(func() {
			for range 300 {
				reply := strings.Fields(words(c.send(asRequest("EVAL", move, "0", keys[0], keys[1]) + "MGET b a\r\n")))
				if len(reply) != 4 || strings.TrimPrefix(reply[2], "-") != strings.TrimPrefix(reply[3], "-") {
					t.Errorf("a reader sees %v", reply)
					return
				}
			}
		})
	}
	all.Wait()
	if got := words(h.connect().send("MGET a b\r\n")); got != "*2 0 0" {
		t.Errorf("in the end: %s", got)
	}
}

func TestInPlaceAttempt_IsSkippedForAWhileAfterItWasWasted(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	c := h.connect()
	c.send(asRequest("SCRIPT", "LOAD", writeThen))
	for range 5 {
		c.send(asRequest("EVAL", writeThen, "0", "150000"))
	}
	// The attempts were runs 1, 2 and 5. The last one is followed by four jobs.
	before := h.undone()
	for range 100 {
		c.send(asRequest("EVAL", writeThen, "0", "1"))
	}
	if jobs := h.undone() - before; jobs < 4 || jobs > 50 {
		t.Errorf("%d of 100 short runs were jobs", jobs)
	}
}

// A restart checks the session of an entry at the entry's time. The attempt must not use the older time of
// an idle partition instead.
func TestInPlaceAttempt_OfAnExpiredSessionIsNotAcknowledgedAndThenLost(t *testing.T) {
	options := harnessOptions{dir: "/data", fs: vfs.NewMem(), policy: wal.Never}
	var before map[string]string
	t.Run("run", func(t *testing.T) {
		h := newHarness(t, options)
		c := h.connectNative()
		req := c.numbered(1, "EVAL", "return redis.call('INCR', KEYS[1])", "1", "n")
		expect(t, "the first write", c.roundTrip(req), wire.OK, ":1\r\n")
		h.clock.Advance(command.SessionLifetime)
		req.Sequence++
		if r := c.roundTrip(req); r.Status != wire.SessionExpired {
			t.Errorf("the write of the expired session gets %v %q", r.Status, r.Body)
		}
		before = tablesOf(h)
	})
	if after := tablesOf(newHarness(t, options)); !maps.Equal(before, after) {
		t.Errorf("%v before the restart, %v after it", before, after)
	}
}

func TestInPlaceAttempt_LongPipelineDoesNotShortenExpiryTimes(t *testing.T) {
	var h *harness
	passes := false
	h = newHarness(t, harnessOptions{server: func(o *Options) {
		clock := o.Clock
		o.Clock = func() time.Time { // each TIME takes 20 ms
			if passes {
				h.clock.Advance(20 * time.Millisecond)
			}
			return clock()
		}
	}})
	const script = `for i = 1, 60000 do end
local now = redis.call('TIME')
redis.call('SET', 'lock', 'x', 'PX', 500)
return redis.call('PEXPIRETIME', 'lock') - now[1] * 1000 - math.floor(now[2] / 1000) > 300`
	c := h.connect()
	c.send(asRequest("SCRIPT", "LOAD", script))
	passes = true
	const n = 30
	if got := c.send(strings.Repeat(asRequest("EVAL", script, "0"), n)); got != strings.Repeat(":1\r\n", n) {
		t.Errorf("some locks last less than 300 of their 500 ms: %q", got)
	}
}

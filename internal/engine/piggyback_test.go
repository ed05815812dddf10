//go:build integration || long

package engine_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests piggybacked commands. In a cluster, scripts that share keys run one after another
// in a queue called a lane, and must run again if another write changes those keys before they
// commit. Job queue workers pop from the same keys all the time, so their commands are run in the
// lane as well (piggybacked) instead of going straight to the log as direct writes.
//
// The pipedLane fixture, l, is a connection to a leader whose Raft commits the test controls:
//   - eval sends a script, in which r is short for redis.call, without waiting for the reply.
//   - awaitAppend(n) waits until n log entries are proposed but not committed.
//   - sendFromOther(n, ...) sends a command from another client, which becomes the nth such entry.
//   - finish commits everything and checks the replies.
//
// Numbered(n, ...) builds a request with the sequence number n. The bubble functions run a test
// with a fake clock and a simulated network.

// A queue worker's pops and acknowledgments are piggybacked on the lane of the scripts that use the
// same keys. A script that runs while they are uncommitted must therefore not conflict with them,
// and runs only once.
func TestLane_PiggybackedPopsDoNotConflictWithScripts(t *testing.T) {
	const (
		push = "r('RPUSH', '{a}q', 1, 2)"
		zadd = "r('ZADD', '{a}q', 1, 'x', 2, 'y')"
		xadd = "r('XADD', '{a}q', 1, 'f', 'v') r('XGROUP', 'CREATE', '{a}q', 'g', 0)"
	)
	for _, c := range []struct{ fill, pop, acknowledge string }{
		{push, "BLPOP {a}empty {a}q 0", ""},
		{push, "BLMPOP 0 1 {a}q LEFT", ""},
		{push, "BLMOVE {a}q {a}active LEFT LEFT 0", "LSET {a}active 0 done"},
		{zadd, "BZPOPMIN {a}q 0", ""},
		{xadd, "XREADGROUP GROUP g c BLOCK 0 STREAMS {a}q >", "XACK {a}q g 1"},
	} {
		bubble.Run(t, c.pop, func(t *testing.T) {
			l := newPipedLane(t)
			// Fill the queue from a script, in which r is short for redis.call, and commit it.
			l.eval(c.fill + " return 0")
			l.finish(0)
			// Send the worker's commands, and leave their entries uncommitted.
			l.sendFromOther(1, strings.Fields(c.pop)...)
			if c.acknowledge != "" {
				worker := l.Harness.ConnectNative()
				worker.TryRequest(worker.Numbered(1, strings.Fields(c.acknowledge)...))
				l.awaitAppend(2)
			}
			before := l.logged.Load()
			l.evalAndAwaitRun("r('EXISTS', '{a}q', '{a}active') return r('INCR', '{a}n')")
			l.finish(1)
			// Each run of a script logs one line, so l.logged counts the runs.
			if runs := l.logged.Load() - before; runs != 1 {
				t.Errorf("the script ran %d times, want once", runs)
			}
		})
	}
}

// While a piggybacked BLPOP is in flight, a later BLPOP that would be a direct write must not
// overtake it.
func TestBLPop_DoesNotOvertakeAPopInTheLane(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newPipedLane(t)
		l.eval("return r('RPUSH', '{a}q', 1, 2)")
		l.finish(2)
		l.Send("BLPOP", "{a}q", 0)
		l.awaitAppend(1)
		l.sendFromOther(2, "PERSIST", "{a}q") // makes later pops direct writes
		late := l.Harness.ConnectNative()
		if got := late.One(late.TryRequest(late.Numbered(1, "BLPOP", "{a}q", "0"))); got.Status != wire.Busy {
			t.Errorf("the second BLPOP returned status %v, want BUSY", got.Status)
		}
		l.finish([]any{"{a}q", "1"})
	})
}

// Piggybacking must be invisible to clients of a real cluster. The first argument of do is a
// sequence number, and repeating one makes the request a retry.
func TestBLPop_OnKeysUsedByScriptsInACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		h := newCluster(t)[0]
		key, _ := ledKey(t, h)
		plain := h.Connect()
		push := func(elements ...any) {
			args := append([]any{"EVAL", "return redis.call('RPUSH', KEYS[1], unpack(ARGV))", 1, key}, elements...)
			plain.Want(resptest.AnyInt, args...)
		}
		bubble.Step(t, "a retry may use a different strategy", func(t *testing.T) {
			c := newNativeClient(h)
			push("a", "b")
			resptest.Check(t, c.do(1, "BLPOP", key, "0"), []any{key, "a"})
			plain.Want(0, "PERSIST", key) // makes later pops direct writes
			resptest.Check(t, c.do(1, "BLPOP", key, "0"), []any{key, "a"})
			resptest.Check(t, c.do(2, "BLPOP", key, "0"), []any{key, "b"})
			push("c")
			resptest.Check(t, c.do(2, "BLPOP", key, "0"), []any{key, "b"})
			// The retry above returned its stored reply, so "c" is still in the list.
			plain.Want([]any{"c"}, "LPOP", key, 9)
		})
		bubble.Step(t, "clients are served in arrival order", func(t *testing.T) {
			workers := []*resptest.Client{h.Dial(), h.Dial(), h.Dial()}
			for i, w := range workers {
				w.Send("BLPOP", key, 0)
				h.AwaitBlocked(int64(i + 1))
			}
			elements := []any{"a", "b", "c"}
			push(elements...)
			for i, w := range workers {
				w.WantNext([]any{key, elements[i]})
			}
		})
		bubble.Step(t, "large elements are popped directly", func(t *testing.T) {
			large := strings.Repeat("x", 512<<10)
			plain.Want(1, "RPUSH", key, large)
			plain.Want(2, "RPUSH", key, large)
			push("rest")
			c := newNativeClient(h)
			c.session[8] = 1 // use a different session than the first step
			pop := []string{"BLMPOP", "0", "1", key, "LEFT", "COUNT", "2"}
			// The piggybacked attempt is rejected because its reply is too large. The retry runs as
			// a direct write.
			if got := c.do(1, pop...); !strings.HasPrefix(got, "BUSY") {
				t.Fatalf("the first attempt returned %.80q, want BUSY", got)
			}
			resptest.Check(t, c.do(1, pop...), []any{key, []any{large, large}})
			plain.Want(1, "LLEN", key)
		})
	})
}

// A producer script pushes to a queue while a worker moves its elements to a list in another
// partition. The worker's transactions should only rarely force the script to run again.
func TestLane_CrossPartitionPopsRarelyConflictWithScripts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		logged := new(lineCounter)
		nodes := harness.Cluster(t, harness.Options{
			Policy: wal.EverySec,
			Server: func(o *server.Options) { o.Logger = slog.New(slog.NewTextHandler(logged, nil)) },
		}, nil)
		producer := leaderOf(nodes, 1).Connect()
		worker := leaderOf(nodes, 0).ConnectNative()
		queue := nodes[0].KeyIn(1)
		const calls = 60
		const push = "redis.log(redis.LOG_WARNING, 'runs') return redis.call('RPUSH', KEYS[1], 1)"
		producer.Want(2*calls, "RPUSH "+queue+strings.Repeat(" 1", 2*calls))
		var working sync.WaitGroup
		working.Go(func() {
			for range 2 * calls {
				worker.RoundTrip(harness.Command(0, 2, "BRPOPLPUSH", queue, nodes[0].KeyIn(2), "0"))
			}
		})
		before := logged.Load()
		for range calls {
			producer.Want(resptest.AnyInt, "EVAL", push, 1, queue)
		}
		working.Wait()
		producer.Want(calls, "LLEN", queue)
		if runs := logged.Load() - before; runs > calls+calls/4 {
			t.Errorf("%d calls ran the script %d times, want at most 1.25 runs per call", calls, runs)
		}
	})
}

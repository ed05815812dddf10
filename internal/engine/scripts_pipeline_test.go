package engine_test

import (
	"encoding/binary"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests pipelined commits. Scripts that share keys are queued in a lane, which runs them
// in batches on copies of the keys. Each batch becomes one log entry, which takes effect only if
// the copied keys are still unchanged; otherwise its scripts run again. In a cluster, a lane starts
// its next batch without waiting for Raft to commit the previous entry.
//
// A typical test sends scripts with eval, waits for their entries with awaitAppend, and then calls
// finish to commit everything and check the replies.

// pipedLane is a connection to a leader whose Raft commits are controlled by the test. All of its
// scripts use keys in the same partition, so they run in one lane.
type pipedLane struct {
	*harness.Conn
	peer   *harness.Peer
	logged *lineCounter
}

// lineCounter is an io.Writer that counts log lines. Scripts call redis.log so that a test can
// count how often they have run.
type lineCounter struct{ atomic.Int32 }

func (c *lineCounter) Write(line []byte) (int, error) {
	c.Add(1)
	return len(line), nil
}

// newPipedLane returns a pipedLane on a new node. It must be called inside a synctest bubble. On
// the real clock, a short pause of the process could make a script count as slow, and a slow script
// waits for the commits in flight, which the test is holding back.
func newPipedLane(t *testing.T) *pipedLane {
	logged := new(lineCounter)
	h, p := harness.NewWithPeer(t,
		harness.Options{Server: func(o *server.Options) { o.Logger = slog.New(slog.NewTextHandler(logged, nil)) }})
	// Fail any remaining proposals, so that a failed test does not leave the lane waiting.
	t.Cleanup(func() {
		p.SetLeader("gone:1", 0, 1, 2, 3, 4, 5, 6, 7)
		for _, writes := p.Waiting(); writes > 0; writes-- {
			p.Fail(partition.ErrUnknownOutcome)
		}
	})
	c := h.Connect()
	// Warm up the connection, which may have more scripts pending once it has received some small
	// replies.
	for range 16 {
		c.Do("EVAL", "return 1", "1", "{a}")
	}
	return &pipedLane{c, p, logged}
}

// awaitAppend waits until n entries are in flight, and then assigns a log index to the last one, as
// Raft would.
func (l *pipedLane) awaitAppend(n int) {
	l.T.Helper()
	var writes int
	suite.Eventually(l.T, "an entry is proposed", func() bool {
		_, writes = l.peer.Waiting()
		return writes >= n
	})
	if writes != n {
		l.T.Fatalf("%d entries are in flight, want %d", writes, n)
	}
	l.peer.Append()
}

// eval sends a script without waiting for its reply. Within the script, r is an alias for
// redis.call.
func (l *pipedLane) eval(script string) {
	l.Send("EVAL", "local r = redis.call "+script, "1", "{a}")
}

// evalAndAwaitRun is like eval, but waits until the script has started its first run.
func (l *pipedLane) evalAndAwaitRun(script string) {
	before := l.logged.Load()
	l.eval("redis.log(redis.LOG_WARNING, 'runs') " + script)
	suite.Eventually(l.T, "the script runs", func() bool { return l.logged.Load() > before })
}

// settle runs scripts in another partition to give the lane time to act. Tests call it before they
// check that the lane has not proposed another entry.
func (l *pipedLane) settle() {
	c := l.Harness.Connect()
	for range 20 {
		c.Do("EVAL", "return 1", "1", "{b}")
	}
}

// sendFromOther sends a command from another client, and waits until it is the nth entry in flight.
func (l *pipedLane) sendFromOther(n int, args ...string) {
	l.Harness.Connect().TryRaw(resptest.Command(args))
	l.awaitAppend(n)
}

// finish commits all entries, grants all read barriers, and checks that the connection receives the
// replies in want.
func (l *pipedLane) finish(want ...any) {
	l.T.Helper()
	got := ""
	suite.Eventually(l.T, "all replies arrive", func() bool {
		if reads, writes := l.peer.Waiting(); writes > 0 {
			l.peer.Commit(1)
		} else if reads > 0 {
			l.peer.Grant(0, nil)
		}
		got += l.Ready()
		return l.Session.Queue.Open == 0
	})
	resptest.Check(l.T, got+l.Take(), want...)
}

// wantEntries checks the total number of entries that have been proposed.
func (l *pipedLane) wantEntries(want int) {
	l.T.Helper()
	if got := l.peer.Proposed(); got != want {
		l.T.Errorf("%d entries were proposed, want %d", got, want)
	}
}

func TestLane_ProposesTheNextBatchBeforeTheLastOneIsCommitted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newPipedLane(t)
		l.eval("r('RPUSH', '{a}list', 5, 6) r('SET', '{a}gone', 1) return r('INCR', '{a}n')")
		l.awaitAppend(1)
		l.eval("r('DEL', '{a}gone') r('INCR', '{a}n') return tonumber(r('LPOP', '{a}list'))")
		l.awaitAppend(2)
		// Each digit of the result, 103, shows one uncommitted write of the earlier scripts.
		l.eval("return r('INCR', '{a}n') + 10 * r('EXISTS', '{a}gone') + 100 * r('LLEN', '{a}list')")
		l.awaitAppend(3)
		if got := l.Ready(); got != "" {
			t.Errorf("received %q before the commit, want no reply", got)
		}
		l.finish(1, 5, 103)
		l.wantEntries(3)
	})
}

// A lane has at most eight entries in flight. Further scripts wait for a commit.
func TestLane_LimitsTheBatchesInFlight(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newPipedLane(t)
		for i := range 8 {
			l.eval("return r('INCR', '{a}n')")
			l.awaitAppend(i + 1)
		}
		for range 3 {
			l.eval("return r('INCR', '{a}n')")
			l.settle()
		}
		l.wantEntries(8)
		l.finish(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)
	})
}

func TestLane_LimitsTheBytesInFlight(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newPipedLane(t)
		// Each script creates a new value of 1.5 MB. With two of them in flight, the third must
		// wait.
		const large = "return r('SETRANGE', '{a}' .. r('INCR', '{a}n'), 1500000, 'x')"
		for i := range 2 {
			l.eval(large)
			l.awaitAppend(i + 1)
		}
		l.eval(large)
		l.settle()
		l.wantEntries(2)
		l.finish(1500001, 1500001, 1500001)
	})
}

// A pipelined batch of jobs is based on the uncommitted writes of the previous batch. If the
// previous batch fails its checks, the later one must fail and run again as well.
func TestLane_BatchFailsIfThePreviousBatchFails(t *testing.T) {
	// The second script finds the lock missing regardless of whether the first script or the other
	// client deleted it, so its own version check cannot detect the first script's failure.
	const claim = "return r('SETNX', '{a}lock', 2)"
	bubble.Run(t, "previous batch writes another key", func(t *testing.T) {
		l := newPipedLane(t)
		l.eval("return r('SETNX', '{a}lock', 1)")
		l.finish(1)
		l.sendFromOther(1, "DEL", "{a}lock")
		l.eval("r('INCR', '{a}n') return r('DEL', '{a}lock')")
		l.awaitAppend(2)
		l.eval(claim)
		l.awaitAppend(3)
		l.finish(0, 1)
	})
	bubble.Run(t, "previous batch only deletes", func(t *testing.T) {
		l := newPipedLane(t)
		l.eval("return r('SETNX', '{a}lock', 1)")
		l.finish(1)
		l.sendFromOther(1, "DEL", "{a}lock")
		l.eval("return r('DEL', '{a}lock')")
		l.awaitAppend(2)
		l.eval(claim)
		l.settle()
		l.finish(0, 1)
	})
}

// Another client's SET precedes both scripts in the log, but the first script runs before it is
// applied. Both scripts must run again and increment the new value.
func TestLane_ChecksTheIndexAssignedByRaft(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newPipedLane(t)
		l.sendFromOther(1, "SET", "{a}n", "100")
		l.eval("return r('INCR', '{a}n')")
		l.awaitAppend(2)
		l.eval("return r('INCR', '{a}n')")
		l.awaitAppend(3)
		l.finish(101, 102)
	})
}

func TestLane_ReadWaitsForObservedWritesAndIsNotLogged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newPipedLane(t)
		l.sendFromOther(1, "SET", "{a}n", "100")
		l.eval("return r('INCR', '{a}n')")
		l.awaitAppend(2)
		l.evalAndAwaitRun("return tonumber(r('GET', '{a}n'))")
		// The read saw an increment that then failed its check, so it must run again and return 101
		// too.
		l.finish(101, 101)

		l.eval("return r('INCR', '{a}n')")
		l.awaitAppend(1)
		l.evalAndAwaitRun("return tonumber(r('GET', '{a}n'))")
		if got := l.Ready(); got != "" {
			t.Errorf("received %q before the commit, want no reply", got)
		}
		l.finish(102, 102)
		l.wantEntries(4) // the SET, the first INCR twice, and the second INCR
	})
}

// A batch of jobs whose entry only stores a reply for retries must neither stall the pipeline nor
// break the dependency between the batches before and after it.
func TestLane_ReplyOnlyBatchDoesNotStallThePipeline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newPipedLane(t)
		l.sendFromOther(1, "SET", "{a}n", "100")
		l.eval("return r('INCR', '{a}n')")
		l.awaitAppend(2)

		poll := harness.Command(0, 2, "EVAL", "return redis.call('GET', KEYS[1])", "1", "{a}queue")
		poll.Flags = wire.FlagSession
		poll.Sequence = 1
		binary.BigEndian.PutUint64(poll.Session[:], uint64(l.Harness.Server.NowMs()))
		l.Harness.ConnectNative().TryRequest(poll)
		l.awaitAppend(3)

		// This script must still fail, and run again, when the first script's entry fails.
		l.eval("return r('INCR', '{a}other') + r('INCR', '{a}n')")
		l.awaitAppend(4)
		// After both have run again, the first script returns 101, and the last returns 1 + 102.
		l.finish(101, 103)
	})
}

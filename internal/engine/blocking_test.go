package engine_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests blocking commands such as BLPOP and XREAD BLOCK from a client's point of view.
//
// Most tests run on a standalone node. Those that call harness.NewWithPeer replace Raft with a
// fake, p, on which a write stays pending until the test calls p.Commit or p.Fail. In those tests,
// Try sends a command and Ready collects replies. Neither one waits, so an empty result means that
// there is no reply yet.

// Each case blocks a client on empty keys, performs writes from another connection, and checks the
// reply. A PING that is pipelined behind the blocking command must not be executed until that
// command has completed.
func TestBlockingCommands_WaitForAnElement(t *testing.T) {
	entry := func(key, id string) []any { return []any{streamEntry(key, id, []any{"f", "v"})} }
	cases := []struct {
		request string
		writes  []string
		want    any
	}{
		{"BLPOP a b 0", []string{"RPUSH b 1 2"}, []any{"b", "1"}},
		{"BRPOP a b 0", []string{"RPUSH a 1 2"}, []any{"a", "2"}},
		{"BLMOVE a b LEFT RIGHT 0", []string{"RPUSH a 1 2"}, "1"},
		{"BRPOPLPUSH a b 0", []string{"RPUSH a 1 2"}, "2"},
		// BLMOVEM moves several elements. COUNT 3 accepts fewer than three, but EXACTLY 3 waits for
		// all of them.
		{"BLMOVEM a b LEFT RIGHT 0 COUNT 3 BULK", []string{"RPUSH a 1 2"}, []any{"1", "2"}},
		{"BLMOVEM a b LEFT RIGHT 0 EXACTLY 3 BULK", []string{"RPUSH a 1", "RPUSH a 2", "RPUSH a 3 4"},
			[]any{"1", "2", "3"}},
		{"BLMPOP 0 2 a b LEFT COUNT 2", []string{"RPUSH b 1 2 3"}, []any{"b", []any{"1", "2"}}},
		{"BZPOPMIN a b 0", []string{"ZADD b 2 y 1.5 x"}, []any{"b", "x", "1.5"}},
		{"BZPOPMAX a b 0", []string{"ZADD b 2 y 1.5 x"}, []any{"b", "y", "2"}},
		{"BZMPOP 0 1 a MAX COUNT 2", []string{"ZADD a 2 y 1.5 x"},
			[]any{"a", []any{[]any{"y", "2"}, []any{"x", "1.5"}}}},
		{"XREAD BLOCK 0 STREAMS a b $ $", []string{"XADD b 5-1 f v"}, entry("b", "5-1")},
		{"XREAD BLOCK 0 STREAMS a 5-1", []string{"XADD a 5-1 f old", "XADD a 5-2 f v"}, entry("a", "5-2")},
		{"BLPOP a 0", []string{`EVAL "redis.call('del', 'a') return redis.call('rpush', 'a', 3)" 1 a`},
			[]any{"a", "3"}},
		{"BLPOP a 0", []string{"MULTI", "RPUSH a 1", "RPUSH a 2", "EXEC"}, []any{"a", "1"}},
		// A value of a different type does not unblock the client.
		{"BLPOP a 0", []string{"SADD b 1", "ZADD a 1 x", "DEL a", "RPUSH a 1"}, []any{"a", "1"}},
		{"BLPOP a 0", []string{"SELECT 1", "RPUSH a 1", "SWAPDB 0 1", "SELECT 0"}, []any{"a", "1"}},
	}
	onPolicies(t, func(t *testing.T, h *harness.Harness) {
		writer := h.Dial()
		for _, test := range cases {
			t.Log(test.request, test.writes)
			c := h.Dial()
			writer.Want(resptest.AnyInt, "DEL a b")
			c.SendAll(test.request, "PING")
			h.AwaitBlocked(1)
			writer.DoAll(test.writes...)
			c.WantNext(test.want, "+PONG")
		}
	})
}

// A client that is waiting for exactly two elements must not prevent a later client from taking a
// single element.
func TestBLMoveM_WaitingForMoreElementsDoesNotDelayOtherClients(t *testing.T) {
	onPolicies(t, func(t *testing.T, h *harness.Harness) {
		batch := h.Dial()
		single := h.Dial()
		pusher := h.Dial()
		batch.Send("BLMOVEM a b LEFT RIGHT 0 EXACTLY 2 BULK")
		h.AwaitBlocked(1)
		single.Send("BLPOP a 0")
		h.AwaitBlocked(2)
		pusher.Want(1, "RPUSH a 1")
		single.WantNext([]any{"a", "1"})
		pusher.Pipelined(func(p *resptest.Pipeline) {
			p.Want(1, "RPUSH a 2")
			p.Want(2, "RPUSH a 3")
		})
		batch.WantNext([]any{"2", "3"})
	})
}

// streamEntry returns the element of an XREAD reply for a stream with one entry.
func streamEntry(key string, entry ...any) []any { return []any{key, []any{entry}} }

// XREADGROUP with the CLAIM option must wake up when a pending entry becomes claimable, either
// because it has been idle for long enough or because XNACK has released it.
func TestXReadGroup_WaitsUntilAnEntryCanBeClaimed(t *testing.T) {
	claimed := func(idleMs any, deliveries int) []any {
		return []any{streamEntry("s", "1-1", []any{"f", "v"}, idleMs, deliveries)}
	}
	onPolicies(t, func(t *testing.T, h *harness.Harness) {
		c := h.Dial()
		other := h.Dial()
		// Create one entry, and make it pending for consumer a. The group has no new entries to
		// deliver.
		other.Want("1-1", "XADD s 1-1 f v")
		other.Want("+OK", "XGROUP CREATE s g $")
		other.Want([]any{"1-1"}, "XCLAIM s g a 0 1-1 FORCE JUSTID")

		// Consumer b claims the entry once it has been idle for 5 ms.
		c.Send("XREADGROUP GROUP g b BLOCK 0 CLAIM 5 STREAMS s >")
		h.AwaitBlocked(1)
		h.Clock.Advance(5 * time.Millisecond) // time passes, but no key changes
		c.WantNext(claimed(5, 1))
		h.AwaitBlocked(0)

		// The entry can never be idle for this long, so only XNACK can make it claimable.
		c.Send("XREADGROUP GROUP g c BLOCK 0 CLAIM 9223372036854775807 STREAMS s >")
		h.AwaitBlocked(1)
		other.Want(1, "XNACK s g FAIL IDS 1 1-1")
		c.WantNext(claimed(resptest.AnyInt, 2))
	})
}

func TestBlockingCommands_ReplyImmediatelyIfPossible(t *testing.T) {
	onPolicies(t, func(t *testing.T, h *harness.Harness) {
		c := h.Dial()
		c.Pipelined(func(p *resptest.Pipeline) {
			p.Want(5, "RPUSH a 1 2 3 4 5")
			p.Want("+OK", "SET s x")
		})
		c.Pipelined(func(p *resptest.Pipeline) {
			p.Want([]any{"a", "1"}, "BLPOP none a 0")
			p.Want([]any{"a", "5"}, "BRPOP a none 0")
			p.Want([]any{"a", "2"}, "BLPOP a s 0")
		})
		c.Pipelined(func(p *resptest.Pipeline) {
			p.Want("-WRONGTYPE...", "BLPOP none s a 0")
			p.Want("-ERR timeout is not a float...", "BLPOP a x")
			p.Want("-ERR timeout is negative...", "BLPOP a -1")
			p.Want("-ERR timeout is out of range...", "BLPOP a 0x7FFFFFFFFFFFFF")
			p.Want("-ERR syntax...", "BLMPOP 0 1 none UP")
		})
		// Blocking commands never block inside a transaction or a script.
		c.Pipelined(func(p *resptest.Pipeline) {
			p.Want("+OK", "MULTI")
			p.Want("+QUEUED", "BLPOP none 0")
			p.Want("+QUEUED", "BLPOP a none 0")
			p.Want("+QUEUED", "BLMOVE none a LEFT LEFT 0")
			p.Want([]any{resptest.NilArray, []any{"a", "3"}, nil}, "EXEC")
		})
		c.Want(nil, `EVAL "return redis.call('blpop', 'none', 0)" 1 none`)
		c.Want([]any{"a", "4"}, `EVAL "return redis.call('blpop', 'a', 0)" 1 a`)
	})
}

func TestBLPop_ServesClientsInOrderOfArrival(t *testing.T) {
	onPolicies(t, func(t *testing.T, h *harness.Harness) {
		const n = 20
		other := h.Dial()
		var clients [n]*resptest.Client
		for i := range clients {
			clients[i] = h.Dial()
			// A client is counted as blocked slightly before it joins the key queues. Each client
			// also waits for a key of its own, so that the test can tell when it has joined.
			clients[i].Send(fmt.Sprintf("BLPOP a b own-%d 0", i))
			suite.Eventually(t, fmt.Sprint("the queueing of client ", i), func() bool {
				// Expect the keys "a" and "b", plus one key for each of the i+1 clients.
				keys, _ := h.Engine.AwaitedKeys(0)
				return keys == i+3
			})
		}
		for i := 0; i < n; i += 2 {
			other.Want(resptest.AnyInt, fmt.Sprintf("RPUSH a %d %d", i, i+1))
			// Both clients are woken, and either one may pop first.
			for k := i; k < i+2; k++ {
				clients[k].WantNext([]any{"a", resptest.Any})
			}
		}
		other.Want(0, "LLEN a")
	})
}

// This test drives a blocked client through four situations in a cluster: a successful pop, a pop
// that loses a race, a pop with an unknown outcome, and a change of leader.
func TestBLPop_BlockedClientFollowsTheLeader(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	pusher := h.Connect()
	block := func() {
		t.Helper()
		if got := c.Try("BLPOP a 0"); got != "" {
			t.Fatalf("BLPOP on an empty list returned %q, want it to block", got)
		}
	}
	push := func() {
		pusher.Try("RPUSH a 1")
		p.Commit(1)
		pusher.Ready()
	}
	block()
	push()
	c.Ready() // the client was woken and has proposed its pop
	p.Commit(1)
	resptest.Check(t, c.Ready(), []any{"a", "1"})

	block()
	push()
	// Pop from a third connection, because the pushing connection would wait for the blocked
	// client.
	h.Connect().Try("LPOP a")
	c.Ready()
	p.Commit(2) // the other client's pop commits first
	if got := c.Ready(); got != "" {
		t.Fatalf("the blocked client received %q, want no reply yet", got)
	}
	push()
	c.Ready()
	// Third, the pop may or may not have been applied, so the client must get an error rather than
	// block again.
	p.Fail(partition.ErrUnknownOutcome, h.Engine.Partition([]byte("a")).Number)
	if got := c.Ready(); !strings.HasPrefix(got, "-UNKNOWN") && !strings.HasPrefix(got, "-ERR") {
		t.Errorf("the blocked client received %q, want an UNKNOWN or ERR error", got)
	}
	// The failed pop left its element behind. Delete the list so that BLPOP blocks again.
	p.Node.PartitionSet().Writer.Submit(h.Engine.Partition([]byte("a")), h.Server.NowMs(),
		command.AppendDelete(command.Begin(nil), []byte("a"), command.DeleteOp{}), nil)

	block()
	// Fourth, a blocked client is redirected if another node becomes the leader.
	p.SetLeader("10.0.0.2:8342", h.Engine.Partition([]byte("a")).Number)
	h.Server.Messaging.CheckLeaders()
	resptest.Check(t, c.Ready(), "-MOVED ...")
	p.SetLeader("", h.Engine.Partition([]byte("a")).Number)
	p.Change(func() { delete(p.LeaderErrors, h.Engine.Partition([]byte("a")).Number) })
	block()
	// If the partition has no known leader, the client is unblocked with an error instead.
	p.RemoveLeader(h.Engine.Partition([]byte("a")).Number)
	h.Server.Messaging.CheckLeaders()
	resptest.Check(t, c.Ready(), "-UNBLOCKED ...")
	if n := h.Server.Stats.BlockedClients.Load(); n != 0 {
		t.Errorf("BlockedClients = %d, want 0", n)
	}
}

func TestXRead_ConsumersWaitForEntries(t *testing.T) {
	onPolicies(t, func(t *testing.T, h *harness.Harness) {
		other := h.Dial()
		other.Want("+OK", "XGROUP CREATE s g $ MKSTREAM")
		c := h.Dial()
		d := h.Dial()
		c.Send("XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s >")
		h.AwaitBlocked(1)
		d.Send("XREADGROUP GROUP g d COUNT 1 BLOCK 0 STREAMS s >")
		h.AwaitBlocked(2)
		other.Pipelined(func(p *resptest.Pipeline) {
			p.Want("1-1", "XADD s 1-1 f 1")
			p.Want("1-2", "XADD s 1-2 f 2")
		})
		c.WantNext([]any{[]any{"s", []any{[]any{"1-...", []any{"f", resptest.Any}}}}})
		d.WantNext([]any{[]any{"s", []any{[]any{"1-...", []any{"f", resptest.Any}}}}})
		// Both entries have been delivered, so this read times out after 5 ms.
		c.Want(resptest.NilArray, "XREADGROUP GROUP g c BLOCK 5 STREAMS s >")
		c.Send("XREADGROUP GROUP g c BLOCK 0 STREAMS s >")
		h.AwaitBlocked(1)
		// Deleting the stream also deletes the group, which unblocks the consumer with an error.
		other.Want(1, "DEL s")
		c.WantNext("-NOGROUP...")
	})
}

// In Redis, a push serves a blocked BRPOPLPUSH before any other command runs. A transaction that
// watches the destination must therefore abort, even if the woken move has not been committed yet.
func TestExec_DoesNotOvertakeAWokenMoveToAWatchedKey(t *testing.T) {
	h := harness.New(t, harness.Options{})
	busy := h.InjectBusyLog()
	mover := h.Dial()
	watcher := h.Dial()
	wantExec := func(want any) {
		t.Helper()
		watcher.SendAll("MULTI", "GET other", "EXEC")
		watcher.WantNext("+OK", "+QUEUED", want)
	}
	mover.Send("BRPOPLPUSH {t}from {t}to 0")
	h.AwaitBlocked(1)
	watcher.Want("+OK", "WATCH {t}to")
	wantExec([]any{nil})

	watcher.Want("+OK", "WATCH {t}to")
	// Let one more write, the LPUSH, into the log. It wakes the mover, so the next EXEC must abort.
	busy.After.Store(1)
	busy.Rejections.Store(math.MaxInt32) // keep the move from committing
	h.Dial().Want(1, "LPUSH {t}from a")
	wantExec(resptest.NilArray)

	// Let the move commit. A new transaction then succeeds again.
	busy.Rejections.Store(0)
	mover.WantNext("a")
	watcher.Want("+OK", "WATCH {t}to")
	wantExec([]any{nil})
}

// An element is reserved for an earlier client, but that client's pop is then lost. Since the list
// was never actually empty, the second client must receive the element instead of timing out.
func TestBLPop_TimeoutIgnoresAnotherClientsUncommittedPop(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	first := h.Connect()
	second := h.Connect()
	pusher := h.Connect()
	first.Try("BLPOP a 0")
	pusher.Try("RPUSH a 1")
	p.Commit(1)
	pusher.Ready()
	first.Ready() // the first client has proposed its pop

	got := second.Try("BLPOP a 0.01")
	suite.Eventually(t, "a reply to the second client, or its pop", func() bool {
		got += second.Ready()
		_, writes := p.Waiting()
		return got != "" || writes == 2
	})
	if got != "" {
		t.Fatalf("the second client received %q, want no reply while the list is not empty", got)
	}
	p.Fail(partition.ErrUnknownOutcome)
	p.Commit(1)
	resptest.Check(t, second.Ready(), []any{"a", "1"})
}

// A timeout asserts that the list was empty, so it must pass a read barrier even if the connection
// has selected local reads. Here, the barrier reveals a push, and BLPOP returns the element.
func TestBLPop_OnAnEmptyListIsALinearizableRead(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	pusher := h.Connect()
	c.Do("VEGA CONSISTENCY local")
	pusher.Try("RPUSH a 1") // a previous leader may have acknowledged this push
	got := c.Try("BLPOP a 0.001")
	awaitWaiting := func(what string, wantReads, wantWrites int) {
		t.Helper()
		suite.Eventually(t, what, func() bool {
			got += c.Ready()
			reads, writes := p.Waiting()
			return got != "" || (reads == wantReads && writes == wantWrites)
		})
	}
	awaitWaiting("the read barrier for the timeout", 1, 1)
	p.Commit(1)
	p.Grant(0, nil)
	awaitWaiting("the pop", 0, 1)
	p.Commit(1)
	resptest.Check(t, got+c.Ready(), []any{"a", "1"})
}

func TestBLMove_TimesOutNormallyAfterMemoryRunsOut(t *testing.T) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.MemoryLimit = 1 << 20 }})
	c := h.Connect()
	other := h.Connect()
	id := c.Int("CLIENT ID")
	got := c.Try("BLMOVE a b LEFT RIGHT 0")
	// While BLMOVE is blocked, fill the memory with values of 10,000 bytes.
	for i := 0; !strings.HasPrefix(other.Do(fmt.Sprintf("SET k%d %010000d", i, 0)), "-OOM"); i++ {
		if i == 1000 {
			t.Fatal("1000 large writes succeeded, want an OOM error")
		}
	}
	other.Want(1, "CLIENT UNBLOCK", id, "TIMEOUT")
	suite.Eventually(t, "the reply", func() bool {
		got += c.Ready()
		return got != ""
	})
	resptest.Check(t, got, resptest.NilArray)
}

func TestBLPop_TimesOutNormallyAfterKeyPermissionIsRevoked(t *testing.T) {
	h := harness.New(t, harness.Options{})
	root := h.Connect()
	c := h.Connect()
	root.Do("ACL SETUSER bob on nopass ~a +@all")
	c.Do("AUTH bob any")
	id := c.Int("CLIENT ID")
	got := c.Try("BLPOP a 0")
	root.Do("ACL SETUSER bob resetkeys")
	root.Want(1, "CLIENT UNBLOCK", id, "TIMEOUT")
	suite.Eventually(t, "the reply", func() bool {
		got += c.Ready()
		return got != ""
	})
	resptest.Check(t, got, resptest.NilArray)
}

//go:build integration || long

package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/redis"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover the buffer-limit setting, which bounds the total memory that the server holds
// on behalf of its clients: partial commands, queued transactions, subscriptions, scripts and
// unsent replies. Server.Buffers tracks that memory, which is said to be charged to it, and tests
// call Buffers.Add to simulate usage by other clients.
//
// h.Connect returns a client that drives a session (the server-side state of one connection)
// without a socket, and h.ConnectNative does the same for VegaDB's binary protocol. dial and
// dialRESP use real sockets. onDrivers runs a test once for each network driver, "loops" (event
// loops) and "streams" (goroutines per connection), and listen opens the TCP port of the server
// with that driver.
//
// Want(reply, command) sends a command and checks its reply, in which a trailing "..." matches any
// suffix. Exchange sends raw input and returns all output.

const testBufferLimit = 8 << 20

// smallBuffers returns options with limits that are small enough for a test to reach.
func smallBuffers() harness.Options {
	return harness.Options{Settings: func(c *config.Server) {
		c.MaxValueBytes = 1 << 20
		c.OutputLimit = 4 << 20
		c.BufferLimit = testBufferLimit
	}}
}

// One connection accumulates memory in various ways until it reaches buffer-limit. It must receive
// an error, other connections must keep working, and all of its memory must be released afterward.
func TestBufferLimit_RejectsAConnectionThatBuffersTooMuch(t *testing.T) {
	// Each case sends test.first once, and then repeats test.again until the limit is reached.
	word := strings.Repeat("x", 30<<10)
	for name, test := range map[string]struct{ first, again string }{
		"transaction":                 {"MULTI\r\n", resptest.Command("SET", "k", word)},
		"transaction of small writes": {"MULTI\r\n", strings.Repeat("INCR k\r\n", 200)},
		"watched keys":                {"", resptest.Command("WATCH", word)},
		"incomplete command":          {"*1000\r\n", resptest.Bulk(word)},
		"empty arguments":             {"*1000000\r\n", strings.Repeat("$0\r\n\r\n", 1000)},
	} {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, smallBuffers())
			hog := h.Connect()
			other := h.Connect()
			baseline := h.Server.Buffers.Used()
			reply := hog.Exchange(test.first)
			for i := 0; i < 300 && !strings.Contains(reply, "buffer-limit"); i++ {
				// Vary the word, because a key that is watched again uses no memory.
				reply = hog.Exchange(strings.Replace(test.again, "xxx", fmt.Sprintf("%03d", i), 1))
				if used := h.Server.Buffers.Used(); used > testBufferLimit {
					t.Fatalf("Buffers.Used() = %d, want at most %d", used, testBufferLimit)
				}
			}
			if !strings.Contains(reply, "-ERR "+budget.ErrTooLarge.Error()) {
				t.Fatalf("last reply = %.100q, want ErrTooLarge", reply)
			}
			other.Want("+OK", "SET a b")
			other.Want("b", `EVAL "return redis.call('GET', 'a')" 0`)
			if test.first == "MULTI\r\n" {
				hog.Want("-EXECABORT...", "EXEC")
				hog.Want(0, "EXISTS k")
			}
			hog.DoAll("UNWATCH", "SCRIPT FLUSH")
			other.Do("SCRIPT FLUSH")
			if used := h.Server.Buffers.Used(); used != baseline {
				t.Errorf("%d bytes are still charged after cleanup, want 0", used-baseline)
			}
		})
	}
}

// With the whole limit in use, a request that needs a lot of memory must fail with BUSY and have no
// effect, while small requests must still succeed in both protocols.
func TestBufferLimit_SmallRequestsWorkWhenItIsUsedUp(t *testing.T) {
	h := harness.New(t, smallBuffers())
	c := h.Connect()
	n := h.ConnectNative()
	h.Server.Buffers.Add(testBufferLimit)
	large := strings.Repeat("x", 100<<10)
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want("-BUSY "+budget.ErrWaited.Error(), "SET large", large)
		p.Want("-CLUSTERDOWN "+request.ErrSkipped.Text, "SET small 1")
		p.Want(0, "EXISTS large small")
	})
	c.Want("+OK", "SET small 1")
	c.Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "MULTI")
		// The script writes a key and then fails to allocate 10 MB. Even though it catches the
		// error, its write must be discarded.
		p.Want("+QUEUED", "EVAL", "redis.call('SET', 'half', 1) pcall(string.rep, 'x', 1e7)", 0)
		p.Want("-ERR "+budget.ErrTooLarge.Error(), "EXEC")
		p.Want(0, "EXISTS half")
	})
	for body, want := range map[string]wire.Status{"small": wire.OK, large: wire.Busy} {
		if got := n.RoundTrip(wire.Request{Op: wire.OpPing, Body: []byte(body)}); got.Status != want {
			t.Errorf("native request of %d bytes: status = %v, want %v", len(body), got.Status, want)
		}
	}
}

func TestBufferLimit_NoWriteOvertakesOneThatGaveUpWaiting(t *testing.T) {
	const (
		script = `EVAL "return redis.call('GETDEL', KEYS[1])" 1 large`
		push   = `EVAL "return redis.call('RPUSH', KEYS[1], 1)" 1 later`
	)
	writes := []string{push, push, "SET later 1", "BLPOP later 0", "PUBLISH news 1", "FLUSHALL", "MOVE large 1"}
	for name, test := range map[string]struct {
		first []string
		skips bool
	}{
		"command":          {[]string{"GETDEL large"}, true},
		"blocking command": {[]string{"BLPOP list 0"}, true},
		"script":           {[]string{script}, true},
		"transaction":      {[]string{"MULTI", "GETDEL large", "EXEC"}, true},
		"scripted EXEC":    {[]string{"MULTI", script, "EXEC"}, true},
		"read":             {[]string{"GET large"}, false},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			h := harness.New(t, smallBuffers())
			c := h.Connect()
			c.SetLarge("large", 100<<10)
			c.Want(1, "RPUSH list", strings.Repeat("x", 100<<10))
			hog := h.Connect().Session.Account.Lease()
			hog.Force(testBufferLimit / 16 * 7)

			behind := slices.Concat(writes, []string{"MULTI", "SET later 1", "EXEC", "EXISTS large later"})
			if !test.skips {
				behind = []string{"SET later 1"}
			}
			c.SocketHasInput = true
			replies := c.Try(slices.Concat(test.first, behind)...)
			time.Sleep(budget.MaxWait + time.Second)
			replies += c.Pushed()

			skipped := "-CLUSTERDOWN " + request.ErrSkipped.Text + "\r\n"
			want := "-BUSY " + budget.ErrWaited.Error() + "\r\n"
			if test.skips {
				want += strings.Repeat(skipped, len(writes)) + "+OK\r\n" + skipped +
					"-EXECABORT Transaction discarded because of previous errors.\r\n:1\r\n"
			} else {
				want += "+OK\r\n"
			}
			if !strings.HasSuffix(replies, want) {
				t.Fatalf("the replies are %.2000q, want them to end with %q", replies, want)
			}
			c.SocketHasInput = false
			if got := c.Do("SET later 2"); (got == skipped) != test.skips {
				t.Errorf("a write that was still in the socket returned %q, want skipped = %v", got, test.skips)
			}
			c.Want("+OK", "SET later 3")
		})
	}
}

func TestBufferLimit_ClosesOnlyAsManySlowNewcomersAsTheNextTrialNeeds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := harness.New(t, smallBuffers())
		const size = testBufferLimit / 16
		var readers []*session.Session
		for h.Server.Buffers.Waiting() == 0 {
			s := h.Connect().Session
			lease := s.Account.Lease()
			lease.Await(size, budget.MaxWait, func(err error) { s.Account.SetFast(false) })
			time.Sleep(time.Millisecond)
			readers = append(readers, s)
		}
		readers = readers[:len(readers)-1] // the last client is waiting
		for _, after := range []time.Duration{0, budget.MaxTrial} {
			time.Sleep(after)
			for _, s := range readers {
				s.Status.OutSince.Store(h.Server.NowMs()) // it keeps reading
			}
			h.Server.ReapAll(h.Server.NowMs())
			for i, s := range readers {
				if want := after > 0 && i == len(readers)-1; s.Disconnecting.Load() != want {
					t.Errorf("after %v, reader %d of %d: closed = %v, want %v", after, i, len(readers), !want, want)
				}
			}
		}
	})
}

// The requests that fill a node's buffers may be waiting for their messages to be delivered, so the
// node must still accept the bus's pushes, even if they arrive in pieces.
func TestBufferLimit_MessagesFromOtherServersArriveWhenItIsUsedUp(t *testing.T) {
	h := harness.New(t, smallBuffers())
	defer h.Server.Messaging.Bus.Close()
	subscriber := h.Connect()
	subscriber.Exchange("SUBSCRIBE news\r\n")
	node := h.ConnectNative()
	node.Session.State.FromNode = true
	h.Server.Buffers.Add(testBufferLimit)

	push := wire.Exchange{Records: []wire.Record{{
		Position: wire.Position{Stream: 1, Seq: 1},
		Messages: []wire.Message{{Channel: []byte("other"), Payload: make([]byte, 200<<10)}},
	}, {
		Position: wire.Position{Stream: 1, Seq: 2},
		Messages: []wire.Message{{Channel: []byte("news"), Payload: []byte("hello")}},
	}}}
	for piece := range slices.Chunk(harness.Frame(1, wire.OpExchange, 0, push.Append(nil)), 64<<10) {
		node.Session.Input(piece)
	}
	node.Settle()
	if reply := node.One(node.Frames()); reply.Status != wire.OK {
		t.Fatalf("status of the push = %v, want OK", reply.Status)
	}
	if got := subscriber.Pushed(); !strings.Contains(got, "hello") {
		t.Errorf("the subscriber received %q, want the message", got)
	}
}

// When the buffers are nearly full, a request from another connection must still succeed, because
// the server frees the memory of the connection that is using the most.
func TestBufferLimit_EvictsTheConnectionThatHoldsTheMost(t *testing.T) {
	key := strings.Repeat("k", 30<<10)
	blocked := append(append([]string{"BLPOP"}, strings.Fields(strings.Repeat("{a} ", 24_000))...), "0")
	for name, request := range map[string]string{
		"transaction":     "MULTI\r\n" + strings.Repeat(resptest.Command("GET", key), 60) + "PING\r\n",
		"blocked command": resptest.Command(blocked),
		"script":          resptest.Command("EVAL", "local s = ('x'):rep(2500000) while true do end", "0"),
	} {
		t.Run(name, func(t *testing.T) {
			onDrivers(t, func(t *testing.T, driver string) {
				h := harness.New(t, smallBuffers())
				listen(h, driver)
				hog := dial(h)
				other := dialRESP(h)
				write(t, hog, request)
				suite.Eventually(t, "the large request", func() bool {
					queued := slices.ContainsFunc(h.Server.Connections.Open(), func(s *session.Session) bool {
						// The transaction has queued its 60 GETs and the PING.
						return s.Status.Activity.Queued.Load() == 61
					})
					return queued || h.Server.Stats.BlockedClients.Load() > 0 ||
						(h.Engine.Running.Len() > 0 && h.Server.Buffers.Used() > 2<<20)
				})
				// Leave only 100 KiB free, which is too little for the 200 KiB value.
				filler := h.Server.Buffers.Available() - 100<<10
				h.Server.Buffers.Add(int(filler))
				other.Want("+OK", "SET k", strings.Repeat("x", 200<<10))
				if name == "script" { // it starts over instead of failing
					suite.Eventually(t, "the script to run again", func() bool { return h.Engine.Running.Len() > 0 })
					return
				}
				suite.Eventually(t, "the memory to be freed",
					func() bool { return h.Server.Buffers.Used() < filler+1<<20 })
			})
		})
	}
}

// Client names, cached scripts and function libraries outlive the request that creates them, so
// each must be bounded too. The 5 MB of scripts loaded here must leave at most an eighth of the
// limit in the cache.
func TestBufferLimit_BoundsNamesAndTheScriptCache(t *testing.T) {
	h := harness.New(t, smallBuffers())
	c := h.Connect()
	name := strings.Repeat("n", redis.MaxNameBytes+1)
	for _, args := range [][]string{
		{"CLIENT", "SETNAME", name}, {"CLIENT", "SETINFO", "lib-ver", name}, {"HELLO", "2", "SETNAME", name},
	} {
		if got := c.Do(args); got != "-ERR "+redis.ErrLongName.Text+"\r\n" {
			t.Errorf("%s with a long name returned %.80q, want ErrLongName", args[1], got)
		}
	}
	for i := range 100 {
		c.Do("SCRIPT", "LOAD", fmt.Sprint("return ", i, strings.Repeat(" ", 50<<10)))
	}
	_, bytes := h.Server.Scripts.Cached()
	if bytes < testBufferLimit/16 || bytes > testBufferLimit/8 || h.Server.Buffers.Used() < int64(bytes) {
		t.Errorf("the script cache holds %d bytes and %d are charged; want 1/16 to 1/8 of the limit, "+
			"all of it charged", bytes, h.Server.Buffers.Used())
	}
	library := "#!lua name=l\n" +
		"redis.register_function{function_name='f', callback=function() end, description=('x'):rep(2e6)}"
	if got := c.Do("FUNCTION", "LOAD", library); !strings.Contains(got, "buffer-limit") {
		t.Errorf("FUNCTION LOAD of a large library = %q, want a buffer-limit error", got)
	}
}

func TestBufferLimit_SmallNativeRequestsWorkBesideLargeOnes(t *testing.T) {
	h := harness.New(t, smallBuffers())
	n := h.ConnectNative()
	// Simulate a large request in flight on this connection, and use up the rest of buffer-limit.
	large := n.Session.NewPendingReply()
	large.Charge(1 << 20)
	n.Session.Memory.Recount()
	h.Server.Buffers.Add(int(h.Server.Buffers.Available()))
	// Charges are rounded up, so use up the slack too. Any further request then exceeds what the
	// session has been charged.
	for n.Session.Memory.Needed() < n.Session.Memory.Charged {
		large.Charge(1)
	}
	for size, rejected := range map[int]bool{100: false, 10 << 10: true} {
		n.Session.Input(harness.Frame(1, wire.OpPing, 0, make([]byte, size)))
		if got := n.Take(); got == "" || strings.Contains(got, budget.ErrWaited.Error()) != rejected {
			t.Errorf("ping of %d bytes = %.100q, want rejected = %v", size, got, rejected)
		}
	}
}

// Twenty clients each send 10,000 of a command's 30,000 arguments and then stop. The unfinished
// commands must not take the server over its limit.
func TestBufferLimit_CountsTheFirstPartOfACommand(t *testing.T) {
	h := harness.New(t, smallBuffers())
	for range 20 {
		h.Connect().Exchange("*30000\r\n" + strings.Repeat("$0\r\n\r\n", 10_000))
	}
	if used := h.Server.Buffers.Used(); used > testBufferLimit {
		t.Errorf("Buffers.Used() = %d, want at most %d", used, testBufferLimit)
	}
}

// A session keeps its PendingReply objects on a free list for reuse. A freed one must not keep the
// finished script run (its job) reachable.
func TestWait_ReleasesItsJobAfterReplying(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Do(`EVAL "return string.rep('x', 100000)" 0`)
	if c.Session.Queue.Free == nil {
		t.Fatal("the free list of pending replies is empty, want an entry to reuse")
	}
	for w := c.Session.Queue.Free; w != nil; w = w.Next {
		if w.Reply.Step != nil || w.Then != nil {
			t.Error("a freed pending reply still references its job, whose memory no longer counts " +
				"toward buffer-limit")
		}
	}
}

// Even when subscriptions and connections have exhausted the pool, existing clients must be able to
// run requests and an operator must be able to connect.
func TestPool_ReservesMemoryForRequestsAndOperators(t *testing.T) {
	h := harness.New(t, smallBuffers())
	listen(h, "streams")
	hog := h.Connect()
	for i := 0; !strings.HasPrefix(hog.Do("SUBSCRIBE", fmt.Sprint(i, strings.Repeat("x", 10<<10))), "-OOM"); i++ {
	}
	if used := h.Server.Buffers.Pool.Used(); used < testBufferLimit/2 {
		t.Errorf("subscriptions use %d bytes, want at least half of buffer-limit", used)
	}
	first := dialRESP(h)
	first.Want("+OK", "SET k", strings.Repeat("x", 100<<10))

	// Open connections until one is rejected. The existing client must keep working.
	reply := ""
	for i := 0; i < 500 && !strings.HasPrefix(reply, "-"); i++ {
		reply = dialRESP(h).Do("PING")
	}
	resptest.Check(t, reply, "-ERR max number of clients reached")
	first.Want(1, "EXISTS k")
	for range 50 { // silent connections must not lock the operator out
		dial(h)
	}
	operator := dialRESP(h)
	operator.Want("# Clients...", "INFO clients")

	hog.Do("RESET")
	operator.Want(1, "EXISTS k")
}

//go:build integration || long

package server_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check that a session (the server-side state of one connection) bounds the memory it
// uses for a client, and that slow progress is not mistaken for a stalled client.
//
// The tests drive the session directly, without a socket. Exchange sends raw input and waits for
// the replies, whereas Try, TryRaw and Ready return only the replies that are already available.
// Discard drops the pending output and returns its size. ConnectNative opens a connection that uses
// VegaDB's binary protocol instead of RESP.
//
// harness.NewWithPeer replaces Raft with a fake, p, so that a write stays pending until the test
// calls p.Commit. advanceAndReap advances the fake clock, enforces the timeouts, and returns the
// reason why the connection was closed, or "" if it was not closed.

// A few kilobytes of pipelined reads request about a gigabyte of output. The session must pause
// once it has buffered session.PauseOutput (1 MiB), and resume as the output is drained.
// harness.Policies lists three configurations (in memory, fsync on every write, and fsync every
// second), because replies follow a different code path in each.
func TestBackpressure_SmallInputCannotCauseUnboundedOutput(t *testing.T) {
	const size, gets = 512 << 10, 2000
	for name, o := range harness.Policies() {
		t.Run(name, func(t *testing.T) {
			h := harness.New(t, o)
			c := h.Connect()
			c.SetLarge("k", size)
			for range 10 { // store enough data to enable prefetching
				c.SetLarge(fmt.Sprint("more", c.Session.Now), size)
			}
			native := h.ConnectNative()
			for protocol, conn := range map[string]*harness.Conn{"resp": c, "native": native} {
				var input []byte
				for i := range gets {
					if protocol == "resp" {
						input = append(input, resptest.Command("GET k")...)
					} else {
						input = append(input, harness.Frame(uint32(i), wire.OpGet, 0, []byte("k"))...)
					}
				}
				conn.Session.Input(input)
				drained := 0
				for drained < gets*size {
					out := conn.Discard()
					if out == 0 {
						t.Fatalf("%s: the session stalled after %d bytes of output", protocol, drained)
					}
					if out > session.PauseOutput+2*size {
						t.Fatalf("%s: the session buffered %d bytes of output, want at most %d",
							protocol, out, session.PauseOutput+2*size)
					}
					drained += out
					conn.Session.Resume()
				}
				if conn.Session.Paused() || len(conn.Session.Out.Buf) > 0 {
					t.Errorf("%s: after draining, Paused = %v with %d bytes of output, want false and 0",
						protocol, conn.Session.Paused(),
						len(conn.Session.Out.Buf))
				}
			}
		})
	}
}

// In a cluster, many writes can complete before the first reply is sent. If the writes return old
// values, the session must limit how many are in flight, so that the replies stay within
// buffer-limit.
func TestBackpressure_OldValuesOfWaitingWritesAreBounded(t *testing.T) {
	const size, total = 200 << 10, 1 << 20
	h, p := harness.NewWithPeer(t, harness.Options{Settings: func(c *config.Server) { c.BufferLimit = total }})
	c := h.Connect()
	n := h.ConnectNative()
	h.Preload("k", size)
	c.TryRaw(strings.Repeat("GETEX k EX 100\r\n", 20))
	// Commit the writes in rounds. Each returns the 200 KiB value, so at most five may be in flight
	// under the 1 MiB limit.
	for values := 0; values < 20; {
		suite.Eventually(t, "the next writes", func() bool {
			c.Poll()
			return p.Proposed() > values
		})
		inFlight := p.Proposed() - values
		if inFlight > total/size {
			t.Fatalf("%d writes are in flight after %d replies, want at most %d", inFlight, values, total/size)
		}
		p.Commit(inFlight)
		values += strings.Count(c.Ready(), fmt.Sprintf("$%d\r\n", size))
	}
	if held := h.Server.Buffers.Leased(); held != 0 {
		t.Errorf("Leased() = %d bytes after all replies were read, want 0", held)
	}

	h.Server.Limits.MaxFrame = 1 << 20 // the old values within a single reply are bounded too
	batch := wire.BeginBatch(nil)
	for range 10 {
		start := len(batch)
		batch = wire.BeginWriteItem(batch, wire.OpPut, wire.WriteIfAbsent|wire.WriteReturnOld)
		batch = wire.AppendPut(batch, wire.WriteIfAbsent|wire.WriteReturnOld, "k", "other", 0, 0)
		wire.FinishWriteItem(batch, start)
	}
	wire.FinishBatch(batch, 0, 10)
	// The ten old values total 2 MB, which does not fit in a frame. The batch has already been
	// committed by then, so the status must not claim that it failed.
	p.AutoComplete(t, rand.New(rand.NewPCG(1, 1)))
	if r := n.RoundTrip(wire.Request{Op: wire.OpWriteBatch, Body: batch}); r.Status != wire.UnknownOutcome {
		t.Errorf("write batch whose old values exceed the frame limit: status = %v, want UnknownOutcome", r.Status)
	}
}

// A client whose input always happens to be split in the middle of a command is still making
// progress, so the frame timeout must not disconnect it.
func TestBackpressure_ContinuousInputIsNotDisconnected(t *testing.T) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.FrameTimeout = 30 * time.Second }})
	c := h.Connect()
	c.Exchange("PI")
	// Each exchange completes one PING and starts the next, for 100 seconds in total.
	for range 100 {
		resptest.Check(t, c.Exchange("NG\r\nPI"), "+PONG")
		if reason := advanceAndReap(h, c, time.Second); reason != "" {
			t.Fatalf("an active connection was closed with reason %s", reason)
		}
	}
	if reason := advanceAndReap(h, c, 31*time.Second); reason != "frame_timeout" {
		t.Errorf("after 31s in one command, close reason = %q, want frame_timeout", reason)
	}
	if reason := advanceAndReap(h, c, time.Second); reason != "" {
		t.Errorf("the connection was closed a second time, with reason %s", reason)
	}
}

// slowFrontEnd simulates a slow command by calling beforeConsume before it executes its input.
type slowFrontEnd struct {
	session.FrontEnd
	beforeConsume func()
}

func (f slowFrontEnd) Consume(data []byte) int {
	f.beforeConsume()
	return f.FrontEnd.Consume(data)
}

func TestFrameTimeout_ExcludesServerProcessingTime(t *testing.T) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) {
		c.FrameTimeout = 30 * time.Second
		c.IdleTimeout = 40 * time.Second
	}})
	c := h.Connect()
	c.Exchange("PI")
	// Let a minute pass while the server executes the PING. The 30s for the next command must start
	// only afterward.
	fast := c.Session.FrontEnd
	c.Session.FrontEnd = slowFrontEnd{fast, func() {
		if why := advanceAndReap(h, c, time.Minute); why != "" {
			t.Errorf("the connection was closed during a slow command: %s", why)
		}
	}}
	c.Exchange("NG\r\nPI")
	c.Session.FrontEnd = fast
	if why := advanceAndReap(h, c, 29*time.Second); why != "" {
		t.Errorf("the connection was closed 29s after a slow command: %s", why)
	}
	if why := advanceAndReap(h, c, 2*time.Second); why != "frame_timeout" {
		t.Errorf("after 31s in the next command, close reason = %q, want frame_timeout", why)
	}
}

// The applier, which applies committed writes, may deliver their replies to the session in any
// order. A reply that the applier has written but not yet delivered still belongs to the applier,
// so the session must neither send it nor reuse it.
func TestBackpressure_PendingReplyIsNotReusedBeforeDelivery(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	c.Try("SET a 1", "SET b 2", "SET c 3")
	p.Commit(3)
	// Deliver the second and third replies, but withhold the first.
	first := c.Session.Queue.Head
	pending := map[*session.PendingReply]bool{<-c.Delivered: true, <-c.Delivered: true, <-c.Delivered: true}
	for w := range pending {
		if w != first {
			c.Session.Complete(w)
		}
	}
	if got := c.Take(); got != "" || c.Session.Queue.Free != nil {
		t.Fatalf("before the first reply was delivered: output = %q, reply freed = %v; want no output and false",
			got, c.Session.Queue.Free != nil)
	}
	c.Session.Complete(first)
	resptest.Check(t, c.Take(), "+OK", "+OK", "+OK")
}

// After a protocol error, a session must finish the commands that it has already started, and must
// not accept any more.
func TestBackpressure_LoginReplyIsSentBeforeAProtocolError(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	c := h.Connect()
	resptest.Check(t, c.Exchange("AUTH root root\r\n*1\r\nx"), "+OK", "-ERR Protocol error: expected '$', got 'x'")
	if !(&session.Connection{Session: c.Session}).State().Finished() || c.Session.Queue.Open != 0 {
		t.Error("the session is still active after a protocol error")
	}
}

// A proxy sends the requests of many clients over one native connection. If their replies finish
// together, they must enter the output gradually, and not at all while the driver has a backlog.
func TestBackpressure_NativeRepliesThatFinishTogetherWaitForTheSocket(t *testing.T) {
	const size, writes = 200 << 10, 20
	h, p := harness.NewWithPeer(t, harness.Options{})
	h.Preload("k", size)
	n := h.ConnectNative()
	for range writes {
		n.TryRequest(harness.Command(0, 2, "GETEX", "k", "EX", "100"))
	}
	suite.Eventually(t, "the writes are proposed", func() bool { return p.Proposed() == writes })
	driver := &session.Connection{Session: n.Session}
	driver.Unsent(netloop.Unsent{Bytes: netloop.PauseOutput})
	p.Commit(writes)
	for range writes {
		n.Session.Complete(<-n.Delivered)
	}
	if got := len(n.Session.Out.Buf); got != 0 {
		t.Errorf("%d bytes were added to the output behind a backlog, want none", got)
	}
	driver.Unsent(netloop.Unsent{})
	replies := 0
	suite.Eventually(t, "all replies", func() bool {
		n.Poll()
		if got, most := len(n.Session.Out.Buf), netloop.PauseOutput+2*size; got > most {
			t.Fatalf("the output holds %d bytes, want at most %d", got, most)
		}
		replies += len(n.Frames())
		return replies == writes
	})
}

func TestNativeCommand_FailsIfReplyExceedsFrameLimit(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Connect().SetLarge("k", 600<<10)
	h.Server.Limits.MaxFrame = 1 << 20
	n := h.ConnectNative()
	// This transaction reads the 600 KiB value twice. Each "2" is the argument count of the command
	// that follows.
	reads := strings.Fields("VEGA EXEC 0 2 GET k 2 GET k")
	if r := n.RoundTrip(harness.Command(0, 2, reads...)); r.Status != wire.TooLarge {
		t.Errorf("read-only transaction with an oversized reply: status = %v, want TooLarge", r.Status)
	}
	const script = "redis.call('INCR', 'n') local value = redis.call('GET', 'k') return {value, value}"
	resptest.Check(t, string(n.RoundTrip(harness.Command(0, 2, "EVAL", script, "0")).Body),
		"-ERR the values exceed output-limit...")
	// The script failed, so its INCR must have been discarded.
	h.Connect().Want(nil, "GET n")
}

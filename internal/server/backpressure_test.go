//go:build integration || long

package server

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

func (c *testConn) setLarge(key string, size int) {
	c.h.t.Helper()
	text := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(key), key, size, strings.Repeat("x", size))
	if got := c.send(text); got != "+OK\r\n" {
		c.h.t.Fatalf("SET of %d bytes: %.80q", size, got)
	}
}

// A few bytes of input ask for gigabytes of output: the session stops and goes on
// as its output is taken.
func TestBackpressure_LittleInputCannotAskForUnboundedOutput(t *testing.T) {
	const size, gets = 512 << 10, 2000
	for name, o := range policies() {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, o)
			c := h.connect()
			c.setLarge("k", size)
			for range 10 { // enough data for commands to be looked at ahead
				c.setLarge(fmt.Sprint("more", c.ses.Now), size)
			}
			native := h.connectNative()
			for protocol, conn := range map[string]*testConn{"resp": c, "native": native} {
				var input []byte
				for i := range gets {
					if protocol == "resp" {
						input = append(input, "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"...)
					} else {
						input = append(input, frameOf(uint32(i), wire.OpGet, 0, []byte("k"))...)
					}
				}
				conn.ses.Input(input)
				taken := 0
				for taken < gets*size {
					out := conn.sent()
					if out == 0 {
						t.Fatalf("%s: the session does not go on after %d bytes", protocol, taken)
					}
					if out > session.PauseOutput+2*size {
						t.Fatalf("%s: %d bytes of output at once", protocol, out)
					}
					taken += out
					conn.ses.Resume()
				}
				if conn.ses.Paused || len(conn.ses.Out.Buf) > 0 {
					t.Errorf("%s: parked %v with %d bytes of output at the end", protocol, conn.ses.Paused, len(conn.ses.Out.Buf))
				}
			}
		})
	}
}

func TestBackpressure_OneReplyCannotExceedTheOutputLimit(t *testing.T) {
	const size = 100 << 10
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.OutputLimit = 1 << 20 }})
	c := h.connect()
	c.setLarge("k", size)
	if got := c.send("MGET" + strings.Repeat(" k", 5) + "\r\n"); len(got) < 5*size {
		t.Errorf("5 values: %.80q", got)
	}
	if got := c.send("MGET" + strings.Repeat(" k", 20_000) + "\r\nPING\r\n"); got != "-ERR the values exceed output-limit: request fewer keys at once\r\n+PONG\r\n" {
		t.Errorf("20,000 values: %.80q", got)
	}
	h.srv.Shared.Limits.MaxFrame = 1 << 20
	n := h.connectNative()
	body := wire.BeginBatch(nil)
	for range 11 {
		body = wire.AppendSized(body, "k")
	}
	wire.FinishBatch(body, 0, 11)
	if r := n.roundTrip(wire.Request{Op: wire.OpGetBatch, Body: body}); r.Status != wire.TooLarge {
		t.Errorf("GETBATCH of more than a frame: %v", r.Status)
	}
	if r := n.roundTrip(wire.Request{Op: wire.OpGet, Body: []byte("absent")}); r.Status != wire.NotFound {
		t.Errorf("after it: %v", r.Status)
	}
}

// A proxy gets its replies in native frames. A write must not take effect if its reply cannot be sent.
func TestBackpressure_RepliesOfWritesFitIntoAFrame(t *testing.T) {
	const size = 400 << 10
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.Partitions = 1 }})
	h.srv.Shared.Limits.MaxFrame = 1 << 20
	c := h.connect()
	n := h.connectNative()
	c.setLarge("k", size)
	c.send("EVAL \"for i = 1, 3 do redis.call('RPUSH', 'l', redis.call('GET', 'k')) end\" 0\r\n")
	long := regexp.MustCompile(`\$409600\r\n[^\r]*`)
	for _, test := range []struct{ request, want string }{
		{"LPOP l 3", "refused "},
		{"VEGA EXEC 0 3 LPOP l 3 2 LLEN l", "*2 refused :3 "},
		{"VEGA EXEC 0 2 INCR n 2 GET k 2 GET k 2 GET k", "*4 :1 value value refused "},
		{"VEGA COMMIT 0 2 INCR n 2 GET k 2 GET k 2 GET k", "refused "},
		{"VEGA EXEC 0 2 GET k 2 GET k 3 LPOP l 1 2 GET n", "*4 value refused *1 value $1 1 "},
	} {
		r := n.roundTrip(commandOf(0, 2, strings.Fields(test.request)...))
		got := long.ReplaceAllString(string(r.Body), "value")
		got = strings.NewReplacer("-"+command.ErrReplyLimit.Error(), "refused", "\r\n", " ").Replace(got)
		if got != test.want {
			t.Errorf("%s: %v %.200q, want %q", test.request, r.Status, got, test.want)
		}
	}
}

// In a cluster, the replies of many writes may exist before the first is sent.
func TestBackpressure_OldValuesOfWaitingWritesAreBounded(t *testing.T) {
	const size, total = 200 << 10, 1 << 20
	h, p := clustered(t, harnessOptions{settings: func(c *config.Server) { c.BufferLimit = total }})
	c := h.connect()
	n := h.connectNative()
	h.preload("k", size)
	c.input(strings.Repeat("GETEX k EX 100\r\n", 20))
	p.commit(20)
	out := c.ready()
	if values, refused := strings.Count(out, fmt.Sprintf("$%d\r\n", size)), strings.Count(out, "-"+wire.UnknownOutcome.RESPCode()+" "); values+refused != 20 || values > total/size || refused == 0 {
		t.Errorf("%d values and %d refusals", values, refused)
	}
	if held := h.srv.Shared.Unsent.Load(); held != 0 {
		t.Errorf("%d bytes stay counted", held)
	}

	h.srv.Shared.Limits.MaxFrame = 1 << 20 // and in one reply
	batch := wire.BeginBatch(nil)
	for range 10 {
		start := len(batch)
		batch = wire.BeginWriteItem(batch, wire.OpPut, wire.WriteIfAbsent|wire.WriteReturnOld)
		batch = wire.AppendPut(batch, wire.WriteIfAbsent|wire.WriteReturnOld, "k", "other", 0, 0)
		wire.FinishWriteItem(batch, start)
	}
	wire.FinishBatch(batch, 0, 10)
	p.work(t, rand.New(rand.NewPCG(1, 1)))
	if r := n.roundTrip(wire.Request{Op: wire.OpWriteBatch, Body: batch}); r.Status != wire.UnknownOutcome {
		t.Errorf("a batch whose old values exceed a frame: %v", r.Status)
	}
}

func TestBackpressure_ScansOfLargeValuesComeInPagesThatFit(t *testing.T) {
	const keys, size = 60, 300 << 10
	h := newHarness(t, harnessOptions{})
	h.srv.Shared.Limits.MaxFrame = 2 << 20
	c := h.connect()
	for i := range keys {
		c.setLarge(fmt.Sprintf("large-%d", i), size)
	}
	n := h.connectNative()
	for _, flags := range []uint8{0, wire.ScanKeysOnly} {
		seen := n.scanAll(flags, "large-", 1000)
		if len(seen) != keys {
			t.Errorf("flags %d: %d of %d keys", flags, len(seen), keys)
		}
	}
	if n.largest > 2<<20 {
		t.Errorf("a page of %d bytes", n.largest)
	}
	h.srv.Shared.Limits.MaxFrame = 200 << 10
	scan := wire.Request{Op: wire.OpScan, Body: wire.AppendScan(nil, 0, 10, "large-")}
	if r := n.roundTrip(scan); r.Status != wire.TooLarge {
		t.Errorf("one entry larger than a frame: %v", r.Status)
	}
	scan.OpFlags = wire.ScanKeysOnly
	if r := n.roundTrip(scan); r.Status != wire.OK {
		t.Errorf("its key alone: %v", r.Status)
	}
}

// A stream whose reads always end within a command is not a command that never
// ends.
func TestBackpressure_StreamThatNeverPausesIsNotCutOff(t *testing.T) {
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.FrameTimeout = 30 * time.Second }})
	c := h.connect()
	c.send("PI")
	for range 100 {
		if got := c.send("NG\r\nPI"); got != "+PONG\r\n" {
			t.Fatalf("a PING that arrives in two parts returned %q, want PONG", got)
		}
		if why := h.reaped(c, time.Second); why != "" {
			t.Fatalf("cut off: %s", why)
		}
	}
	if why := h.reaped(c, 31*time.Second); why != "frame_timeout" {
		t.Errorf("31 s in one command: %q", why)
	}
	if why := h.reaped(c, time.Second); why != "" {
		t.Errorf("counted twice: %s", why)
	}
}

// slowFrontEnd calls meanwhile before it executes its input.
type slowFrontEnd struct {
	session.FrontEnd
	meanwhile func()
}

func (f slowFrontEnd) Consume(data []byte) int {
	f.meanwhile()
	return f.FrontEnd.Consume(data)
}

func TestFrameTimeout_DoesNotCountTheWorkOfTheServer(t *testing.T) {
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) {
		c.FrameTimeout = 30 * time.Second
		c.IdleTimeout = 40 * time.Second
	}})
	c := h.connect()
	c.send("PI")
	fast := c.ses.FrontEnd
	c.ses.FrontEnd = slowFrontEnd{fast, func() {
		if why := h.reaped(c, time.Minute); why != "" {
			t.Errorf("the connection was closed during a slow command: %s", why)
		}
	}}
	c.send("NG\r\nPI")
	c.ses.FrontEnd = fast
	if why := h.reaped(c, 29*time.Second); why != "" {
		t.Errorf("the connection was closed 29 s after a slow command: %s", why)
	}
	if why := h.reaped(c, 2*time.Second); why != "frame_timeout" {
		t.Errorf("after 31 s in the next command, got the reason %q, want frame_timeout", why)
	}
}

// The applier brings waits back in its own order. A wait that it has rendered and
// not brought back yet is still its own.
func TestBackpressure_WaitIsNotTakenBackBeforeItIsDelivered(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	c.input("SET a 1\r\nSET b 2\r\nSET c 3\r\n")
	p.commit(3)
	first := c.ses.Queue.Head
	waits := map[*session.PendingReply]bool{<-c.delivered: true, <-c.delivered: true, <-c.delivered: true}
	for w := range waits {
		if w != first {
			c.ses.Complete(w)
		}
	}
	if got := c.take(); got != "" || c.ses.Queue.Free != nil {
		t.Fatalf("%q went out, and the first wait is free: %v", got, c.ses.Queue.Free != nil)
	}
	c.ses.Complete(first)
	if got := c.take(); got != "+OK\r\n+OK\r\n+OK\r\n" {
		t.Errorf("the output is %q, want three OK replies", got)
	}
}

// A session that is over waits for what it has begun, and takes nothing more.
func TestBackpressure_GarbageBehindALoginDoesNotLoseItsReply(t *testing.T) {
	h := guarded(t, harnessOptions{})
	c := h.connect()
	if got := c.send("AUTH root root\r\n*1\r\nx"); got != "+OK\r\n-ERR Protocol error: expected '$', got 'x'\r\n" {
		t.Errorf("AUTH and a malformed request returned %q, want OK and a protocol error", got)
	}
	if !(&session.Connection{Session: c.ses}).State().Over() || c.ses.Queue.Open != 0 {
		t.Error("the session goes on")
	}
}

func TestNativeCommand_WhoseReplyExceedsAFrameGetsAnError(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	h.connect().setLarge("k", 600<<10)
	h.srv.Shared.Limits.MaxFrame = 1 << 20
	n := h.connectNative()
	reads := strings.Fields("VEGA EXEC 0 2 GET k 2 GET k")
	if r := n.roundTrip(commandOf(0, 2, reads...)); r.Status != wire.TooLarge {
		t.Errorf("a transaction of reads: %v", r.Status)
	}
	const script = "redis.call('INCR', 'n') local value = redis.call('GET', 'k') return {value, value}"
	if r := n.roundTrip(commandOf(0, 2, "EVAL", script, "0")); r.Status != wire.UnknownOutcome {
		t.Errorf("a script that has written: %v", r.Status)
	}
}

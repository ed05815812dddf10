//go:build integration || long

package server

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/redis"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

const testBufferLimit = 8 << 20

func smallBuffers() harnessOptions {
	return harnessOptions{settings: func(c *config.Server) {
		c.MaxValueBytes = 1 << 20
		c.OutputLimit = 4 << 20
		c.BufferLimit = testBufferLimit
	}}
}

// asRequest encodes a command.
func asRequest(args ...string) string {
	var w resp.Writer
	w.Array(len(args))
	for _, arg := range args {
		w.BulkString(arg)
	}
	return string(w.Buf)
}

func TestBufferLimit_RefusesAConnectionThatKeepsTooMuch(t *testing.T) {
	word := strings.Repeat("x", 30<<10)
	for name, test := range map[string]struct{ first, again string }{
		"transaction":                 {"MULTI\r\n", asRequest("SET", "k", word)},
		"transaction of small writes": {"MULTI\r\n", strings.Repeat("INCR k\r\n", 200)},
		"watched keys":                {"", asRequest("WATCH", word)},
		"incomplete command":          {"*1000\r\n", fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)},
		"empty arguments":             {"*1000000\r\n", strings.Repeat("$0\r\n\r\n", 1000)},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, smallBuffers())
			hog := h.connect()
			other := h.connect()
			idle := h.srv.Shared.Buffers.Used()
			reply := hog.send(test.first)
			for i := 0; i < 300 && !strings.Contains(reply, "buffer-limit"); i++ {
				reply = hog.send(test.again)
				if used := h.srv.Shared.Buffers.Used(); used > testBufferLimit {
					t.Fatalf("%d bytes are used", used)
				}
			}
			if !strings.Contains(reply, "-ERR "+request.ErrBuffersTooSmall.Text) {
				t.Fatalf("last reply: %.100q", reply)
			}
			got := other.send("SET a b\r\nEVAL \"return redis.call('GET', 'a')\" 0\r\n")
			if got != "+OK\r\n$1\r\nb\r\n" {
				t.Errorf("another client gets %q", got)
			}
			if test.first == "MULTI\r\n" {
				got := hog.send("EXEC\r\nEXISTS k\r\n")
				if !strings.HasPrefix(got, "-EXECABORT") || !strings.HasSuffix(got, ":0\r\n") {
					t.Errorf("EXEC: %q", got)
				}
			}
			hog.send("UNWATCH\r\nSCRIPT FLUSH\r\n")
			other.send("SCRIPT FLUSH\r\n")
			if used := h.srv.Shared.Buffers.Used(); used != idle {
				t.Errorf("%d bytes stay charged", used-idle)
			}
		})
	}
}

func TestBufferLimit_SmallRequestsWorkWhenItIsUsedUp(t *testing.T) {
	h := newHarness(t, smallBuffers())
	c := h.connect()
	n := h.connectNative()
	h.srv.Shared.Buffers.Add(testBufferLimit)
	large := strings.Repeat("x", 100<<10)
	want := "-BUSY " + request.ErrBuffersFull.Text + "\r\n+OK\r\n:0\r\n"
	if got := c.send(asRequest("SET", "large", large) + "SET small 1\r\nEXISTS large\r\n"); got != want {
		t.Errorf("got %q", got)
	}
	script := "redis.call('SET', 'half', 1) pcall(string.rep, 'x', 1e6)"
	got := c.send("MULTI\r\n" + asRequest("EVAL", script, "0") + "EXEC\r\nEXISTS half\r\n")
	if !strings.Contains(got, "QUEUED\r\n-BUSY ") || !strings.HasSuffix(got, ":0\r\n") {
		t.Errorf("a transaction with a large script: %q", got)
	}
	for body, want := range map[string]wire.Status{"small": wire.OK, large: wire.Busy} {
		if got := n.roundTrip(wire.Request{Op: wire.OpPing, Body: []byte(body)}); got.Status != want {
			t.Errorf("a native request of %d bytes: %v", len(body), got.Status)
		}
	}
}

func TestBufferLimit_EvictsTheConnectionThatHoldsTheMost(t *testing.T) {
	key := strings.Repeat("k", 30<<10)
	blocked := append(append([]string{"BLPOP"}, strings.Fields(strings.Repeat("{a} ", 24_000))...), "0")
	for name, request := range map[string]string{
		"transaction":     "MULTI\r\n" + strings.Repeat(asRequest("GET", key), 60) + "PING\r\n",
		"blocked command": asRequest(blocked...),
		"script":          asRequest("EVAL", "local s = ('x'):rep(2500000) while true do end", "0"),
	} {
		t.Run(name, func(t *testing.T) {
			onDrivers(t, func(t *testing.T, driver string) {
				h := newHarness(t, smallBuffers())
				h.listen(driver)
				hog := h.dial()
				other := h.dial()
				write(t, hog, request)
				h.await("the large request", func() bool {
					queued := slices.ContainsFunc(h.srv.Shared.Sessions.Open(), func(s *session.Session) bool {
						return s.Status.Activity.Queued.Load() == 61
					})
					return queued || h.srv.Shared.BlockedClients.Load() > 0 ||
						(h.runningScripts() > 0 && h.srv.Shared.Buffers.Used() > 2<<20)
				})
				others := h.srv.Shared.Buffers.Available() - 100<<10
				h.srv.Shared.Buffers.Add(int(others))
				write(t, other, asRequest("SET", "k", strings.Repeat("x", 200<<10)))
				if line, err := bufio.NewReader(other).ReadString('\n'); line != "+OK\r\n" {
					t.Errorf("the other client gets %q, %v", line, err)
				}
				h.await("free memory", func() bool { return h.srv.Shared.Buffers.Used() < others+1<<20 })
			})
		})
	}
}

func TestScript_CountsWhatItsCommandsKeep(t *testing.T) {
	h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.MaxValueBytes = 1 << 20 }})
	c := h.connect()
	idle := h.srv.Shared.Buffers.Used()
	for _, call := range []string{
		"'PUBLISH', 'c', s", "'EXISTS', s .. i", "'SET', 'k', s", "'SETRANGE', 'k' .. i, 1e6, 'x'",
	} {
		source := "local s = ('x'):rep(5e4) redis.call('SET', 'first', 1) " +
			"for i = 1, 2000 do redis.pcall(" + call + ") end"
		got := c.send(asRequest("EVAL", source, "0") + "DBSIZE\r\nSCRIPT FLUSH\r\n")
		if !strings.HasPrefix(got, "-ERR not enough memory") || !strings.HasSuffix(got, ":0\r\n+OK\r\n") {
			t.Errorf("a script with %s returned %.200q, want a memory error and no keys", call, got)
		}
		if used := h.srv.Shared.Buffers.Used(); used > idle+1<<10 { // SLOWLOG may have it
			t.Errorf("%s: %d bytes stay charged", call, used-idle)
		}
		idle = h.srv.Shared.Buffers.Used()
	}
}

func TestScript_CanUseTheLargestValue(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	h.preload("k", int(config.Default().MaxValueBytes))
	if got := h.connect().send(asRequest("EVAL", "return #redis.call('GET', 'k')", "0")); got != ":67108864\r\n" {
		t.Errorf("got %q", got)
	}
}

func TestBufferLimit_BoundsNamesAndTheScriptCache(t *testing.T) {
	h := newHarness(t, smallBuffers())
	c := h.connect()
	name := strings.Repeat("n", redis.MaxNameBytes+1)
	for _, args := range [][]string{
		{"CLIENT", "SETNAME", name}, {"CLIENT", "SETINFO", "lib-ver", name}, {"HELLO", "2", "SETNAME", name},
	} {
		if got := c.send(asRequest(args...)); got != "-ERR "+redis.ErrLongName.Text+"\r\n" {
			t.Errorf("%s with a long name returned %.80q, want ErrLongName", args[1], got)
		}
	}
	for i := range 100 {
		c.send(asRequest("SCRIPT", "LOAD", fmt.Sprint("return ", i, strings.Repeat(" ", 50<<10))))
	}
	_, bytes := h.srv.Shared.Scripts.Cached()
	if bytes < testBufferLimit/16 || bytes > testBufferLimit/8 || h.srv.Shared.Buffers.Used() < int64(bytes) {
		t.Errorf("the cache has %d bytes, and %d are charged", bytes, h.srv.Shared.Buffers.Used())
	}
	library := "#!lua name=l\n" +
		"redis.register_function{function_name='f', callback=function() end, description=('x'):rep(2e6)}"
	if got := c.send(asRequest("FUNCTION", "LOAD", library)); !strings.Contains(got, "buffer-limit") {
		t.Errorf("a large library: %q", got)
	}
}

func TestBufferLimit_SmallNativeRequestsWorkBesideLargeOnes(t *testing.T) {
	h := newHarness(t, smallBuffers())
	n := h.connectNative()
	large := n.ses.NewPendingReply()
	large.Charge(1 << 20)
	n.ses.Memory.Recount()
	h.srv.Shared.Buffers.Add(int(h.srv.Shared.Buffers.Available()))
	for n.ses.Memory.Needed() < n.ses.Memory.Charged {
		large.Charge(1)
	}
	for size, refused := range map[int]bool{100: false, 10 << 10: true} {
		n.ses.Input(frameOf(1, wire.OpPing, 0, make([]byte, size)))
		if got := n.take(); got == "" || strings.Contains(got, request.ErrBuffersFull.Text) != refused {
			t.Errorf("%d bytes: %.100q", size, got)
		}
	}
}

func TestBufferLimit_CountsTheFirstPartOfACommand(t *testing.T) {
	h := newHarness(t, smallBuffers())
	for range 20 {
		h.connect().send("*30000\r\n" + strings.Repeat("$0\r\n\r\n", 10_000))
	}
	if used := h.srv.Shared.Buffers.Used(); used > testBufferLimit {
		t.Errorf("%d bytes are used", used)
	}
}

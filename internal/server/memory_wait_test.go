//go:build integration || long

package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check how a connection behaves while its request waits in the queue for memory.

// holdReplies takes all the memory for replies, as clients that do not read would, until the returned
// function is called.
func holdReplies(h *harness.Harness) (release func()) {
	var account budget.Account
	account.Open(h.Server.Buffers)
	account.SetFast(true)
	lease := account.Lease()
	lease.Force(testBufferLimit / 4 * 3)
	return account.Close
}

// awaitWaiters runs c until n requests are in the queue for memory.
func awaitWaiters(t *testing.T, c *harness.Conn, n int) {
	t.Helper()
	suite.Eventually(t, fmt.Sprint(n, " requests to wait for memory"), func() bool {
		c.Poll()
		return c.Harness.Server.Buffers.Waiting() == n
	})
}

func TestServerCommand_WaitsForMemoryWithoutRepeatingEffects(t *testing.T) {
	h := harness.New(t, smallBuffers())
	subscribe := []any{"SUBSCRIBE"}
	for i := range 100 {
		subscribe = append(subscribe, fmt.Sprintf("%01000d", i))
	}
	release := holdReplies(h)
	// A command with an effect runs once, however large its reply is.
	if got := strings.Count(h.Connect().Exchange(resptest.Command(subscribe...)), "subscribe"); got != 100 {
		t.Fatalf("SUBSCRIBE confirmed %d channels, want 100", got)
	}
	release()
	for _, input := range []string{
		"INCR n\r\nPUBSUB CHANNELS\r\nINCR n\r\n",
		"INCR n\r\nCOMMAND DOCS\r\nINCR n\r\n",
		"MULTI\r\nINCR n\r\nCOMMAND DOCS\r\nCLIENT GETNAME\r\nCOMMAND\r\nEXEC\r\nINCR n\r\n",
	} {
		c := h.Connect()
		c.Exchange("DEL n\r\n")
		want := c.Exchange(input)
		c.Exchange("DEL n\r\n")
		release := holdReplies(h)
		got := c.TryRaw(input)
		awaitWaiters(t, c, 1)
		h.Connect().Want("1", "GET n") // small replies do not wait, and later commands have not run
		release()
		if got += c.Pushed(); got != want {
			t.Errorf("%q after a wait: got %d bytes, %.80q, want %d bytes", input, len(got), got, len(want))
		}
		if leased := h.Server.Buffers.Leased(); leased != 0 {
			t.Errorf("%q: %d bytes are still leased, want 0", input, leased)
		}
	}
}

func TestServerCommand_DiagnosticsUseTheReserve(t *testing.T) {
	h := harness.New(t, smallBuffers())
	for range 200 {
		h.Connect()
	}
	defer holdReplies(h)()
	if got := h.Connect().Try("CLIENT LIST"); len(got) <= budget.Prompt {
		t.Errorf("CLIENT LIST replied with %.100q, want all clients without a wait", got)
	}
}

func TestServerCommand_StopsWaitingWhenItsConnectionCloses(t *testing.T) {
	h := harness.New(t, smallBuffers())
	release := holdReplies(h)
	c := h.Dial()
	go c.Send("COMMAND", "DOCS")
	suite.Eventually(t, "the command to wait", func() bool { return h.Server.Buffers.Waiting() == 1 })
	h.Server.DisconnectAll()
	suite.Eventually(t, "the wait to end", func() bool { return h.Server.Buffers.Waiting() == 0 })
	release()
	suite.Eventually(t, "the memory to be released", func() bool { return h.Server.Buffers.Leased() == 0 })
}

func TestNativeRequest_WaitsForMemoryWithoutHoldingUpOthers(t *testing.T) {
	const size, gets = 600 << 10, 10
	h := harness.New(t, smallBuffers())
	h.Connect().SetLarge("k", size)
	n := h.ConnectNative()
	release := holdReplies(h)
	for i := range uint32(gets) {
		n.Session.Input(harness.Frame(100+i, wire.OpGet, 0, []byte("k")))
	}
	awaitWaiters(t, n, gets)
	harness.WantReply(t, "a small GET", n.One(n.TryRequest(wire.Request{Op: wire.OpGet, Body: []byte("x")})),
		wire.NotFound, "")
	hurried := wire.Request{Op: wire.OpGet, Body: []byte("k"), Flags: wire.FlagDeadline, DeadlineMs: 100}
	replies := n.TryRequest(hurried)
	collect := func(total int) {
		suite.Eventually(t, "the replies", func() bool {
			n.Poll()
			replies = append(replies, n.Frames()...)
			return len(replies) == total
		})
	}
	collect(1)
	if status := replies[0].Status; status != wire.Busy && status != wire.Timeout {
		t.Errorf("a GET with a deadline ended with %v, want Busy", status)
	}
	release()
	collect(1 + gets)
	for _, r := range replies[1:] {
		if r.Status != wire.OK || len(r.Body) < size {
			t.Errorf("GET %d ended with %v and %d bytes, want the value", r.ID, r.Status, len(r.Body))
		}
	}
	if leased := h.Server.Buffers.Leased(); leased != 0 {
		t.Errorf("%d bytes are still leased, want 0", leased)
	}
}

func TestGet_TouchesNoLeaseWhileOthersWait(t *testing.T) {
	h := harness.New(t, smallBuffers())
	h.Preload("key:000000000001", 8)
	defer holdReplies(h)()
	waiting := h.Connect()
	waiting.Try("COMMAND DOCS")
	awaitWaiters(t, waiting, 1)
	c := h.Connect()
	checkNoAllocs(t, c, []byte(resptest.Command("GET key:000000000001")))
	if held := c.Session.Account.Held(); held != 0 {
		t.Errorf("small GETs have charged %d bytes, want none", held)
	}
}

// Together, the commands need several times buffer-limit, and none of them fits at first.
func TestInput_WaitsForMemory(t *testing.T) {
	const clients = 12
	for _, size := range []int{40 << 10, 1 << 20} { // in one read, and in many
		onDrivers(t, func(t *testing.T, driver string) {
			h := harness.New(t, smallBuffers())
			listen(h, driver)
			var crowd []*resptest.Client
			for range clients {
				crowd = append(crowd, dialRESP(h))
			}
			other := dialRESP(h)
			other.Want("+PONG", "PING")
			buffers := h.Server.Buffers
			filler := int(buffers.Available())
			buffers.Add(filler)
			value := strings.Repeat("x", size)
			for i, c := range crowd {
				go c.SendRaw(resptest.Command("APPEND", i, value) + resptest.Command("STRLEN", i))
			}
			suite.Eventually(t, "the commands to wait", func() bool { return buffers.Waiting() == clients })
			if used := buffers.Used(); used > testBufferLimit {
				t.Errorf("%d bytes are in use during the wait, want at most %d", used, testBufferLimit)
			}
			other.Want("+OK", "SET small 1")
			crowd[0].Close()
			buffers.Give(filler)
			for _, c := range crowd[1:] {
				c.WantNext(size)
				c.WantNext(size)
			}
			suite.Eventually(t, "the memory to be released", func() bool {
				return buffers.Waiting() == 0 && buffers.Used()-buffers.Pool.Used() < int64(size)
			})
		})
	}
}

//go:build integration || long

package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check that the server aborts an endless script whose client is gone, or might be.
//
// harness.New runs a server in the test process. h.Engine.Running holds the scripts that are
// executing. SetTimeouts shortens how long a script may keep other requests waiting, and its second
// argument, 0, leaves an unrelated timeout at its default. onDrivers runs a test once for each
// network driver, "loops" (event loops) and "streams" (goroutines per connection), and listen opens
// the TCP port of the server with that driver.

// endlessScript is an inline command that runs a script that never finishes.
const endlessScript = `EVAL "while true do end" 0` + "\r\n"

// tooSlow is part of the error for a script that was aborted because it was blocking other
// requests.
const tooSlow = "the script or transaction was aborted without writing anything, " +
	"because it ran for too long while other requests waited for it"

// A script whose client has disconnected must not keep running forever, even if it is part of a
// transaction or has more scripts pipelined after it.
func TestScript_IsAbortedWhenItsClientDisconnects(t *testing.T) {
	t.Parallel()
	for name, requests := range map[string]string{
		"alone":                        endlessScript,
		"in a transaction":             "MULTI\r\n" + endlessScript + "EXEC\r\n",
		"behind other pending replies": "SCRIPT LOAD return\r\n" + strings.Repeat(endlessScript, 300),
	} {
		t.Run(name, func(t *testing.T) {
			onDrivers(t, func(t *testing.T, driver string) {
				h := harness.New(t, harness.Options{})
				h.Engine.SetTimeouts(50*time.Millisecond, 0)
				listen(h, driver)
				conn := dial(h)
				write(t, conn, requests)
				suite.Eventually(t, "a running script", func() bool { return h.Engine.Running.Len() > 0 })
				// The server sees EOF, and must treat the client as disconnected.
				conn.CloseWrite()
				suite.Eventually(t, "the session and its script to finish",
					func() bool { return len(h.Server.Connections.Open()) == 0 && h.Engine.Running.Len() == 0 })
			})
		})
	}
}

// Once more than PauseInput (1 MiB) of input is buffered behind a running script, the server stops
// reading and cannot notice a disconnect. An endless script must be aborted in that state too.
// Exchange sends all three commands and waits for their replies.
func TestScript_IsAbortedWhileInputIsPaused(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Engine.SetTimeouts(10*time.Millisecond, 0)
	large := resptest.Command("SET", "k", strings.Repeat("x", session.PauseInput+1))
	got := h.Connect().Exchange(endlessScript + resptest.Command("EXISTS", "k") + large)
	if !strings.Contains(got, tooSlow) || !strings.HasSuffix(got, "+OK\r\n") {
		t.Errorf("output = %q, want the script to be aborted and the final SET to succeed", got)
	}
}

// The same rule applies to VegaDB's native binary protocol. harness.Command(flags, respVersion,
// args...) wraps a Redis command in a native request. TryRequest sends it without waiting for the
// reply, and Server.Remove simulates the disconnect.
func TestScript_IsAbortedWhenItsNativeConnectionIsClosed(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.ConnectNative()
	c.TryRequest(harness.Command(0, 2, "eval", "while true do end", "0"))
	suite.Eventually(t, "a running script", func() bool { return h.Engine.Running.Len() > 0 })
	h.Server.Remove(c.Session)
	suite.Eventually(t, "the script to be aborted", func() bool { return h.Engine.Running.Len() == 0 })
}

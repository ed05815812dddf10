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
					func() bool { return len(h.Server.Sessions.Open()) == 0 && h.Engine.Running.Len() == 0 })
			})
		})
	}
}

// Once more than PauseInput is buffered, the server stops reading and cannot notice a disconnect.
// An endless script must be aborted in that state too.
func TestScript_IsAbortedWhileInputIsPaused(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Engine.SetTimeouts(10*time.Millisecond, 0)
	large := resptest.Command("SET", "k", strings.Repeat("x", session.PauseInput+1))
	got := h.Connect().Exchange(endlessScript + resptest.Command("EXISTS", "k") + large)
	if !strings.Contains(got, tooSlow) || !strings.HasSuffix(got, "+OK\r\n") {
		t.Errorf("output = %q, want the script to be aborted and the final SET to succeed", got)
	}
}

func TestScript_IsAbortedWhenItsNativeConnectionIsClosed(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.ConnectNative()
	c.TryRequest(harness.Command(0, 2, "eval", "while true do end", "0"))
	suite.Eventually(t, "a running script", func() bool { return h.Engine.Running.Len() > 0 })
	h.Server.Remove(c.Session)
	suite.Eventually(t, "the script to be aborted", func() bool { return h.Engine.Running.Len() == 0 })
}

//go:build integration || long

package server_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests cover how Lua scripts interact with connections and shutdown. harness.New runs a
// server in the test process. onDrivers runs a test once for each network driver, "loops" (event
// loops) and "streams" (goroutines per connection), and listen opens the TCP port of the server
// with that driver. dialRESP connects a client and runs any setup commands. The client's
// Want(reply, command) sends a command and checks the reply, and WantNext checks the next message.

// A script publishes to a channel that its own caller is subscribed to. The caller must receive the
// script's reply first and the message second. The test repeats the call because the order could
// depend on timing.
func TestEval_MessagesToTheCallerFollowTheReply(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		c := dialRESP(h, "HELLO 3", "SUBSCRIBE c")
		for range 20 {
			c.Want("done", `EVAL "redis.call('PUBLISH', 'c', 'm') return 'done'" 0`)
			c.WantNext(resptest.Push{"message", "c", "m"})
		}
	})
}

// An endless script must not block shutdown. The helper stop fails the test if the server does not
// stop within the timeout.
func TestEval_IsAbortedOnShutdown(t *testing.T) {
	t.Parallel()
	h := harness.New(t, harness.Options{})
	listen(h, "loops")
	dialRESP(h).Send(`EVAL "while true do end" 0`)
	h.AwaitScripts(1)
	stop(h, harness.Timeout)
}

// BenchmarkScript measures an EVAL that runs one INCR. The client has no socket, so the result
// excludes network I/O.
func BenchmarkScript(b *testing.B) {
	c := harness.New(b, harness.Options{}).Connect()
	eval := resptest.Command("EVAL", "return redis.call('INCR', KEYS[1])", "1", "k")
	b.ReportAllocs()
	for b.Loop() {
		if got := c.Exchange(eval); got[0] != ':' {
			b.Fatalf("EVAL = %q, want an integer", got)
		}
	}
}

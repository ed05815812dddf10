//go:build integration || long

package server_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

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

func TestEval_IsAbortedOnShutdown(t *testing.T) {
	t.Parallel()
	h := harness.New(t, harness.Options{})
	listen(h, "loops")
	dialRESP(h).Send(`EVAL "while true do end" 0`)
	h.AwaitScripts(1)
	stop(h, harness.Timeout)
}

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

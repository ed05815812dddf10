//go:build !race

package engine_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// In a cluster, scripts on the same key are queued in a lane, which runs and commits them in
// batches. This path must not allocate for each script. The test is excluded from race builds, in
// which sync.Pool randomly discards items.
func TestLane_DoesNotAllocatePerScript(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	// p replaces Raft. Make it commit entries without the test's help.
	p.AutoComplete(t, rand.New(rand.NewPCG(1, 2)))
	c := h.Connect()
	const scripts = 200
	requests := strings.Repeat(resptest.Command("EVAL", "return redis.call('INCR', KEYS[1])", "1", "n"), scripts)
	// Warm up the script cache and the pools.
	for range 5 {
		c.Exchange(requests)
	}
	// Allow for the few allocations that each batch of jobs makes.
	if n := testing.AllocsPerRun(10, func() { c.Exchange(requests) }) / scripts; n > 0.9 {
		t.Errorf("got %.1f allocations per script, want at most 0.9", n)
	}
}

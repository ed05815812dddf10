//go:build !race

package engine_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// In a cluster, scripts on the same key wait in a queue called a lane, which runs and commits them
// in batches. This path must not allocate for each script. The test sends pipelines of 200 scripts
// to an in-process node and checks the average. It is excluded from race builds, in which sync.Pool
// randomly discards items.
//
// The clock is fake, because a script that a busy machine interrupts would count as slow, and its
// lane would then allocate another interpreter.
func TestLane_DoesNotAllocatePerScript(t *testing.T) { bubble.Test(t, testLaneAllocations) }

func testLaneAllocations(t *testing.T) {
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
	// Each batch makes a few allocations, so the average is not zero. A single allocation per
	// script would raise it to at least 1.
	if n := testing.AllocsPerRun(10, func() { c.Exchange(requests) }) / scripts; n > 0.9 {
		t.Errorf("got %.1f allocations per script, want at most 0.9", n)
	}
}

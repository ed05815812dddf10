//go:build !race && (integration || long)

package server

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// With the race detector, a sync.Pool drops some of its contents.
func TestLane_ScriptsOfABatchAllocateNothingOfTheirOwn(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	p.work(t, rand.New(rand.NewPCG(1, 2)))
	c := h.connect()
	const scripts = 200
	requests := strings.Repeat(asRequest("EVAL", "return redis.call('INCR', KEYS[1])", "1", "n"), scripts)
	for range 5 {
		c.send(requests)
	}
	if n := testing.AllocsPerRun(10, func() { c.send(requests) }) / scripts; n > 0.9 { // each batch has some
		t.Errorf("%.1f allocations for each script", n)
	}
}

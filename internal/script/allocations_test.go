//go:build !race

package script

import (
	"math"
	"testing"
)

// The race detector turns off compiler optimizations that avoid allocations, so this test is not built with it.
func TestRun_AllocatesLittle(t *testing.T) {
	for _, w := range workloads {
		run := newRunner(t, w.source)
		n := math.Inf(1)
		// Take the best of several tries, because the count includes other goroutines.
		for try := 0; try < 100 && n > w.allocations; try++ {
			n = min(n, testing.AllocsPerRun(1, run))
		}
		if n > w.allocations {
			t.Errorf("%s: %v allocations, want at most %v", w.name, n, w.allocations)
		}
	}
}

package svg

import (
	"math"
	"testing"
)

func TestTicks_AreRound(t *testing.T) {
	for v, want := range map[float64]float64{0.3: 1, 1: 1, 3: 5, 7: 10, 85: 100, 120: 200} {
		if got := RoundUp(v); math.Abs(got-want) > 1e-9 {
			t.Errorf("RoundUp(%v) = %v, want %v", v, got, want)
		}
	}
}

package store

import (
	"math"
	"slices"
	"strings"
	"testing"
)

// elementHash determines the order of hashes and sets, which must be the same on all replicas and
// in all versions. If this test fails, fix the function rather than the test.
func TestElementHash_IsPartOfTheFormat(t *testing.T) {
	for in, want := range map[string]uint64{
		"":                               0x3bb07a841863dbc2,
		"a":                              0x318b001b1f9dae49,
		"ab":                             0x77f3c30e2c63a60c,
		"abc":                            0x6b66ffc02123c5ef,
		"name":                           0xac72801dbc9a4299,
		"user:1000":                      0x645c93b0fd00e72,
		"sixteen bytes ..":               0x944a0d41beb8964f,
		"seventeen bytes ..":             0x98942dea2bbbfc21,
		strings.Repeat("0123456789", 10): 0xf7b77e975b9cb7cb,
	} {
		if got := elementHash([]byte(in)); got != want {
			t.Errorf("elementHash(%q) = %#x, want %#x", in, got, want)
		}
	}
}

// Sorted sets compare scores as unsigned integers. The encoding must round-trip and preserve the
// order of all floats, and must treat -0 as 0.
func TestScoreBits_PreserveOrder(t *testing.T) {
	scores := []float64{math.Inf(-1), -math.MaxFloat64, -1.5, -1, -math.SmallestNonzeroFloat64, 0, math.SmallestNonzeroFloat64, 1, 1.5, math.MaxFloat64, math.Inf(1)}
	var order []uint64
	for _, f := range scores {
		order = append(order, scoreBits(f))
		if got := scoreOf(scoreBits(f)); got != f {
			t.Errorf("scoreOf(scoreBits(%v)) = %v, want %v", f, got, f)
		}
	}
	if !slices.IsSorted(order) {
		t.Errorf("scoreBits of ascending scores = %x, want ascending order", order)
	}
	if zero := math.Copysign(0, -1); scoreBits(zero) != scoreBits(0) {
		t.Errorf("scoreBits(-0) = %#x, want %#x, the same as for 0", scoreBits(zero), scoreBits(0))
	}
}

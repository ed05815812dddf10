package bloom

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// The logarithm function replaces math.Log with fixed-point arithmetic, so that all replicas size
// their filters identically. The two may differ only by rounding.
func TestLogarithm_AgreesWithMathLog(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		x := rapid.Float64Range(1e-300, 0.5).Draw(t, "x")
		if got, want := logarithm(x), math.Log(x); math.Abs(got/want-1) > 1e-15 {
			t.Fatalf("logarithm(%v) = %v, want %v", x, got, want)
		}
	})
}

// The number of bits per item is stored in the filter, so it must be bit-for-bit identical on every
// processor. The table maps each error rate to the IEEE 754 bits of the value that Redis computes.
func TestNewDescriptor_BitsPerItemMatchRedis(t *testing.T) {
	for rate, want := range map[float64]uint64{
		0.01: 0x40232b8cc58a1688, 0.005: 0x40260e35b22f86e9, 0.0025: 0x4028f0de9ed4f74a,
		0.00125: 0x402bd3878b7a67aa, 0.000625: 0x402eb630781fd80b,
	} {
		if d, _ := newDescriptor(100, rate); math.Float64bits(d.bitsPerItem) != want {
			t.Errorf("rate %v: bitsPerItem = %x, want %x", rate, math.Float64bits(d.bitsPerItem), want)
		}
	}
}

package workload

import (
	"math"
	"math/bits"
	"math/rand/v2"
)

// ZipfExponent is the exponent s of the zipfian distribution, as in YCSB.
const ZipfExponent = 0.99

// Precomputed values for drawZipf. They are never modified.
var (
	zipfHatStart = zipfIntegral(1.5) - 1
	// A candidate rank within zipfAccept of the sampled x is accepted without the more expensive
	// exact test.
	zipfAccept = 2 - zipfInverse(zipfIntegral(2.5)-math.Pow(2, -ZipfExponent))
)

// zipfIntegral returns H(x) = ∫ from 1 to x of t^−s dt.
func zipfIntegral(x float64) float64 { return (math.Pow(x, 1-ZipfExponent) - 1) / (1 - ZipfExponent) }

// zipfInverse returns H⁻¹(y).
func zipfInverse(y float64) float64 { return math.Pow(1+y*(1-ZipfExponent), 1/(1-ZipfExponent)) }

// drawZipf returns a random rank r in [0, n) with probability proportional to 1/(r+1)^s. n must be
// at least 1.
//
// It uses rejection-inversion (Hörmann and Derflinger, "Rejection-inversion to generate variates
// from monotone discrete distributions", ACM TOMACS 6(3), 1996). That method does not precompute a
// table or a sum over all ranks, so n may change from call to call.
func drawZipf(rng *rand.Rand, n int64) int64 {
	hn := zipfIntegral(float64(n) + 0.5)
	for {
		// Sample x from the continuous density x^-s by inverting its integral, and round it to the
		// nearest rank k. Accept k if u falls in the part of k's interval whose width is exactly
		// k^-s.
		u := hn + rng.Float64()*(zipfHatStart-hn)
		x := zipfInverse(u)
		k := min(max(math.Floor(x+0.5), 1), float64(n))
		if k-x <= zipfAccept || u >= zipfIntegral(k+0.5)-math.Pow(k, -ZipfExponent) {
			return int64(k) - 1
		}
	}
}

// permutation is a pseudorandom permutation of [0, n). It scatters the popular ranks across the
// records.
type permutation struct {
	n    uint64
	mask uint64 // the smallest 2^width − 1 that covers n − 1
	half int
}

func newPermutation(n int64) permutation {
	width := max(2, bits.Len64(uint64(n-1)))
	return permutation{n: uint64(n), mask: 1<<width - 1, half: width / 2}
}

// apply returns the image of x under the permutation. It repeatedly applies an invertible mixing
// function to the bits within the mask until the result is less than n, which takes fewer than two
// iterations on average. This technique is known as cycle walking (Black and Rogaway, "Ciphers with
// arbitrary finite domains", CT-RSA 2002).
func (p permutation) apply(x int64) int64 {
	v := uint64(x)
	for {
		// The constants are arbitrary. Every step is invertible, because the multipliers are odd
		// and an XOR with a right shift can be undone.
		v = (v*0x9E3779B97F4A7C15 + 0x632BE59BD9B4E019) & p.mask
		v ^= v >> p.half
		v = (v * 0xD6E8FEB86659FD93) & p.mask
		v ^= v >> p.half
		if v < p.n {
			return int64(v)
		}
	}
}

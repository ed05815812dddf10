//go:build integration || long

package workload

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestZipfian_RanksFollowZipfsLaw(t *testing.T) {
	const n, draws = 1000, 2_000_000
	rng := rand.New(rand.NewPCG(1, 2))
	var counts [n]int
	for range draws {
		counts[drawZipf(rng, n)]++
	}
	sum := 0.0
	for rank := 1; rank <= n; rank++ {
		// By Zipf's law, the probability of a rank is rank^-ZipfExponent divided by this sum.
		sum += math.Pow(float64(rank), -ZipfExponent)
	}
	// Compare the counts with that distribution, using Pearson's chi-squared test.
	chi2 := 0.0
	for i, count := range counts {
		expected := draws * math.Pow(float64(i+1), -ZipfExponent) / sum
		chi2 += (float64(count) - expected) * (float64(count) - expected) / expected
	}
	// With 999 degrees of freedom, χ² has a mean of 999 and a standard deviation of 45. The seed is
	// fixed, so the test cannot fail by chance, and a margin of six standard deviations allows the
	// seed to be changed.
	if chi2 > 999+6*45 {
		t.Fatalf("χ² = %.0f, want at most 1269 for 999 degrees of freedom", chi2)
	}
}

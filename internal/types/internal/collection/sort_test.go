package collection

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortRange_MatchesAFullSort(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		items := make([]int, rng.IntN(300))
		distinct := 1 + rng.IntN(400)
		for i := range items {
			items[i] = rng.IntN(distinct)
		}
		from := rng.IntN(len(items) + 1)
		to := min(from+rng.IntN(40), len(items))
		want := slices.Sorted(slices.Values(items))[from:to]
		if got := SortRange(items, from, to, func(a, b int) int { return a - b }); !slices.Equal(got, want) {
			t.Fatalf("SortRange(%d items, %d, %d) = %v, want %v", len(items), from, to, got, want)
		}
	}
}

func TestSortRange_DoesNotSortTheOtherItems(t *testing.T) {
	const n = 20_000
	for _, from := range []int{0, n / 2, n - 10} {
		comparisons := 0
		SortRange(rand.New(rand.NewPCG(1, 2)).Perm(n), from, from+10, func(a, b int) int {
			comparisons++
			return a - b
		})
		if comparisons > 5*n {
			t.Errorf("finding 10 items at %d took %d comparisons, want at most %d", from, comparisons, 5*n)
		}
	}
}

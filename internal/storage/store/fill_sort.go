package store

import (
	"math/bits"
	"slices"
)

// sortPlaces returns the places in the order of compare, which must order them by key first. It is
// a bucket sort: hashes are spread evenly, so most buckets have at most one place, and few
// comparisons are left.
func sortPlaces(places []placed, compare func(a, b placed) int) []placed {
	if slices.IsSortedFunc(places, compare) {
		return places
	}
	least := places[0].key
	most := places[0].key
	for _, p := range places {
		least = min(least, p.key)
		most = max(most, p.key)
	}
	const mostBucketBits = 20
	shift := max(bits.Len64(most-least)-min(bits.Len(uint(len(places))), mostBucketBits), 0)
	next := make([]int, (most-least)>>shift+2) // for each bucket, the index of its next place
	for _, p := range places {
		next[(p.key-least)>>shift+1]++
	}
	for i := 1; i < len(next); i++ {
		next[i] += next[i-1]
	}
	sorted := make([]placed, len(places))
	for _, p := range places {
		at := &next[(p.key-least)>>shift]
		sorted[*at] = p
		*at++
	}
	start := 0
	for _, end := range next {
		if end-start > 1 {
			slices.SortFunc(sorted[start:end], compare)
		}
		start = end
	}
	return sorted
}

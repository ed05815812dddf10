package collection

import (
	"math/bits"
	"slices"
)

// SortRange returns the items that a sort would place at the indexes [from, to), in order, without
// sorting the others. It reorders items. The sort is not stable, so compare must return 0 only for
// items that are interchangeable.
func SortRange[T any](items []T, from, to int, compare func(a, b T) int) []T {
	sortPart(items, from, to, 2*bits.Len(uint(len(items))), compare)
	return items[from:to]
}

// sortPart is a quicksort that skips the parts outside [from, to). Its depth is limited, because bad
// pivots would otherwise take quadratic time.
func sortPart[T any](items []T, from, to, depth int, compare func(a, b T) int) {
	switch {
	case from >= to:
	case depth == 0 || len(items) <= 2*(to-from)+16:
		slices.SortFunc(items, compare)
	default:
		pivot := partition(items, compare)
		after := pivot + 1
		sortPart(items[:pivot], from, min(to, pivot), depth-1, compare)
		sortPart(items[after:], max(from-after, 0), to-after, depth-1, compare)
	}
}

// partition reorders at least three items around a pivot, and returns the pivot's index. No earlier
// item is greater than the pivot, and no later item is less.
func partition[T any](items []T, compare func(a, b T) int) int {
	// Use the median of the items at the first three quartiles as the pivot.
	quarter := len(items) / 4
	sample := []int{quarter, 2 * quarter, 3 * quarter}
	slices.SortFunc(sample, func(a, b int) int { return compare(items[a], items[b]) })
	items[0], items[sample[1]] = items[sample[1]], items[0]
	i := 1
	j := len(items) - 1
	for {
		for i <= j && compare(items[i], items[0]) < 0 {
			i++
		}
		for i <= j && compare(items[j], items[0]) > 0 {
			j--
		}
		if i >= j {
			items[0], items[j] = items[j], items[0]
			return j
		}
		items[i], items[j] = items[j], items[i]
		i++
		j--
	}
}

package store

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"
)

// sortItem represents one of the elements that Collection.Fill sorts before it builds a tree. i is
// the element's index in the input. key is the 64-bit number by which the tree orders the element,
// such as a hash of its name or its encoded score (see order.targetOf).
type sortItem struct {
	key uint64
	i   int
}

// sortElements sorts n elements into order o, the ordering that the collection's tree uses, where
// at(i) returns element i. Ties between the 64-bit keys are broken by comparing the elements' names
// bytewise. If two elements are still equal, it returns nil and false, and the caller inserts the
// elements one by one instead.
func sortElements(o order, n int, at func(i int) Element) (items []sortItem, distinct bool) {
	items = make([]sortItem, n)
	for i := range items {
		items[i].i = i
	}
	if o == byPosition { // lists are not reordered
		return items, true
	}
	for i := range items {
		e := at(i)
		items[i].key = o.targetOf(e.Key, scoreBits(e.Score)).key
	}
	compare := func(a, b sortItem) int {
		if a.key != b.key {
			return cmp.Compare(a.key, b.key)
		}
		return bytes.Compare(at(a.i).Key, at(b.i).Key)
	}
	items = bucketSort(items, compare)
	for i := 1; i < n; i++ {
		if items[i-1].key == items[i].key && compare(items[i-1], items[i]) == 0 {
			return nil, false
		}
	}
	return items, true
}

// bucketSort returns the items sorted by compare, which must use sortItem.key as its primary
// criterion. The keys are usually hashes and therefore uniformly distributed, so most buckets
// receive at most one item and few comparisons are needed.
//
// For example, the keys 70, 10 and 12 span a range of 60, which is divided into four buckets of
// width 16, starting at 10. The key 70 is alone in the last bucket. Only 10 and 12, which share the
// first, have to be compared.
func bucketSort(items []sortItem, compare func(a, b sortItem) int) []sortItem {
	if slices.IsSortedFunc(items, compare) {
		return items
	}
	minKey := items[0].key
	maxKey := items[0].key
	for _, p := range items {
		minKey = min(minKey, p.key)
		maxKey = max(maxKey, p.key)
	}
	// Divide the range of the keys into about as many buckets as there are items.
	const maxBucketBits = 20
	shift := max(bits.Len64(maxKey-minKey)-min(bits.Len(uint(len(items))), maxBucketBits), 0)
	// Distribute the items with a counting sort. next[b] is the output index of bucket b's next
	// item.
	next := make([]int, (maxKey-minKey)>>shift+2)
	for _, p := range items {
		next[(p.key-minKey)>>shift+1]++
	}
	for i := 1; i < len(next); i++ {
		next[i] += next[i-1]
	}
	sorted := make([]sortItem, len(items))
	for _, p := range items {
		at := &next[(p.key-minKey)>>shift]
		sorted[*at] = p
		*at++
	}
	// next now holds the end of each bucket. Sort the buckets that received several items.
	start := 0
	for _, end := range next {
		if end-start > 1 {
			slices.SortFunc(sorted[start:end], compare)
		}
		start = end
	}
	return sorted
}

package store

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// bucketSort orders the elements of a collection before they are bulk-loaded into a tree. Each
// sortItem holds a 64-bit sort key, usually a hash, and the element's index i in the input.
// bucketSort distributes the items into buckets by key, and uses compare only to order items within
// a bucket.
//
// This test checks on random inputs that the result agrees with the standard library's sort. The
// keys mix uniform values (the typical case), values from 0 to 3 (which crowd into one bucket) and
// the maximum uint64 (the upper boundary). Ties are broken in reverse input order, so that equal
// keys must actually be sorted.
func TestBucketSort_MatchesStandardSort(t *testing.T) {
	compare := func(a, b sortItem) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(b.i, a.i)) }
	property.Check(t, func(t *rapid.T) {
		var items []sortItem
		for i, key := range rapid.SliceOf(rapid.OneOf(rapid.Uint64(), rapid.Uint64Max(3), rapid.Just[uint64](math.MaxUint64))).Draw(t, "keys") {
			items = append(items, sortItem{key, i})
		}
		want := slices.SortedFunc(slices.Values(items), compare)
		if got := bucketSort(items, compare); !slices.Equal(got, want) {
			t.Fatalf("bucketSort = %v, want %v", got, want)
		}
	})
}

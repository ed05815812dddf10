package store

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// bucketSort must agree with the standard library. The generated keys mix uniform values, many
// duplicates and the maximum uint64, and ties are broken in reverse input order so that they must
// actually be sorted.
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

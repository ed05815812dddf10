//go:build integration || long

package store

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This test deletes 90% of the elements of large collections in a scattered pattern, which leaves
// the memory for their tree nodes fragmented. The compaction that Sweep performs must then bring
// the memory held (Stats.Held) close to the memory in use (Stats.Bytes), without losing any of the
// remaining elements.
func TestSparseNodes_AreReclaimed(t *testing.T) {
	tab := New(Options{})
	defer tab.Close()
	// Build a hash, a set and a sorted set with n elements each (more under the "long" build tag).
	// openLocked opens the collection at a key, and takes its type from the key's first letter.
	n := suite.Size(60_000, 300_000)
	names := []string{"h", "s", "z"}
	key := func(i int) []byte { return fmt.Appendf(nil, "element %d", i) }
	for _, name := range names {
		openLocked(tab, name, func(c *Collection) {
			for i := range n {
				if c.kind == KindSorted {
					c.SetScore(key(i), float64(i%1000))
				} else {
					c.Set(key(i), nil)
				}
			}
		})
	}
	before := tab.Stats()
	for _, name := range names {
		openLocked(tab, name, func(c *Collection) {
			for i := range n {
				// Multiplying by a prime permutes the indexes, so the survivors are scattered.
				if i*7919%n >= n/10 {
					c.Delete(key(i))
				}
			}
		})
	}
	// Sweep, the table's periodic maintenance step, does only a small amount of compaction per
	// call, so many calls are needed.
	for range 1500 {
		tab.Sweep(0, 100)
	}
	mustCheck(t, tab)
	after := tab.Stats()
	// The allocator keeps separate runs of pages for each block size, and one run per size may
	// remain partly empty.
	const slack = 512 << 10
	if after.Held > after.Bytes+after.Bytes/8+slack {
		t.Errorf("Held = %d KiB (was %d KiB) with %d KiB in use, want it to be close to the amount in use",
			after.Held>>10, before.Held>>10, after.Bytes>>10)
	}
	for _, name := range names {
		openLocked(tab, name, func(c *Collection) {
			// Compaction has moved nodes. The B+tree must still be valid and contain exactly the
			// survivors.
			checkTree(t, &c.main)
			for i := range n {
				if _, ok := c.Get(key(i)); ok != (i*7919%n < n/10) {
					t.Fatalf("%s: Get(%s) found = %v, want %v", name, key(i), ok, !ok)
				}
			}
		})
	}
}

package store

import (
	"fmt"
	"testing"
)

// Prefetching descends a B+tree with its own simplified search, and a mistake there would only slow
// lookups down without failing them. This test checks that it reaches the same leaf as a real
// lookup in a large sorted set, for both present and absent members. It also checks that
// PrefetchElements does not allocate.
func TestPrefetch_FindsTheRightLeavesWithoutAllocating(t *testing.T) {
	tab := New(Options{})
	defer tab.Close()
	elements := [][]byte{[]byte("7"), []byte("31000"), []byte("absent"), {}}
	// Build a sorted set at key "z" that is large enough for prefetching to apply.
	openLocked(tab, "z", func(c *Collection) {
		for i := range 2 * minPrefetchElements {
			c.SetScore(fmt.Append(nil, i), float64(i))
		}
		for _, e := range elements {
			// c.members is the tree that orders members by hash. A descent is the state of the
			// simplified search. It starts at the root with the whole hash range, and each call to
			// down moves it one level closer to the leaves, which are at level 0.
			d := descent{current: tab.nodes.node(c.members.root), hash: elementHash(e), hi: ^uint64(0)}
			for d.current.level() > 0 {
				d.down(tab.nodes)
			}
			// scoreOf performs the real lookup, and leaves the leaf that it reached in c.q.leaf.
			if c.scoreOf(e); d.current != tab.nodes.node(c.q.leaf) {
				t.Errorf("prefetch descent for %q reached a different leaf than the real search", e)
			}
		}
	})
	for _, key := range [][]byte{[]byte("z"), []byte("absent")} {
		if n := testing.AllocsPerRun(3, func() { tab.PrefetchElements(tab.Hash(key), key, elements) }); n > 0 {
			t.Errorf("PrefetchElements(%s): %v allocations per call, want 0", key, n)
		}
	}
}

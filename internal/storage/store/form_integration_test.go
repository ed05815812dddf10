//go:build integration || long

package store

import (
	"fmt"
	"testing"
)

// This file continues form_test.go with tests that are too slow to run by default.

// TestCollection_ScanReturnsEveryRemainingElement scans collections while elements are added and
// removed, which can also change their form. An element that exists throughout the scan must be
// returned exactly once.
func TestCollection_ScanReturnsEveryRemainingElement(t *testing.T) {
	smallNodes(t)
	for _, name := range []string{"h0", "s0", "z0"} {
		for seed := range uint64(50) {
			tab := New(Options{})
			openLocked(tab, name, func(c *Collection) {
				for i := range 100 {
					if key := fmt.Appendf(nil, "stays%d", i); c.kind == KindSorted {
						c.SetScore(key, float64(i%3))
					} else {
						c.Set(key, nil)
					}
				}
			})
			seen := map[string]int{}
			for cursor := uint64(0); ; {
				openLocked(tab, name, func(c *Collection) {
					from, n := cursor, 0
					cursor = 0
					// ByHash yields the elements in hash order, starting at from. Each element's
					// position, at, can serve as a cursor, as in HSCAN.
					for at, e := range c.ByHash(from) {
						// Read pages of seven elements. Continue past that while the position
						// equals the page's cursor, or the scan would make no progress.
						if n++; n > 7 && at != from {
							cursor = at
							break
						}
						seen[string(e.Key)]++
					}
				})
				if cursor == 0 {
					break
				}
				// Between pages, make 50 changes to other elements, about half of which are
				// deletions.
				changeSome(tab, name, seed+cursor, 50, 5)
				if seed%2 == 0 && len(seen) > 90 { // shrink the collection to a packed value
					openLocked(tab, name, func(c *Collection) {
						for i := range 95 {
							c.Delete(fmt.Appendf(nil, "stays%d", i))
						}
					})
				}
			}
			for i := range 100 {
				// With an even seed, elements 0 to 94 may have been deleted before the scan reached
				// them.
				if n := seen[fmt.Sprint("stays", i)]; n > 1 || (n == 0 && (i >= 95 || seed%2 == 1)) {
					t.Errorf("%s, seed %d: element %d was returned %d times, want once (or at most once if "+
						"it was deleted)", name, seed, i, n)
				}
			}
			tab.Close()
		}
	}
}

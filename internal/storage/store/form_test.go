package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A collection has one of two forms: it is packed into a single value while it is small, and
// becomes a B+tree when it is large. These tests check that replicas agree on the form and on the
// order of elements, which clients can observe, and that scans survive a change of form.
//
// The first letter of a key gives its type: h for a hash, s for a set, z for a sorted set and l for
// a list. The first four modelNames are h0, h1, s0 and z0. smallNodes lowers the size limits so
// that a few elements produce a tree, and testMember generates awkward sorted set members. A view
// is a point-in-time image of a table, from which snapshots are written.

// TestCollection_ReplicasHaveTheSameOrder applies the same changes to two tables. The second table
// has open views and is periodically reloaded from one, so its nodes are laid out differently. Each
// collection must nevertheless have the same form (packed or tree) and element order in both
// tables.
func TestCollection_ReplicasHaveTheSameOrder(t *testing.T) {
	smallNodes(t)
	for seed := range suite.Size[uint64](5, 20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		a := New(Options{})
		b := New(Options{Stripes: 1})
		for round := range 300 {
			name := modelNames[rng.IntN(4)]
			view := b.NewView()
			changeSeed := rng.Uint64()
			n := 1 + rng.IntN(20)
			deletes := rng.IntN(10)
			changeSome(a, name, changeSeed, n, deletes)
			changeSome(b, name, changeSeed, n, deletes)
			// Every 50 rounds, replace b with a table loaded from its view, like a replica that
			// restarts from a snapshot.
			if round%50 == 49 {
				view.Close()
				view = b.NewView()
				into := New(Options{Stripes: 1})
				loadAll(t, into, view)
				view.Close()
				b.Close()
				b = into
				view = into.NewView()
			}
			view.Close()
			b.Sweep(0, 100)
			checkSameOrder(t, a, b, name)
		}
		a.Close()
		b.Close()
	}
}

func loadAll(t *testing.T, into *Table, view *TableView) {
	t.Helper()
	for got := view.Next(nil); len(got) > 0; got = view.Next(got) {
		for i := range got {
			if err := into.Load(&got[i]); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// openLocked locks a key's stripe, opens its collection, calls fn and stores the result. The first
// letter of name selects the kind (see kindOfName).
func openLocked(t *Table, name string, fn func(c *Collection)) {
	h := t.Hash([]byte(name))
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var c Collection
	c.Open(s, h, []byte(name), kindOfName(name), true)
	fn(&c)
	c.Close(Meta{Version: 1})
}

// changeSome applies n pseudo-random changes, determined by seed, to a collection. On average,
// deletes out of every 10 changes are deletions.
func changeSome(t *Table, name string, seed uint64, n, deletes int) {
	rng := rand.New(rand.NewPCG(seed, 2))
	openLocked(t, name, func(c *Collection) {
		for range n {
			key := fmt.Appendf(nil, "%d", rng.IntN(60))
			if c.kind == KindSorted {
				key = testMember(rng.IntN(60))
			}
			switch {
			case c.kind == KindList:
				c.Insert(0, key)
			case rng.IntN(10) < deletes:
				c.Delete(key)
			case c.kind == KindSorted:
				c.SetScore(key, float64(rng.IntN(3)))
			default:
				c.Set(key, nil)
			}
		}
	})
}

func checkSameOrder(t *testing.T, a, b *Table, name string) {
	t.Helper()
	var elements []Element
	var large bool
	openLocked(a, name, func(c *Collection) { elements, large = allElements(c), c.large })
	openLocked(b, name, func(c *Collection) {
		if got := allElements(c); !equalElements(got, elements) || c.large != large {
			t.Fatalf("%s differs between the tables (tree form: %v and %v):\n%s\n%s",
				name, c.large, large, describe(got), describe(elements))
		}
	})
}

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

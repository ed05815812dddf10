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

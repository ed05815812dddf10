package store

import (
	"bytes"
	"fmt"
	"testing"
)

// Large collections are B+trees with reference-counted nodes, so a copy in another table shares the
// nodes instead of duplicating them. This file checks that shared nodes live exactly as long as
// they are needed.
//
// openLocked(table, key, fn) calls fn with the collection at key, and copyLocked(to, from, key)
// copies a key between tables. Sweep(0, 100) does a small amount of background work, which includes
// freeing unused nodes. nodes.lent counts the users of a table's nodes in other tables.

// A large collection that is copied from table a to table b continues to use tree nodes in a's
// memory. The copy must survive clearing a, a view (point-in-time image) of b must survive clearing
// b, and all memory must be freed in the end. Clear frees memory lazily, so the test sweeps both
// tables before each measurement.
func TestClear_NodesThatAnotherTableSharesOutliveAClear(t *testing.T) {
	mem := NewMemory(0)
	a := New(Options{Memory: mem})
	b := New(Options{Memory: mem})
	loaded := New(Options{})
	defer loaded.Close()
	// Give a two sorted sets of equal size.
	for _, key := range []string{"z", "other"} {
		openLocked(a, key, func(c *Collection) {
			for i := range 5000 {
				c.SetScore(fmt.Append(nil, i), 1)
			}
		})
	}
	sweep := func() {
		for range 100 {
			b.Sweep(0, 100)
			a.Sweep(0, 100)
		}
	}
	initialBytes := a.Bytes()
	// Copy one set to b and clear a. About half of a's memory must remain, because b refers to
	// those nodes instead of duplicating them.
	copyLocked(b, a, "z")
	a.Clear()
	if sweep(); a.Bytes() > initialBytes*2/3 || b.Bytes() > initialBytes/10 {
		t.Errorf("after Clear, a uses %d bytes and b uses %d; want only one collection left of the two "+
			"that used %d bytes", a.Bytes(), b.Bytes(), initialBytes)
	}
	var want []byte
	openLocked(b, "z", func(c *Collection) { want = c.AppendTo(nil) })
	// Open a view of b, then modify and clear b. The view must still return the original set.
	view := b.NewView()
	openLocked(b, "z", func(c *Collection) { c.Cut(10, 2000) })
	b.Clear()
	sweep()
	for part := view.Next(nil); len(part) > 0; part = view.Next(nil) {
		if err := loaded.Load(&part[0]); err != nil {
			t.Fatal(err)
		}
	}
	view.Close()
	openLocked(loaded, "z", func(c *Collection) {
		if c.Len() != 5000 || !bytes.Equal(c.AppendTo(nil), want) {
			t.Errorf("the view's collection (%d members) differs from the 5000 members that it had "+
				"when the view began", c.Len())
		}
	})
	// The view was the last user of a's nodes, so they must now be freed.
	if sweep(); a.Bytes() != 0 || a.nodes.lent.Load() != 0 {
		t.Errorf("after closing the view, a has %d bytes and %d users in other tables, want 0 and 0",
			a.Bytes(), a.nodes.lent.Load())
	}
	a.Close()
	if b.Close(); mem.Used() != 0 {
		t.Errorf("Used() = %d after Close, want 0", mem.Used())
	}
}

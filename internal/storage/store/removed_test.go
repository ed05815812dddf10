package store

import "testing"

// Every key has a version, which is lost when the key is deleted. Each lock stripe of a table
// therefore keeps HighestRemoved, an upper bound on the versions of all keys that have been removed
// from it. A key that is absent now cannot have existed with a higher version.
//
// The bound is unknown for a new table, and after a database swap or a flush, until the owner
// supplies one with BoundRemovals. A deletion raises it, whereas a write does not, and
// BoundRemovals does not change a bound that is already known.
func TestHighestRemoved_CoversEveryKeyThatHasExisted(t *testing.T) {
	table := New(Options{Stripes: 1})
	defer table.Close()
	key := []byte("k")
	s := table.Stripe(0)
	// expect checks the bound and whether it is known. The table has one stripe, so s covers all
	// keys.
	expect := func(after string, want uint64, wantKnown bool) {
		t.Helper()
		if got, known := s.HighestRemoved(); known != wantKnown || (known && got != want) {
			t.Errorf("after %s: HighestRemoved() = %d, %v, want %d, %v", after, got, known, want, wantKnown)
		}
	}
	expect("loading", 0, false)
	// Set the bound to 3. Writing a key with version 8 must leave it there.
	table.BoundRemovals(3)
	s.Put(table.Hash(key), key, nil, Meta{Version: 8})
	expect("a write", 3, true)
	// Deleting the key raises the bound to its version, 8. The bound is already known, so
	// BoundRemovals(20) is ignored.
	s.Delete(table.Hash(key), key)
	table.BoundRemovals(20)
	expect("a deletion", 8, true)
	// Swap databases 0 and 1 at version 21. This removes keys without visiting them, so the bound
	// becomes unknown.
	table.SwapLocked(0, 1, 21)
	expect("a swap", 0, false)
	// Make the bound known again, and check that a flush has the same effect.
	table.BoundRemovals(21)
	table.Clear()
	expect("a flush", 0, false)
}

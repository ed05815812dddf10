//go:build integration || long

package reserve

import (
	"runtime"
	"testing"
	"time"
)

// newTable returns a Table whose reservations do not expire during a test.
func newTable() *Table {
	t := New(nil, func() {})
	t.SetLongest(time.Hour)
	return t
}

// reserve queues a reservation for keys and returns it without waiting for it to be granted.
func reserve(table *Table, keys ...string) *Keys {
	k := &Keys{Names: map[string]bool{}}
	for _, key := range keys {
		k.Names[key] = true
	}
	table.Add(k)
	return k
}

// A reservation must wait for every earlier one that shares a key with it, even if that one is
// itself still waiting. Here, late must not overtake both, although "b" is free.
func TestKeys_AreGrantedInOrderOfArrival(t *testing.T) {
	table := newTable()
	first := reserve(table, "a")
	both := reserve(table, "a", "b")
	late := reserve(table, "b")
	disjoint := reserve(table, "c")
	if !first.Granted() || both.Granted() || late.Granted() || !disjoint.Granted() {
		t.Fatalf("granted: first %t, both %t, late %t, disjoint %t; want only first and disjoint",
			first.Granted(), both.Granted(), late.Granted(), disjoint.Granted())
	}
	// A reservation that is still waiting must not block writes.
	if table.OwnerOf([]byte("b"), nil) != nil {
		t.Error("OwnerOf(b) returned a reservation that is still waiting, want nil")
	}
	first.Release()
	if !both.Granted() || late.Granted() {
		t.Fatalf("after releasing the first reservation, granted: both %t, late %t; want true and false",
			both.Granted(), late.Granted())
	}
	both.Release()
	if !late.Granted() {
		t.Error("the last reservation was not granted after the earlier ones were released")
	}
}

// If a reservation has blocked a write, the next one for the same key is granted only after a gap
// of a quarter of the time for which the first was held, so that the write can proceed.
func TestKeys_LeaveAGapForBlockedWrites(t *testing.T) {
	const held = 200 * time.Millisecond
	table := newTable()
	first := reserve(table, "a")
	second := reserve(table, "a")
	// Backdate the grant instead of sleeping. The call to OwnerOf then acts as a blocked write.
	first.since = first.since.Add(-held)
	if table.OwnerOf([]byte("a"), nil) != first {
		t.Fatal("OwnerOf(a) did not return the first reservation")
	}
	released := time.Now()
	first.Release()
	for !second.Granted() {
		runtime.Gosched()
	}
	if gap := second.since.Sub(released); gap < held/4 {
		t.Errorf("the second reservation was granted %v after the release, want at least %v", gap, held/4)
	}
}

package store

import (
	"strconv"
	"testing"
)

// These tests cover Memory, which accounts for the memory of tables and enforces the limit. It has
// three measures. Data is the size of the current keys, and Over reports whether it exceeds the
// limit. Used is the memory actually in use, which includes old values that are retained for a view
// (a point-in-time image of a table). Resident also includes free memory that has not been returned
// to the operating system.
//
// withKey calls a function with the key's lock held. maintain runs Memory.Maintain if it is due,
// which releases free memory.

// putList stores a list with the given number of 1000-byte elements.
func putList(t *Table, name string, elements int) {
	withKey(t, name, func(s *Stripe, h uint64, key []byte) {
		var c Collection
		c.Open(s, h, key, KindList, false)
		for i := range elements {
			c.Insert(i, make([]byte, 1000))
		}
		c.Close(Meta{})
	})
}

func deleteKey(t *Table, name string) {
	withKey(t, name, func(s *Stripe, h uint64, key []byte) { s.Delete(h, key) })
}

// Memory.Data is the memory that the current keys would need after a restart. It must therefore
// count shared nodes once per key, and must exclude values that are retained only for a view. The
// list is 2 MB and the string is 1 MB.
func TestData_EqualsTheMemoryNeededAfterARestart(t *testing.T) {
	mem := NewMemory(0)
	tab := New(Options{Memory: mem, Stripes: 1})
	defer tab.Close()
	want := func(after string, megabytes int64) {
		t.Helper()
		// Round to the nearest megabyte.
		if got := (mem.Data() + 500_000) / 1_000_000; got != megabytes {
			t.Errorf("after %s: Data() = %d, want about %d MB", after, mem.Data(), megabytes)
		}
	}
	putList(tab, "a", 2000)
	withKey(tab, "b", func(s *Stripe, h uint64, key []byte) {
		var e Entry
		s.Find(tab.Hash([]byte("a")), []byte("a"), &e)
		s.PutCopy(h, key, &e, Meta{})
	})
	// The two keys share one 2 MB list in memory, but would need 4 MB after a restart.
	want("a copy", 4)
	withKey(tab, "s", func(s *Stripe, h uint64, key []byte) { s.Put(h, key, make([]byte, 1_000_000), Meta{}) })
	view := tab.NewView()
	// Deleting the original leaves the 2 MB copy and the 1 MB string, even though the view retains
	// the original.
	deleteKey(tab, "a")
	want("deleting the original while a view is open", 3)
	deleteKey(tab, "s")
	want("deleting a string that the view retains", 2)
	tab.Clear()
	want("Clear", 0)
	view.Close()
	if mem.Data() != 0 {
		t.Errorf("Data() = %d after closing the view, want 0", mem.Data())
	}
}

// An open view retains a deleted 10 MB list while a new one is written. The data fits in the 12 MiB
// limit, but the total does not, so writes must be told to wait until the view is closed.
func TestUnderPressure_WhileViewsOrDeletedTreesUseTooMuch(t *testing.T) {
	mem := NewMemory(12 << 20)
	tab := New(Options{Memory: mem})
	defer tab.Close()
	putList(tab, "old", 10_000)
	view := tab.NewView()
	deleteKey(tab, "old")
	putList(tab, "new", 10_000)
	maintain(tab)
	if mem.Over() || !mem.UnderPressure() {
		t.Errorf("with a view open: Data() = %d, Used() = %d, UnderPressure() = %v; want pressure without "+
			"exceeding the limit", mem.Data(), mem.Used(), mem.UnderPressure())
	}
	view.Close()
	maintain(tab)
	if mem.UnderPressure() {
		t.Errorf("UnderPressure() = true after closing the view (Used() = %d), want false", mem.Used())
	}
}

// The allocator divides runs of pages, called spans, into blocks of a single size. Each round of
// this test leaves a tenth of its values behind, scattered across spans of a size that later rounds
// do not use. Without compaction, those spans could never be reused.
func TestMaintain_KeepsFragmentedMemoryBelowTwiceTheLimit(t *testing.T) {
	const limit = 16 << 20
	mem := NewMemory(limit)
	tab := New(Options{Memory: mem, Stripes: 1})
	defer tab.Close()
	for _, size := range []int{300, 500, 800, 1300, 2100} {
		name := func(i int) string { return strconv.Itoa(size) + ":" + strconv.Itoa(i) }
		value := make([]byte, size)
		n := 0
		for ; !mem.Over(); n++ {
			withKey(tab, name(n), func(s *Stripe, h uint64, key []byte) { s.Put(h, key, value, Meta{}) })
			maintain(tab)
		}
		if mapped := tab.Stats().Mapped; mapped > limit*3/2 {
			t.Fatalf("with %d-byte values, %d bytes are mapped, want at most 1.5 times the limit of %d",
				size, mapped, limit)
		}
		for i := range n {
			if i%10 != 0 {
				deleteKey(tab, name(i))
			}
		}
	}
	mustCheck(t, tab)
}

// Memory.Resident is maintained incrementally. It must match the heaps' own totals as a value moves
// between small, page-sized and separately mapped blocks, and after compaction and Close.
func TestResident_TracksTheHeapsAndReturnsToZero(t *testing.T) {
	mem := NewMemory(0)
	tab := New(Options{Memory: mem})
	check := func(after string) {
		t.Helper()
		if st := tab.Stats(); mem.Resident() != st.Held+st.Dirty {
			t.Errorf("after %s, Resident() = %d, want %d", after, mem.Resident(), st.Held+st.Dirty)
		}
	}
	putList(tab, "list", 3000)
	for _, size := range []int{10, 50_000, 2_000_000, 1_000_000, 1_500_000, 100, 700_000} {
		withKey(tab, "s", func(s *Stripe, h uint64, key []byte) { s.Put(h, key, make([]byte, size), Meta{}) })
		check("a write")
	}
	view := tab.NewView()
	deleteKey(tab, "list")
	view.Close()
	tab.Compact()
	check("closing a view and compacting")
	putList(tab, "list", 3000)
	deleteKey(tab, "list")
	tab.FreeGarbage()
	tab.Close()
	check("Close")
}

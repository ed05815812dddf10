package store

import (
	"bytes"
	"testing"
)

// Pin gives a reader a stable copy of a value, which it can use without holding the table's locks.
// That copy must survive a write, Clear and Close, and Release must free its memory.
//
// A short value is simply copied. A value longer than longBlob (32 KiB) must instead share the
// table's memory, copy-on-write, so Pinned.Copied, the number of bytes that Pin copied, has to stay
// small. The sizes cover both sides of that limit.
func TestPinned_KeepsItsValueAndThenFreesIt(t *testing.T) {
	key := []byte("k")
	for _, size := range []int{10, longBlob, longBlob + 1, 1 << 20} {
		mem := NewMemory(0)
		table := New(Options{Memory: mem})
		h := table.Hash(key)
		value := bytes.Repeat([]byte("o"), size)
		s := table.Stripe(h)
		var e Entry
		s.Lock()
		s.Put(h, key, value, Meta{})
		s.Find(h, key, &e)
		// The nil argument means that no callback has to approve large copies.
		pinned := s.Pin(&e, nil)
		// Modify the value and then destroy the table. The pinned copy must be unaffected.
		s.WriteAt(h, key, 0, []byte("new"), Meta{})
		s.Unlock()
		table.Clear()
		table.Sweep(0, 1000)
		table.Close()
		got := pinned.Blob().Read(0, size)
		if !bytes.Equal(got, value) || pinned.Copied > longBlob+len(key) {
			t.Errorf("size %d: pinned value starts with %.5q and Copied = %d, want the original value and "+
				"no copy of a long blob", size, got, pinned.Copied)
		}
		pinned.Release()
		if mem.Used() != 0 {
			t.Errorf("size %d: Used() = %d after Release, want 0", size, mem.Used())
		}
	}
}

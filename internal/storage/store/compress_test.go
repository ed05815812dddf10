package store

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/compression"
)

// These tests cover transparent compression of values, which is enabled through the Memory, the
// object that accounts for a table's memory. Stats.Data is the size of the keys as stored, so it
// shows whether they are currently compressed. Sweep is the table's periodic maintenance step. The
// first three functions are helpers for other tests in the package.

// memoryWith returns a Memory without a limit, with compression enabled or disabled.
func memoryWith(compresses bool) *Memory {
	if compresses {
		return NewMemory(0).Compressing(compression.New())
	}
	return NewMemory(0)
}

// withAndWithoutCompression runs test once for each setting.
func withAndWithoutCompression(t *testing.T, test func(*testing.T, *Memory)) {
	t.Run("plain", func(t *testing.T) { test(t, memoryWith(false)) })
	t.Run("compressed", func(t *testing.T) { test(t, memoryWith(true)) })
}

// measureSaved returns how many bytes compression saves for the entry stored in b. The consistency
// checker compares this with the table's own count, so measureSaved derives it independently, by
// decompressing the value. A large collection compresses each element separately.
func (s *shard) measureSaved(b block) (saved int64) {
	var e Entry
	s.entry(b, &e)
	if !e.Large() {
		return int64(len(e.plain()) - len(e.stored()))
	}
	var c Collection
	c.view(&e)
	for i := range c.total() {
		saved += int64(len(c.raw(i, &c.walk)) - len(c.storedAt(i, &c.walk)))
	}
	return saved
}

// Appending to a compressed string decompresses it once rather than on every append. The memory
// used by such strings must stay bounded, and Sweep must compress them again, even after their
// database has been swapped.
func TestCompression_EditedStringsAreCompressedAgain(t *testing.T) {
	const keys, length = 200, 40 << 10
	table := New(Options{Memory: memoryWith(true), Stripes: 1})
	defer table.Close()
	each := func(write func(s *Stripe, h uint64, key []byte)) {
		for i := range keys {
			key := fmt.Append(nil, i)
			s, h := table.LockKey(key)
			write(s, h, key)
			s.Unlock()
		}
	}
	// Measure the baseline: the final strings, each written with a single Put.
	each(func(s *Stripe, h uint64, key []byte) { s.Put(h, key, make([]byte, length+10), Meta{}) })
	want := table.Stats().Data

	each(func(s *Stripe, h uint64, key []byte) {
		// Build the same string with ten one-byte appends. Only the first should decompress it.
		s.Put(h, key, make([]byte, length), Meta{})
		for range 10 {
			s.Append(h, key, []byte{0}, Meta{})
		}
	})
	if n := table.mem.Decompressions(); n != keys {
		t.Errorf("Decompressions() = %d, want one for each of the %d strings", n, keys)
	}
	// Edited strings stay uncompressed only up to a budget, which is minEditedBytes for a table
	// this small.
	if got := table.Stats().Data; got > want+2*minEditedBytes {
		t.Errorf("Data = %d after editing the strings, want about %d", got, want)
	}
	// Swap databases 0 and 1, and then sweep. The strings must shrink back to the baseline.
	table.LockAll()
	table.SwapLocked(0, 1, 1)
	table.UnlockAll()
	table.Sweep(0, 1)
	table.Sweep(0, 1)
	if got := table.Stats().Data; got != want {
		t.Errorf("Data = %d after two sweeps, want %d, the same as without edits", got, want)
	}
}

// Pin gives a reader a stable copy of a value, to use after it has released the lock. For a
// compressed value, Pin must copy only the compressed bytes, which here are less than a tenth of
// the original. Load decompresses the copy, and must work even after the key is overwritten.
func TestCompression_PinnedValueOutlivesItsEntry(t *testing.T) {
	table := New(Options{Memory: memoryWith(true)})
	defer table.Close()
	key := []byte("k")
	value := bytes.Repeat([]byte("pinned"), 10_000)
	s, h := table.LockKey(key)
	s.Put(h, key, value, Meta{})
	var e Entry
	s.Find(h, key, &e)
	pinned := s.Pin(&e, nil)
	s.Put(h, key, bytes.ToUpper(value), Meta{})
	s.Unlock()
	defer pinned.Release()
	if pinned.Copied > len(value)/10 || !pinned.Load() || !bytes.Equal(pinned.Value, value) {
		t.Errorf("Pin copied %d bytes and the value starts with %.10q, want a compressed copy of "+
			"the original value", pinned.Copied, pinned.Value)
	}
}

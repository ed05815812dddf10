//go:build integration || long

package store

import (
	"bytes"
	"testing"
)

// This file continues stripe_test.go with tests that are too slow to run by default.

// Entries are allocated in size classes (see class.go). This test stores values whose entries fall
// just below and just above each class boundary, both as new keys and as overwrites.
func TestStripe_ValuesNearClassBoundariesRoundTrip(t *testing.T) {
	tab, mem := newTable(t, Options{Stripes: 1})
	sizes := map[int]bool{0: true, 1: true}
	for c := range uint8(classes) {
		step := 1
		if c >= firstRun {
			step = 5
		}
		for d := -18; d <= 2; d += step { // the header and key add about 16 bytes
			sizes[max(0, int(classSize(c))+d)] = true
		}
	}
	for _, n := range []int{maxRun + 1, 1 << 20, 1<<20 + 1} {
		sizes[n] = true
	}
	prevSize := 0
	for n := range sizes { // map order is random, so the value both grows and shrinks
		put(tab, "grow", pattern(n), Meta{Version: uint64(n)})
		if v, _ := get(tab, "grow"); !bytes.Equal(v, pattern(n)) {
			t.Fatalf("%d-byte value that replaced a %d-byte value was read back incorrectly", n, prevSize)
		}
		put(tab, "new", pattern(n), Meta{Version: uint64(n), ExpireAt: 1})
		if v, _ := get(tab, "new"); !bytes.Equal(v, pattern(n)) {
			t.Fatalf("%d-byte value of a new key was read back incorrectly", n)
		}
		del(tab, "new")
		prevSize = n
	}
	mustCheck(t, tab)
	del(tab, "grow")
	if used := mem.Used(); used > 2*reportBatchBytes {
		t.Fatalf("Used() = %d for an empty table, want nearly 0", used)
	}
}

func TestStripe_HugeValuesAreMappedSeparatelyAndReleased(t *testing.T) {
	tab, mem := newTable(t, Options{})
	// Storing the value must map at least its size in new memory.
	const n = 64 << 20
	value := pattern(n)
	before := tab.Stats().Mapped
	put(tab, "huge", value, Meta{Version: 1})
	if v, _ := get(tab, "huge"); !bytes.Equal(v, value) {
		t.Fatal("64 MiB value was read back incorrectly")
	}
	if mem.Used() < n || tab.Stats().Mapped < before+n {
		t.Fatalf("after storing 64 MiB: Used() = %d, Mapped = %d, want at least 64 MiB for both",
			mem.Used(), tab.Stats().Mapped)
	}
	tail := pattern(100)
	if got := appendTo(tab, "huge", tail); got != n+100 {
		t.Fatalf("Append = %d, want %d", got, n+100)
	}
	if v, _ := get(tab, "huge"); !bytes.Equal(v[:n], value) || !bytes.Equal(v[n:], tail) {
		t.Fatal("64 MiB value was read back incorrectly after Append")
	}
	// Replacing it with a small value must release that mapping without a sweep.
	put(tab, "huge", []byte("small"), Meta{Version: 2})
	if used, mapped := mem.Used(), tab.Stats().Mapped; used > 2*reportBatchBytes || mapped > before+2*chunkSize {
		t.Fatalf("after replacing the huge value: Used() = %d, Mapped = %d, want its memory to be released",
			used, mapped)
	}
	mustCheck(t, tab)
}

//go:build integration || long

package store

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This file continues checksum_test.go with tests that are too slow to run by default.

// drawKey generates a random key of the given kind. The element counts cover both the packed form
// and the tree form of a collection.
func drawKey(t *rapid.T, name string, kind uint8) logicalKey {
	expiry := rapid.SampledFrom([]int64{0, checksumTime + 1, checksumTime + 500})
	k := logicalKey{db: rapid.IntRange(0, 3).Draw(t, "db"), name: name}
	k.meta = Meta{Kind: kind, Version: rapid.Uint64Range(2, 99).Draw(t, "version"), ExpireAt: expiry.Draw(t, "expiry")}
	count := rapid.SampledFrom([]int{2, 3, 50, 200}).Draw(t, "elements")
	padding := rapid.SampledFrom([]int{0, 0, 700}).Draw(t, "padding") // 200 × 700 bytes span several parts
	if IsBlob(kind) {
		k.elements = []logicalElement{{value: string(bytes.Repeat([]byte("x"), count*padding))}}
		return k
	}
	for i := range count {
		e := logicalElement{key: fmt.Sprint("\x00", i), value: fmt.Sprintf("%*d", padding, i)}
		e.side = kind == KindStream && i%2 == 1
		if kind == KindHash && i < 3 {
			e.expireAt = expiry.Draw(t, "field expiry")
		}
		k.elements = append(k.elements, e)
	}
	return k
}

// drawKeys returns one random key of each kind.
func drawKeys(t *rapid.T) (keys []logicalKey) {
	for kind := range uint8(Kinds) {
		keys = append(keys, drawKey(t, fmt.Sprint("key-", kind), kind))
	}
	return keys
}

// The checksum must depend only on the data that clients can see. This test builds the same data
// with different stripes, swapped databases, a different write order and additional expired keys
// and fields, and then also loads it from a view.
func TestChecksum_DoesNotDependOnWriteHistory(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		keys := drawKeys(t)
		want := checksumOf(tableWith(keys))

		other := New(Options{Stripes: 1 << rapid.IntRange(0, 4).Draw(t, "stripe bits")})
		// Swap databases 0 and 2 while they are empty, which changes how their keys will be stored
		// but not what clients see.
		other.SwapLocked(0, 2, 1) // safe because no other goroutine uses the table
		for _, k := range rapid.Permutation(keys).Draw(t, "order") {
			if k.meta.Kind == KindHash {
				k.elements = append(slices.Clip(k.elements), logicalElement{key: "expired", expireAt: checksumTime})
			}
			k.put(other, true)
		}
		// Add two keys that clients cannot see: one that has expired, and a hash whose only field
		// has expired.
		expired := drawKey(t, "expired", rapid.Uint8Range(0, Kinds-1).Draw(t, "kind"))
		expired.meta.ExpireAt = checksumTime
		expired.put(other, false)
		onlyExpiredFields := []logicalElement{{key: "field", expireAt: 1}}
		logicalKey{name: "empty", meta: Meta{Kind: KindHash}, elements: onlyExpiredFields}.put(other, false)

		// Load the view into a new table, as if from a snapshot.
		loaded := New(Options{Memory: memoryWith(rapid.Bool().Draw(t, "compression"))})
		view := other.NewView()
		for batch := view.Next(nil); len(batch) > 0; batch = view.Next(batch) {
			if err := loaded.LoadAll(batch); err != nil {
				t.Fatal(err)
			}
		}
		view.Close()
		// Both tables must have the same checksum as the one that was written directly.
		if got := checksumOf(other); got != want {
			t.Errorf("checksum of the same data written differently = %x, want %x", got, want)
		}
		if got := checksumOf(loaded); got != want {
			t.Errorf("checksum after loading a view = %x, want %x", got, want)
		}
	})
}

// Each case alters one visible property of a random key, for the kinds that have that property, and
// the checksum must change.
func TestChecksum_ChangesWithEverythingThatClientsCanSee(t *testing.T) {
	all := func(uint8) bool { return true }
	oneOf := func(kinds ...uint8) func(uint8) bool { return func(k uint8) bool { return slices.Contains(kinds, k) } }
	changes := []struct {
		name    string
		applies func(kind uint8) bool
		change  func(k *logicalKey, e *logicalElement)
	}{
		{"database", all, func(k *logicalKey, _ *logicalElement) { k.db++ }},
		{"name", all, func(k *logicalKey, _ *logicalElement) { k.name += "x" }},
		{"version", all, func(k *logicalKey, _ *logicalElement) { k.meta.Version++ }},
		{"expiry", all, func(k *logicalKey, _ *logicalElement) { k.meta.ExpireAt += checksumTime + 1 }},
		{"existence", all, func(k *logicalKey, _ *logicalElement) { k.meta.ExpireAt = 1 }},
		{"blob type", oneOf(KindString), func(k *logicalKey, _ *logicalElement) { k.meta.Kind = KindBloom }},
		{"collection type", oneOf(KindDocument), func(k *logicalKey, _ *logicalElement) { k.meta.Kind = KindHash }},
		{"value or score", func(k uint8) bool { return k != KindSet },
			func(_ *logicalKey, e *logicalElement) { e.value += "!" }},
		{"field or member", oneOf(KindHash, KindSet, KindSorted, KindStream, KindDocument),
			func(_ *logicalKey, e *logicalElement) { e.key += "!" }},
		{"number of elements", func(k uint8) bool { return !IsBlob(k) },
			func(k *logicalKey, _ *logicalElement) { k.elements = k.elements[1:] }},
		{"order", oneOf(KindList), func(k *logicalKey, _ *logicalElement) { slices.Reverse(k.elements[:2]) }},
		{"field expiry", oneOf(KindHash), func(_ *logicalKey, e *logicalElement) { e.expireAt += checksumTime + 1 }},
		{"side flag of a stream element",
			oneOf(KindStream), func(_ *logicalKey, e *logicalElement) { e.side = !e.side }},
	}
	property.Check(t, func(t *rapid.T) {
		for _, k := range drawKeys(t) {
			before := checksumOf(tableWith([]logicalKey{k}))
			at := rapid.IntRange(0, len(k.elements)-1).Draw(t, "element")
			for _, c := range changes {
				if !c.applies(k.meta.Kind) {
					continue
				}
				changed := k
				changed.elements = slices.Clone(k.elements)
				c.change(&changed, &changed.elements[at])
				if checksumOf(tableWith([]logicalKey{changed})) == before {
					t.Fatalf("kind %d: changing the %s did not change the checksum", k.meta.Kind, c.name)
				}
			}
		}
	})
}

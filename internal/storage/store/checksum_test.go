package store

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// These tests cover Checksum, which nodes use to verify that their replicas of a partition hold the
// same data. It reads a view (a point-in-time image of a table), and must depend on everything that
// clients can see and on nothing else.
//
// A key's kind is its data type. A blob is a string or a Bloom filter. Every other kind is a
// collection, which is packed into a single value while it is small, and becomes a B+tree when it
// grows. property.Check runs a function many times with random inputs drawn from rapid.

// checksumTime is the time at which these tests compute checksums. Keys and fields with a later
// expiry time are live.
const checksumTime = 1000

// logicalKey describes a key as clients see it, independent of how it is stored.
type logicalKey struct {
	db       int
	name     string
	meta     Meta
	elements []logicalElement // for a blob, a single element with only a value
}

type logicalElement struct {
	key, value string
	expireAt   int64 // expiry time of a hash field
	side       bool  // whether it is stream metadata rather than a stream entry
}

// put stores k in the table. If detour is true, it reaches the same contents by a different route:
// it forces the collection into tree form with a temporary element and adds the elements in reverse
// order.
func (k logicalKey) put(table *Table, detour bool) {
	key := database.AppendKey(nil, k.db, []byte(k.name))
	h := table.Hash(key)
	s := table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	if IsBlob(k.meta.Kind) {
		s.Put(h, key, []byte(k.elements[0].value), k.meta)
		return
	}
	var c Collection
	c.Open(s, h, key, k.meta.Kind, false)
	elements := slices.Clone(k.elements)
	filler := logicalElement{key: "\x00" + string(make([]byte, 2000)), value: string(make([]byte, 2000))}
	if detour {
		slices.Reverse(elements)
		filler.add(&c, false)
	}
	for _, e := range elements {
		e.add(&c, detour)
	}
	if detour && c.Kind() == KindList {
		c.Cut(c.Len()-1, c.Len())
	} else if detour {
		c.Delete([]byte(filler.key))
	}
	c.Close(k.meta)
}

func (e logicalElement) add(c *Collection, atFront bool) {
	key := []byte(e.key)
	value := []byte(e.value)
	switch {
	case c.Kind() == KindList && atFront:
		c.Insert(0, value)
	case c.Kind() == KindList:
		c.Insert(c.Len(), value)
	case c.Kind() == KindSet:
		c.Set(key, nil)
	case c.Kind() == KindSorted:
		c.SetScore(key, float64(len(value)))
	case e.side:
		c.Side().Set(key, value)
	default:
		c.Set(key, value)
	}
	if e.expireAt != 0 {
		c.SetExpiry(key, e.expireAt)
	}
}

func tableWith(keys []logicalKey) *Table {
	table := New(Options{})
	for _, k := range keys {
		k.put(table, false)
	}
	return table
}

// checksumOf returns the table's checksum and closes the table.
func checksumOf(table *Table) uint64 {
	defer table.Close()
	view := table.NewView()
	defer view.Close()
	sum, _ := Checksum(view.Next, checksumTime, func() error { return nil })
	return sum
}

func TestChecksum_IsEqualForAPackedValueAndATree(t *testing.T) {
	for _, kind := range []uint8{KindHash, KindSet, KindSorted, KindList, KindStream, KindDocument} {
		k := logicalKey{name: "key", meta: Meta{Kind: kind}}
		// Fifty elements fit in a packed value, but are too many for a tree to be converted back.
		for i := range 50 {
			k.elements = append(k.elements, logicalElement{key: fmt.Sprint("\x00", i), value: fmt.Sprint(i)})
		}
		var sums []uint64
		for _, tree := range []bool{false, true} {
			table := New(Options{})
			k.put(table, tree)
			table.Scan(0, 10, func(e *Entry) {
				if e.Large() != tree {
					t.Errorf("kind %d: Large() = %v, want %v", kind, e.Large(), tree)
				}
			})
			sums = append(sums, checksumOf(table))
		}
		if sums[0] != sums[1] {
			t.Errorf("kind %d: checksum is %x when packed and %x as a tree, want them to be equal",
				kind, sums[0], sums[1])
		}
	}
}

func TestChecksum_ChangesWhenTwoKeysExchangeTheirValues(t *testing.T) {
	sum := func(first, second string) uint64 {
		return checksumOf(tableWith([]logicalKey{
			{name: "a", meta: Meta{Kind: KindSet}, elements: []logicalElement{{key: first}}},
			{name: "b", meta: Meta{Kind: KindSet}, elements: []logicalElement{{key: second}}},
		}))
	}
	if sum("1", "2") == sum("2", "1") {
		t.Error("swapping the members of two keys did not change the checksum")
	}
}

// Nodes running different builds of the same cluster version compare their checksums, so the
// algorithm must not change within a version.
func TestChecksum_IsPartOfTheClusterVersion(t *testing.T) {
	var keys []logicalKey
	for kind := range uint8(Kinds) {
		elements := []logicalElement{{key: "\x00a", value: "1"}, {key: "\x00b", value: "2"}}
		keys = append(keys, logicalKey{int(kind), "key", Meta{Kind: kind, Version: 7, ExpireAt: 2000}, elements})
	}
	const want = 0x1a76045075d0d6c5
	if got := checksumOf(tableWith(keys)); got != want {
		t.Errorf("checksum = %#x, want %#x; nodes running different builds would report a mismatch",
			got, uint64(want))
	}
}

// Checksum must call pause repeatedly within one large value, without holding any lock, and a write
// made during a pause must not affect the result.
func TestChecksum_PausesWithinLargeValuesWithoutLocks(t *testing.T) {
	const size = 20 * partBytes
	for _, kind := range []uint8{KindString, KindList} {
		k := logicalKey{name: "large", meta: Meta{Kind: kind}, elements: []logicalElement{{value: string(make([]byte, size))}}}
		if kind == KindList {
			k.elements = slices.Repeat([]logicalElement{{value: string(make([]byte, 1024))}}, size/1024)
		}
		table := tableWith([]logicalKey{k})
		view := table.NewView()
		pauses := 0
		got, err := Checksum(view.Next, checksumTime, func() error {
			pauses++
			table.LockAll() // would deadlock if Checksum held a stripe lock
			table.UnlockAll()
			logicalKey{name: "large", elements: []logicalElement{{value: "overwritten"}}}.put(table, false)
			return nil
		})
		view.Close()
		if want := checksumOf(tableWith([]logicalKey{k})); err != nil || got != want || pauses < size/partBytes {
			t.Errorf("kind %d: Checksum = %x, %v after %d pauses, want %x, nil after at least %d",
				kind, got, err, pauses, want, size/partBytes)
		}

		// An error from the pause function must abort the computation and be returned.
		stop := errors.New("stop")
		view = table.NewView()
		if _, err := Checksum(view.Next, checksumTime, func() error { return stop }); err != stop {
			t.Errorf("Checksum returned error %v, want %v from the pause function", err, stop)
		}
		view.Close()
		table.Close()
	}
}

// An open view retains the old values of overwritten keys, and writes are blocked once too much
// memory is retained (holdsTooMuchGarbage). NearPressure is the early warning at which a checksum
// computation gives up and closes its view, so it must return true before that point.
func TestNearPressure_WarnsBeforeAViewBlocksWrites(t *testing.T) {
	const limit = 32 << 20
	mem := NewMemory(limit)
	table := New(Options{Memory: mem})
	defer table.Close()
	k := logicalKey{elements: []logicalElement{{value: string(make([]byte, 16<<10))}}}
	write := func(i int) {
		k.name = fmt.Sprint(i)
		k.put(table, false)
	}
	keys := 0
	// Fill the table up to the memory limit.
	for ; !mem.Over(); keys++ {
		write(keys)
	}
	view := table.NewView()
	defer view.Close()
	if mem.NearPressure() {
		t.Fatal("NearPressure() = true for a full table before any write was saved for the view, want false")
	}
	// Overwrite the keys. The view retains each old value, so its memory grows until NearPressure
	// reports it.
	for i := 0; !mem.NearPressure(); i++ {
		if write(i); mem.holdsTooMuchGarbage(limit) || i == keys {
			t.Fatalf("NearPressure() = false after overwriting %d of %d keys, want true before "+
				"writes are blocked", i, keys)
		}
	}
}

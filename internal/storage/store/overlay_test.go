package store

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover overlays, which are copy-on-write copies of a blob (a string or a Bloom filter)
// that is longer than longBlob, 32 KiB; see overlay.go. An overlay shares the original's memory,
// and copies only the pages that either side modifies. Pin creates an overlay for a reader that
// continues without a lock, and PutShared stores one in another table.
//
// withKey calls a function with the key's lock held, and changeBlob applies one random write to a
// string, so equal seeds produce equal writes. heapSource makes a table allocate from the Go heap,
// where the race detector can monitor it.

// readBlob reads a whole blob, choosing at random among Load, Parts and Read.
func readBlob(rng *rand.Rand, e Entry) (value []byte) {
	b := e.Blob()
	switch middle := rng.IntN(b.Len() + 1); rng.IntN(8) {
	case 0:
		e.Load()
		return e.Value
	case 1, 2:
		for _, part := range b.Parts(0, b.Len()) {
			value = append(value, part...)
		}
		return value
	default:
		return append(bytes.Clone(b.Read(0, middle)), b.Read(middle, b.Len())...)
	}
}

// This test applies the same random changes to an overlay and to a full copy in a separate table,
// while also modifying the original. The overlay and the full copy must always be equal.
func TestOverlay_BehavesLikeAFullCopy(t *testing.T) { withAndWithoutCompression(t, compareOverlays) }

func compareOverlays(t *testing.T, mem *Memory) {
	rng := rand.New(rand.NewPCG(1, 2))
	key := []byte("k")
	newTable := func() *Table { return New(Options{Memory: mem, Stripes: 1}) }
	change := func(seed uint64, tables ...*Table) {
		for _, table := range tables {
			withKey(table, "k", func(s *Stripe, h uint64, key []byte) { changeBlob(rand.New(rand.NewPCG(seed, 0)), s, h, key) })
		}
	}
	find := func(table *Table) (e Entry) {
		table.Stripe(0).Find(table.Hash(key), key, &e)
		return e
	}
	original := newTable()
	type pair struct{ shared, whole *Table }
	var copies [3]pair
	for i := range copies {
		copies[i] = pair{newTable(), newTable()}
	}
	for round := range suite.Size(300, 20_000) {
		c := &copies[rng.IntN(len(copies))]
		switch e := find(original); rng.IntN(6) {
		case 0:
			c.shared.Close()
			c.whole.Close()
			*c = pair{newTable(), newTable()}
			// If the original exists, start the new pair from its current value: one table gets an
			// overlay and the other a full copy.
			if e.Key != nil {
				c.shared.PutShared(original.Stripe(0), &e, Meta{})
				c.whole.Stripe(0).PutCopy(c.whole.Hash(key), key, &e, Meta{})
			}
		case 1:
			// Change the original and roll the change back. Neither step may affect the overlays.
			var u Undo
			u.Save(original.Stripe(0), original.Hash(key), key)
			change(rng.Uint64(), original)
			u.Restore()
		case 2, 3:
			change(rng.Uint64(), original)
		default:
			change(rng.Uint64(), c.shared, c.whole)
		}
		got, want := find(c.shared), find(c.whole)
		if got.Version != want.Version || got.ExpireAt != want.ExpireAt ||
			!bytes.Equal(readBlob(rng, got), want.plain()) {
			t.Fatalf("round %d: the overlay (%d bytes) differs from the full copy (%d bytes)",
				round, got.Bytes(), want.Bytes())
		}
	}
	original.Close()
	for _, c := range copies {
		c.shared.Close()
		c.whole.Close()
	}
	if mem.Used() != 0 || mem.Data() != 0 {
		t.Errorf("after Close: Used() = %d, Data() = %d, want 0 and 0", mem.Used(), mem.Data())
	}
}

// A pinned blob must not show concurrent writes, even though those writes modify the original in
// place instead of moving it.
func TestOverlay_IsIsolatedFromInPlaceWrites(t *testing.T) {
	const length = 1 << 20
	table := New(Options{Stripes: 1, source: heapSource{}})
	defer table.Close()
	var before, after Entry
	var pinned *Pinned
	withKey(table, "k", func(s *Stripe, h uint64, key []byte) {
		s.Put(h, key, make([]byte, length), Meta{})
		s.Find(h, key, &before)
		pinned = s.Pin(&before, nil)
	})
	defer pinned.Release()
	var writer sync.WaitGroup
	writer.Go(func() {
		for at := length - 1; at > 0; at -= 1001 {
			withKey(table, "k", func(s *Stripe, h uint64, key []byte) {
				// Vary the version and toggle the expiry time as well, which would normally change
				// the size of the entry's header.
				s.WriteAt(h, key, at, []byte{1}, Meta{Version: uint64(at) << 30, ExpireAt: int64(at % 2 << 50)})
				s.Find(h, key, &after)
			})
		}
	})
	for range 20 {
		for at, part := range pinned.Blob().Parts(0, length) {
			if bytes.IndexByte(part, 1) >= 0 {
				t.Errorf("the pinned part at offset %d contains a write that happened after Pin", at)
			}
		}
	}
	writer.Wait()
	if &before.Value[0] != &after.Value[0] {
		t.Error("the value moved after writes that changed its bytes, version and expiry time, want it " +
			"to stay in place")
	}
}

// Reading a long range of a modified overlay requires a copy, which Options.Admit can deny. Short
// reads must work regardless.
func TestOverlay_NeedsPermissionToCopyALongPart(t *testing.T) {
	original := New(Options{Stripes: 1})
	defer original.Close()
	copies := New(Options{Stripes: 1, Admit: func(int) bool { return false }})
	defer copies.Close()
	var e Entry
	withKey(original, "k", func(s *Stripe, h uint64, key []byte) {
		s.Put(h, key, make([]byte, 1<<20), Meta{})
		s.Find(h, key, &e)
		copies.PutShared(s, &e, Meta{})
	})
	withKey(copies, "k", func(s *Stripe, h uint64, key []byte) {
		s.WriteAt(h, key, 0, []byte{1}, Meta{})
		s.Find(h, key, &e)
		if e.Blob().Byte(0) != 1 || e.Blob().Read(0, longBlob+1) != nil || e.Load() {
			t.Error("with an Admit function that rejects everything, want a short read to succeed, and a " +
				"long Read and Load to fail")
		}
	})
}

// When many readers have pinned a blob, a writer must eventually copy the blob once instead of
// copying every modified page for each reader (see limitSharing).
func TestOverlay_ManyReadersUseBoundedMemory(t *testing.T) {
	const length = 1 << 20
	for _, partBytes := range []int{1, length / 4} {
		mem := NewMemory(0)
		table := New(Options{Memory: mem, Stripes: 1})
		readers := make([]*Pinned, 20)
		withKey(table, "k", func(s *Stripe, h uint64, key []byte) {
			s.Put(h, key, make([]byte, length), Meta{})
			var e Entry
			s.Find(h, key, &e)
			for i := range readers {
				readers[i] = s.Pin(&e, nil)
			}
			// Write across the whole value, skipping a page after each write.
			for at := 0; at < length; at += partBytes + PageBytes {
				s.WriteAt(h, key, at, bytes.Repeat([]byte{1}, partBytes), Meta{})
			}
		})
		if mem.Used() > 4*length {
			t.Errorf("with %d-byte writes: Used() = %d, want at most 4 times the value size %d",
				partBytes, mem.Used(), length)
		}
		for _, reader := range readers {
			if !bytes.Equal(reader.Blob().Read(0, length), make([]byte, length)) {
				t.Errorf("a pinned reader observed a later %d-byte write", partBytes)
			}
			reader.Release()
		}
		table.Close()
	}
}

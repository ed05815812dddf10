package store

import (
	"bytes"
	"sync"
	"testing"
)

// These tests cover overlays, which are copy-on-write copies of a blob (a string or a Bloom filter)
// that is longer than longBlob, 32 KiB; see overlay.go. An overlay shares the original's memory,
// and copies only the pages that either side modifies. Pin creates an overlay for a reader that
// continues without a lock, and PutShared stores one in another table.
//
// withKey calls a function with the key's lock held, and changeBlob applies one random write to a
// string, so equal seeds produce equal writes. heapSource makes a table allocate from the Go heap,
// where the race detector can monitor it.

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

// Small edits must copy only a few pages for a view, both before the view reaches the blob and
// while its reader is in the middle of it.
func TestOverlay_ViewCopiesOnlyEditedPages(t *testing.T) {
	const length = 1 << 20
	table, mem := newTable(t, Options{Stripes: 1})
	withKey(table, "k", func(s *Stripe, h uint64, key []byte) { s.Put(h, key, make([]byte, length), Meta{Version: 1}) })
	view := table.NewView()
	defer view.Close()
	before := mem.Used()
	edit := func(at int) {
		withKey(table, "k", func(s *Stripe, h uint64, key []byte) {
			s.WriteAt(h, key, at, []byte{1}, Meta{Version: 2})
			s.Append(h, key, []byte{1}, Meta{Version: 3})
			s.Edit(h, key, 0, PageBytes, Meta{Version: 4}).Write(at+5000, []byte{1})
			s.SetMeta(h, key, Meta{Version: 5, ExpireAt: 1 << 50})
		})
	}
	edit(0)
	e := view.Next(nil)[0]
	got := e.Blob().AppendTo(nil, 0, length/2)
	edit(length/2 + 1)
	got = e.Blob().AppendTo(got, length/2, e.Blob().Len())
	if !bytes.Equal(got, make([]byte, length)) || e.Version != 1 || e.ExpireAt != 0 {
		t.Errorf("the view returned %d bytes at version %d, want the original %d zeros", len(got), e.Version, length)
	}
	if grown := mem.Used() - before; grown > length/4 {
		t.Errorf("small edits during a view used %d bytes, want much less than the value's %d", grown, length)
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

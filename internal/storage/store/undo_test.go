package store

import "testing"

// These tests cover Undo, which makes writes reversible. Save records a key's state before it is
// written. Restore then rolls back all saved keys, whereas Keep accepts the changes. Short values
// are saved by copying them. For a large collection, Undo saves only the tree nodes that change,
// and for a blob (a string or a Bloom filter) longer than longBlob, 32 KiB, only the pages that
// change.

func TestUndo_KeepsOnlyTheOverwrittenPagesOfALongBlob(t *testing.T) {
	table := New(Options{Stripes: 1})
	defer table.Close()
	withKey(table, "bits", func(s *Stripe, h uint64, key []byte) {
		for _, m := range []Meta{{Kind: KindString}, {Kind: KindBloom}} {
			s.Put(h, key, make([]byte, 1<<20), m)
			var u Undo
			saved := u.Save(s, h, key)
			// Change one byte of the 1 MiB value. The arguments of Edit are the minimum length and
			// an estimate of the bytes to be overwritten. pageMemory is the cost of saving one
			// page.
			s.Edit(h, key, 0, PageBytes, m).Write(5000, []byte{1})
			if !saved || u.Bytes() != len(key)+pageMemory {
				t.Errorf("kind %d: Save() = %v, Bytes() = %d, want true and %d (the key and one page)",
					m.Kind, saved, u.Bytes(), len(key)+pageMemory)
			}
			u.Keep()
		}
	})
}

package store

import (
	"bytes"
	"testing"
)

// FuzzLoad checks that a corrupt encoding of a collection cannot crash the store. Each input must
// either be rejected or result in a usable collection.
//
// An input consists of the collection's type (kind), a part and the encoded value. Table.Load reads
// entries from a snapshot, in which a collection is either Whole or divided into a FirstPart and
// several NextParts. Any higher part value, such as 9 in the seeds, sends the input to the other
// decoder, Collection.Load, which reads the output of AppendTo.
func FuzzLoad(f *testing.F) {
	// Seed the corpus with valid encodings for both decoders. modelNames has keys for hashes, sets,
	// sorted sets, lists and streams, and a view yields their entries as a snapshot would.
	tab := New(Options{})
	for _, name := range modelNames {
		// Build a valid collection for the seed corpus: random seed 1, 30 changes and no deletions.
		changeSome(tab, name, 1, 30, 0)
	}
	view := tab.NewView()
	for got := view.Next(nil); len(got) > 0; got = view.Next(got) {
		for _, e := range got {
			f.Add(e.Kind, e.Part, append([]byte(nil), e.Value...))
		}
	}
	view.Close()
	for _, name := range modelNames {
		openLocked(tab, name, func(c *Collection) { f.Add(c.kind, uint8(9), c.AppendTo(nil)) })
	}
	tab.Close()
	// Add invalid seeds in which a sorted set contains the same member twice, once as a part and
	// once as a whole value in the packed encoding of small collections.
	for _, member := range [][]byte{[]byte("short"), bytes.Repeat([]byte("long"), 20)} {
		// A sorted set element is an 8-byte score followed by the member.
		element := func(score byte) []byte { return append([]byte{7: score}, member...) }
		f.Add(uint8(KindSorted), uint8(FirstPart),
			appendLengthPrefixed(appendLengthPrefixed(nil, element(1)), element(2)))
		f.Add(uint8(KindSorted), uint8(Whole), []byte(packed(nil).splice(nil, 0, 0, element(2), element(1))))
	}
	f.Fuzz(func(t *testing.T, kind, part uint8, value []byte) {
		if kind < KindHash || kind > KindStream {
			return
		}
		tab := New(Options{Stripes: 1})
		defer tab.Close()
		s := tab.Stripe(0)
		h := tab.Hash([]byte("k"))
		if part > NextPart {
			s.Lock()
			defer s.Unlock()
			var c Collection
			c.Open(s, h, []byte("k"), kind, false)
			if c.Load(value) == nil {
				useCollection(t, &c)
			}
			c.Discard()
			return
		}
		if tab.Load(&Entry{Key: []byte("k"), Value: value, Kind: kind, Part: part}) != nil {
			return
		}
		s.Lock()
		defer s.Unlock()
		var c Collection
		c.Open(s, h, []byte("k"), kind, true)
		useCollection(t, &c)
		c.Close(Meta{})
	})
}

// useCollection reads, modifies and removes the elements of c, to expose any inconsistency that
// loading let through.
func useCollection(t *testing.T, c *Collection) {
	if c.kind == KindSorted {
		c.SetScore(make([]byte, maxPackedSize), 0) // forces the set into tree form
		checkMembers(t, c)
	}
	for _, e := range allElements(c) {
		switch c.kind {
		case KindList:
			c.Insert(0, e.Value)
		case KindSorted:
			c.SetScore(e.Key, e.Score+1)
		default:
			c.Set(e.Key, append(e.Value, 'x'))
		}
	}
	for c.Len() > 1 {
		c.Cut(0, 1)
	}
}

package store

import "testing"

// FuzzLoad loads values and parts that no program has written. They are refused, or the collection can be used.
func FuzzLoad(f *testing.F) {
	tab := New(Options{})
	for _, name := range modelNames {
		changeSome(tab, name, 1, 30, 0)
	}
	img := tab.NewView()
	for got := img.Next(nil); len(got) > 0; got = img.Next(got) {
		for _, e := range got {
			f.Add(e.Kind, e.Part, append([]byte(nil), e.Value...))
		}
	}
	img.Close()
	for _, name := range modelNames {
		openLocked(tab, name, func(c *Collection) { f.Add(c.kind, uint8(9), c.AppendTo(nil)) })
	}
	tab.Close()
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
				useCollection(&c)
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
		useCollection(&c)
		c.Close(Meta{})
	})
}

func useCollection(c *Collection) {
	for _, e := range all(c) {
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

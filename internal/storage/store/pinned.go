package store

import "bytes"

// Pinned is an immutable copy of an entry that can be read without a lock until Release is called.
// It lets a slow read of a large value proceed without blocking writers.
//
// Pinning is cheap for a value of any size, because only small values are copied. There are two
// kinds of big value. A collection that is stored in trees (Entry.Large) shares those trees with
// the table. A blob, meaning a string or Bloom filter, of more than 32 KiB (Entry.Long) shares its
// bytes through a copy-on-write overlay. In both cases, writers copy only the parts that they
// change.
type Pinned struct {
	Entry
	// Copied is the number of bytes that were copied to the Go heap.
	Copied int
}

// Pin pins an entry that was found in this stripe, which must be locked. If a later read needs a
// large copy of the value, it first calls admit, which can deny the memory (see Options.Admit).
func (s *Stripe) Pin(e *Entry, admit func(bytes int) bool) *Pinned {
	// Only a long blob needs an overlay, and therefore the stripe. PinCollection copies the bytes
	// of any other value, so despite its name it also handles short strings.
	if !e.Long() {
		return PinCollection(e)
	}
	p := &Pinned{Entry: *e}
	p.Value = nil
	p.overlay = newOverlay(s, e, admit)
	return p
}

// PinCollection is like Stripe.Pin but does not require the entry's stripe. It copies the key and
// the value's bytes, which for a large collection contain the roots of its trees rather than its
// elements. It accepts any entry, but would copy a long blob in full.
func PinCollection(e *Entry) *Pinned {
	p := &Pinned{Entry: *e, Copied: len(e.Key) + len(e.stored())}
	p.Key = bytes.Clone(e.Key)
	// A compressed value keeps its bytes beyond len(e.Value); see Entry.stored.
	p.Value = bytes.Clone(e.stored())[:len(e.Value)]
	if e.coder != nil {
		// The stripe's own coder may be used only under the stripe lock.
		p.coder = &e.coder.mem.heapCoder
	}
	if p.Large() {
		r := readRoots(p.Value)
		// The extra reference to each root makes the trees immutable. The tree nodes are allocated
		// from p.nodes, an allocator that unmaps its memory once its reference count (users) drops
		// to zero, so increment that count too.
		r.each(p.nodes.retain)
		p.nodes.users.Add(1)
	}
	return p
}

// Release unpins the entry. It must be called exactly once, and the caller must not hold any stripe
// lock.
func (p *Pinned) Release() {
	if p.Large() {
		r := readRoots(p.Value)
		r.each(p.nodes.drop)
		p.nodes.removeUser()
	}
	if p.overlay != nil {
		p.overlay.close()
	}
}

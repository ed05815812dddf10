package store

import "bytes"

// Pinned is an immutable copy of an entry that can be read without a lock until Release is called.
// It lets a slow read of a large value proceed without blocking writers.
//
// Pinning is cheap for a value of any size. A small value is simply copied. A large collection
// shares its trees with the table, and a string or Bloom filter above 32 KiB shares its bytes
// through a copy-on-write overlay. In both cases, writers copy only the parts that they change.
type Pinned struct {
	Entry
	// Copied is the number of bytes that were copied to the Go heap.
	Copied int
}

// Pin pins an entry that was found in this stripe, which must be locked. If a later read needs a
// large copy of the value, it first calls admit, which can deny the memory (see Options.Admit).
func (s *Stripe) Pin(e *Entry, admit func(bytes int) bool) *Pinned {
	if !e.Long() {
		return PinCollection(e)
	}
	p := &Pinned{Entry: *e}
	p.Value = nil
	p.overlay = newOverlay(s, e, admit)
	return p
}

// PinCollection is like Stripe.Pin but does not require the entry's stripe. It is intended for
// collections, and would copy a blob in full.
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
		// Referencing the roots makes the trees immutable, and adding a user keeps their heap
		// mapped.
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

package store

import "bytes"

// Pinned is an immutable copy of an entry that can be read without a lock until Release is called.
//
// Pinning is cheap for a value of any size. A pinned large collection shares its trees with the
// table, and a pinned Long blob is an overlay. In both cases, writers copy only the parts that they
// change.
type Pinned struct {
	Entry
	// Copied is the number of bytes that were copied to the Go heap.
	Copied int
}

// Pin pins an entry that was found in this stripe. admit has the same meaning as Options.Admit.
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
	p.Value = bytes.Clone(e.stored())[:len(e.Value)]
	if e.coder != nil {
		p.coder = &e.coder.mem.heapCoder
	}
	if p.Large() {
		r := readRoots(p.Value)
		r.each(p.nodes.retain)
		p.nodes.holds.Add(1)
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

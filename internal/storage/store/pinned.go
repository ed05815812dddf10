package store

import "bytes"

// Pinned is an entry that stays as it is, and can be read without a lock, until Release. It shares the
// trees of a large collection with the table, and is an overlay of a Long blob: a writer copies the parts
// that it changes. So pinning takes a short time for a value of any size.
type Pinned struct {
	Entry
	// Copied is the number of bytes that are on the Go heap.
	Copied int
}

// Pin pins an entry of the stripe. admit is as in Options.
func (s *Stripe) Pin(e *Entry, admit func(bytes int) bool) *Pinned {
	if !e.Long() {
		return PinCollection(e)
	}
	p := &Pinned{Entry: *e}
	p.Value = nil
	p.overlay = newOverlay(s, e, admit)
	return p
}

// PinCollection is Stripe.Pin for a caller that does not know the stripe. It would copy a blob.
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

// Release must be called once. No stripe may be locked.
func (p *Pinned) Release() {
	if p.Large() {
		r := readRoots(p.Value)
		r.each(p.nodes.drop)
		p.nodes.leave()
	}
	if p.overlay != nil {
		p.overlay.close()
	}
}

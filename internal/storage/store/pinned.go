package store

import "bytes"

// Pinned is an entry that stays as it is, and can be read without a lock, until Release. It shares the
// trees of a large collection and the block of a long blob with the table, as an Image does: a writer
// copies the parts that it changes. So pinning takes a short time for a value of any size.
type Pinned struct {
	Entry
	// Copied is the number of bytes that are on the Go heap.
	Copied int

	// The block of a long blob. shard is nil for other values.
	stripe *Stripe
	shard  *shard
	ref    uint32
}

// Pin pins an entry of t whose stripe is locked.
func (t *Table) Pin(e *Entry) *Pinned {
	if e.Large() || len(e.Value) <= longString {
		return PinCollection(e)
	}
	h := t.Hash(e.Key)
	s := t.Stripe(h)
	f, _ := s.shard.find(h, e.Key)
	s.shard.pin(f.ref)
	s.shard.holds++
	return &Pinned{Entry: *e, stripe: s, shard: s.shard, ref: f.ref}
}

// PinCollection is Table.Pin for a caller that does not know the table. It would copy a blob.
func PinCollection(e *Entry) *Pinned {
	p := &Pinned{Entry: *e, Copied: len(e.Key) + len(e.Value)}
	p.Key, p.Value = bytes.Clone(e.Key), bytes.Clone(e.Value)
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
	if s := p.stripe; s != nil {
		s.Lock()
		p.shard.unpin(p.ref)
		s.table.drop(p.shard)
		s.Unlock()
		s.table.buryIfClosed()
	}
}

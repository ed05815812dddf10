package store

import "unsafe"

// PutCopy sets key to the value of an entry of any kind, which may be in another stripe or table. from is from Find, and its
// stripe is locked, too. A large collection shares its nodes with the copy.
func (s *Stripe) PutCopy(h uint64, key []byte, from *Entry, m Meta) {
	m.Kind = from.Kind
	s.noteExpiring(from)
	switch {
	case s.has(h, key, from):
		s.SetMeta(h, key, m)
	case from.nodes == nil:
		s.Put(h, key, from.Value, m)
	default:
		r := readRoots(from.Value)
		r.each(from.nodes.retain)
		r.far = s.shard.useFar(from.nodes)
		m.tree = true
		var room [rootsSize]byte
		s.Put(h, key, r.append(room[:0], from.Kind), m)
	}
}

// has reports whether e is the entry of key in this stripe.
func (s *Stripe) has(h uint64, key []byte, e *Entry) bool {
	f, ok := s.shard.find(h, key)
	if !ok {
		return false
	}
	b := s.shard.block(f.ref)
	header := b.header()
	return unsafe.SliceData(b.bytes(header.valueAt(), 0)) == unsafe.SliceData(e.Value)
}

package store

import (
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/compression"
)

// This file moves a long blob to another key, as RENAME does, without copying it if it has a dedicated
// mapping. Such a mapping can pass from one stripe's heap to another's. The value stays where it is, and
// the new header and key are written in front of it. They may be longer than the old ones, because
// every dedicated mapping begins with an unused page, its lead:
//
//	before  │ lead            │ header │ key │ value │
//	after   │ lead   │ header │ a longer key │ value │

// RetainedBlob is a Long value that outlives the deletion of its key. It must be passed to PutRetained
// before its stripe is unlocked.
type RetainedBlob struct {
	shard *shard
	ref   uint32
}

// Retain retains the value of key, which must be Long.
func (s *Stripe) Retain(h uint64, key []byte) RetainedBlob {
	f, _ := s.shard.find(h, key)
	s.shard.pin(f.ref)
	return RetainedBlob{s.shard, f.ref}
}

// PutRetained is like Put for a retained value, whose original key must have been deleted.
func (s *Stripe) PutRetained(h uint64, key []byte, v RetainedBlob, m Meta) {
	value := v.shard.block(v.ref).value()
	d := s.shard
	_, storedKey := d.storedKey(h, key)
	n := header{Meta: m, flags: flagsFor(len(storedKey), len(value), m), keyLen: len(storedKey), valueLen: len(value)}
	mayCompress := s.coder.pooled && compression.Eligible(len(value))
	if mayCompress || !d.canAdopt(v, &n) {
		s.deferLong(&Entry{Value: value})
		s.Put(h, key, value, m)
		v.shard.unpin(v.ref)
		return
	}
	// Let Put do the bookkeeping for an empty value, and then replace the entry's block.
	s.Put(h, key, nil, m)
	f, _ := d.find(h, key)
	empty := d.block(f.ref)
	n.generation = empty.generation()
	n.accessed = empty.accessed()
	before := d.data()
	ref := d.adopt(v, &n)
	b := d.block(ref)
	b.putHeader(&n)
	copy(b.bytes(n.keyAt(), n.keyLen), empty.key())
	f.g.bucket(f.bucket).refs[f.slot] = ref
	d.moves++
	d.freeBlock(f.ref)
	d.tallyOf(b.key()).bytes += d.data() - before
}

// growthFor returns the number of bytes by which the blob's block must be extended at its front to have
// the header n. The result is negative if the new header and key are shorter than the old ones.
func (v RetainedBlob) growthFor(n *header) int {
	old := v.shard.block(v.ref).header()
	return n.valueAt() - old.valueAt()
}

// canAdopt reports whether the block of v can become a block of this shard with the header n.
func (s *shard) canAdopt(v RetainedBlob, n *header) bool {
	c := &v.shard.chunks[v.shard.chunkOf(v.ref)]
	if c.meta != nil || classOf(uint64(n.len())) != classBig || v.shard.src != s.src {
		return false
	}
	// The lead is not counted as used memory, so a very long old key must not become a part of it.
	lead := int(c.lead) - v.growthFor(n)
	hasNoReaders := c.refs == 1
	return hasNoReaders && lead >= 0 && lead <= 2*s.src.systemPageSize()
}

// adopt transfers the mapping of v to this shard, and returns a block for the header n whose value is
// already in place.
func (s *shard) adopt(v RetainedBlob, n *header) (ref uint32) {
	from := v.shard
	c := from.chunks[from.chunkOf(v.ref)]
	growth := v.growthFor(n)
	from.removeChunk(from.chunkOf(v.ref))
	used := int64(c.used)
	from.inRuns -= used
	from.mem.addResident(-used)
	from.addBytes(-used)
	from.addDataBytes(used) // freeBlock already subtracted it from Data

	c.base = unsafe.Add(c.base, -growth)
	c.lead = uintptr(int(c.lead) - growth)
	c.size = uintptr(int(c.size) + growth)
	used = int64(pageRound(uint64(n.len())))
	c.used = uintptr(used)
	s.inRuns += used
	s.mem.addResident(used)
	s.addBytes(used)
	return s.pageRef(s.addChunk(c), 0)
}

package store

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
)

// Load stores an entry that was returned by a TableView (a point-in-time iterator) of this or
// another table, which is how a table is restored from a snapshot. A view returns a string or a
// small collection as one entry, whose Part is Whole. It returns a large collection as a FirstPart
// entry followed by NextPart entries, and these must be loaded in order. Load returns an error if
// the value is malformed.
func (t *Table) Load(e *Entry) error {
	e.Load()
	s, h := t.LockKey(e.Key)
	defer s.Unlock()
	return s.Load(h, e)
}

// LoadBatchSize is the number of entries per call at which LoadAll is fastest.
const LoadBatchSize = 2048

// LoadAll is like Load for several entries. If it returns an error, any subset of them may have
// been stored.
//
// A table is divided by hash into up to 64 stripes, each with its own lock. LoadAll groups the
// entries by stripe and stores one group at a time, so that it scales when several goroutines load
// the same table. If each goroutine switched stripes for every entry, the stripes' locks and
// counters would constantly bounce between CPU caches, and two goroutines would be no faster than
// one.
func (t *Table) LoadAll(entries []Entry) error {
	for i := range entries {
		entries[i].Load()
	}
	var lists stripeLists
	for batch := range slices.Chunk(entries, LoadBatchSize) {
		for pendingStripes := lists.fill(t, batch); pendingStripes != 0; {
			i := t.lockAny(pendingStripes)
			err := t.stripes[i].loadList(&lists, lists.first[i], batch)
			t.stripes[i].Unlock()
			if err != nil {
				return err
			}
			pendingStripes &^= 1 << i
		}
	}
	return nil
}

// stripeLists groups a slice of entries into one linked list per stripe, preserving their order.
// The links are indexes into that slice.
type stripeLists struct {
	first  [64]int16 // by stripe
	next   [LoadBatchSize]int16
	hashes [LoadBatchSize]uint64
}

const endOfList = -1

// fill builds the lists for entries and returns a mask of the stripes whose lists are not empty.
func (l *stripeLists) fill(t *Table, entries []Entry) (mask uint64) {
	for i := range l.first {
		l.first[i] = endOfList
	}
	// Prepend in reverse, so that each list ends up in the original order.
	for i := len(entries) - 1; i >= 0; i-- {
		l.hashes[i] = t.Hash(entries[i].Key)
		stripe := t.StripeIndex(l.hashes[i])
		l.next[i] = l.first[stripe]
		l.first[stripe] = int16(i)
		mask |= 1 << stripe
	}
	return mask
}

// lockAny locks one of the stripes in mask and returns its index. It prefers a stripe that can be
// locked without waiting.
func (t *Table) lockAny(mask uint64) int {
	// Each iteration clears the lowest set bit.
	for rest := mask; rest != 0; rest &= rest - 1 {
		if i := bits.TrailingZeros64(rest); t.stripes[i].TryLock() {
			return i
		}
	}
	i := bits.TrailingZeros64(mask)
	t.stripes[i].Lock()
	return i
}

// loadList stores the entries in the list that begins at first, prefetching the buckets of upcoming
// entries as it goes.
func (s *Stripe) loadList(l *stripeLists, first int16, entries []Entry) error {
	// ahead runs up to prefetchBatch entries in front of i, and fetched is the distance between
	// them.
	ahead := first
	for i, fetched := first, 0; i != endOfList; i = l.next[i] {
		for ; ahead != endOfList && fetched < prefetchBatch; ahead = l.next[ahead] {
			s.shard.prefetchForInsert(l.hashes[ahead])
			fetched++
		}
		if err := s.Load(l.hashes[i], &entries[i]); err != nil {
			return err
		}
		fetched--
	}
	return nil
}

// Load is like Table.Load for a caller that has locked the stripe. h is the hash of the entry's
// key. If e is Overlaid, the caller must call its Load method first.
func (s *Stripe) Load(h uint64, e *Entry) error {
	// While this is set, the hash table splits its pages slightly later, so that the loaded table
	// is no larger than the original (see shouldSplit).
	s.shard.loading = true
	defer func() { s.shard.loading = false }()
	m := Meta{Version: e.Version, ExpireAt: e.ExpireAt, Kind: e.Kind}
	if e.Part == Whole {
		// Strings and Bloom filters (blobs) are opaque, but a small collection has a packed
		// encoding that must be validated.
		if !IsBlob(e.Kind) && !packed(e.Value).valid(e.Kind) {
			return fmt.Errorf("store: the value of key %.100q is corrupt", e.Key)
		}
		s.deferLong(e) // a staged value is loaded from a buffer in the same table
		s.Put(h, e.Key, e.Value, m)
		s.recordFieldExpiry(h, e.Key, e.firstFieldExpiry())
		return nil
	}
	if IsBlob(e.Kind) {
		return errCorruptPart
	}
	// The entry is one part of a large collection. The first part creates the trees, and each later
	// part must find them already there.
	var c Collection
	c.Open(s, h, e.Key, e.Kind, e.Part == NextPart)
	if c.large != (e.Part == NextPart) {
		return errCorruptPart
	}
	if !c.large {
		c.setNodes(cmp.Or(s.table.loadNodes, s.shard.nodes))
		c.grow()
	}
	// Take the B+trees from the entry, append the part's elements, and store the new roots.
	c.takeTrees()
	err := c.appendPart(e.Value)
	c.store(m)
	return err
}

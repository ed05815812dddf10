package store

import (
	"math"
	"slices"
)

// This file lets scans and flushes find the keys of a small database without visiting those of its
// large neighbors.
//
// All databases share the segments, so 500 keys among 300,000 others are spread over nearly all of
// them. For each database that holds only a small part of a shard's entries, the shard therefore
// keeps a sorted list of the hashes of its keys. The list is created with the database's first
// key. If the database becomes small only later, because it shrinks or others grow, the next scan
// builds the list one segment at a time. A shard with a single database has no lists.

const (
	// A database is sparse if it has at most one in sparseRatio of a shard's entries. It keeps its
	// list until it has twice that share.
	sparseRatio = 8
	// maxListed limits the length of a list, and therefore the cost of inserting into it.
	maxListed = 4096
	// maxFlushedDirectly is the number of keys per shard up to which a flush deletes them immediately.
	maxFlushedDirectly = 256
	// listedBytes is the memory that a list uses for each key. It counts toward Memory.Data.
	listedBytes = 8
)

// hashList lists the hashes of one database's keys in a shard. It excludes flushed keys.
type hashList struct {
	hashes []uint64 // sorted, with one element per key
	until  uint64   // the list covers only the keys before this cell
}

// search returns the index of the first hash that is not less than h.
func (l *hashList) search(h uint64) int {
	i, _ := slices.BinarySearch(l.hashes, h)
	return i
}

// isSparse reports whether the database with the tally t is small enough to be given a list.
func (s *shard) isSparse(t *tally) bool {
	return t.Entries <= maxListed/2 && t.Entries*sparseRatio <= s.count
}

// listKey records that a key with the hash h has been added to the tally t.
func (s *shard) listKey(t *tally, h uint64) {
	if t.Entries == 1 && t.list == nil && s.isSparse(t) {
		t.list = &hashList{until: cells}
	}
	switch l := t.list; {
	case l == nil:
	case t.Entries > maxListed || t.Entries*sparseRatio > 2*s.count:
		s.dropList(t)
	case cellOf(h) < l.until:
		l.hashes = slices.Insert(l.hashes, l.search(h), h)
		s.addBytes(listedBytes)
	}
}

// unlistKey records that a key with the hash h has been deleted.
func (s *shard) unlistKey(l *hashList, h uint64) {
	if cellOf(h) >= l.until {
		return
	}
	i := l.search(h)
	l.hashes = slices.Delete(l.hashes, i, i+1)
	s.addBytes(-listedBytes)
	if cap(l.hashes) > 4*len(l.hashes)+16 {
		l.hashes = append([]uint64(nil), l.hashes...)
	}
}

func (s *shard) dropList(t *tally) {
	if t.list != nil {
		s.addBytes(-listedBytes * int64(len(t.list.hashes)))
		t.list = nil
	}
}

// extendList adds one more segment to the list of a sparse database, creating the list if
// necessary. cell is any cell in the shard. It returns the number of entries that it examined.
func (s *shard) extendList(t *tally, prefix int, cell uint64) (examined int) {
	start, end := s.stripeRange(int(cell >> (cellBits - s.bits)))
	if t.list == nil && s.isSparse(t) {
		t.list = &hashList{until: start}
	}
	l := t.list
	if l == nil || l.until >= end {
		return 0
	}
	g, at, ok := s.segmentAt(l.until)
	if ok && g.header().databases&(1<<categoryOf(prefix)) != 0 {
		examined = int(g.header().count)
		known := len(l.hashes)
		s.eachRef(g, func(ref uint32) bool {
			if s.excludes(g, s.block(ref).key(), prefix) {
				return true
			}
			// After a merge, the list may already cover a part of the segment.
			if h := s.hashOf(ref); cellOf(h) >= l.until {
				l.hashes = append(l.hashes, h)
			}
			return true
		})
		slices.Sort(l.hashes[known:])
		s.addBytes(listedBytes * int64(len(l.hashes)-known))
	}
	l.until = at.end()
	if l.until == end {
		l.until = cells
	}
	return examined
}

// scanList is the variant of scanSegment for a database with a list. It looks up the listed hashes in
// the cells from cell to until, and returns the cell at which to resume.
func (s *shard) scanList(l *hashList, prefix int, cell, until uint64, budget *scanBudget, e *Entry,
	fn func(e *Entry),
) uint64 {
	hashes := l.hashes[l.search(cell<<hashRest):]
	for i, h := range hashes {
		// A cursor cannot point between two keys in the same cell. To keep the lock hold time short,
		// return after as many keys as a segment holds.
		startsCell := i == 0 || cellOf(h) != cellOf(hashes[i-1])
		if cellOf(h) >= until || (startsCell && (budget.exhausted() || i >= s.slots())) {
			return min(cellOf(h), until)
		}
		if i > 0 && h == hashes[i-1] {
			continue // keys with the same hash are visited together
		}
		g, at, _ := s.segmentAt(cellOf(h))
		search := func(bucket int) {
			b := g.bucket(bucket)
			for slot, ref := range b.refs {
				if b.tags[slot] == tagOf(h) && s.hashOf(ref) == h && !s.excludes(g, s.block(ref).key(), prefix) {
					s.visit(ref, budget, e, fn)
				}
			}
		}
		home := rangeOf(cellOf(h), at.shift, s.ranges)
		search(home)
		if g.bucket(home).inNext() > 0 {
			search(s.next(home))
		}
		for bucket := s.ranges; g.bucket(home).inStash() > 0 && bucket < s.ranges+s.stash; bucket++ {
			search(bucket)
		}
	}
	return until
}

// deleteIfFew deletes the keys of database db from stripe n if they are few and listed. Otherwise a
// flush would have to purge every segment that contains one of them. Like a purge, it does not notify
// trackers or the observer.
func (t *Table) deleteIfFew(n, db int) {
	d := t.stripes[n].shard
	totals := d.findTally(d.layout.prefixFor(db))
	isListed := totals != nil && totals.list != nil && totals.list.until == cells
	if !isListed || totals.Entries > maxFlushedDirectly || len(t.stripes[n].views) > 0 {
		return
	}
	var keys [][]byte
	var e Entry
	collect := func(e *Entry) { keys = append(keys, slices.Clone(e.Key)) }
	budget := scanBudget{entries: math.MaxInt, emptySegments: math.MaxInt, keyBytes: math.MaxInt}
	for cell, end := d.stripeRange(n); cell < end; {
		cell = d.scanSegment(&Filter{Database: db}, cell, cells, &budget, &e, collect)
	}
	undo := d.undo
	d.undo = nil // a rollback must not restore flushed trees
	for _, key := range keys {
		f, _ := d.find(t.Hash(key), key)
		d.delete(&f, totals)
		d.removed = removedUnknown
	}
	d.undo = undo
}

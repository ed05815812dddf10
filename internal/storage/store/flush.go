package store

import "slices"

// This file implements flushing a single database (FLUSHDB).
//
// All databases share a table's segments (the pages of the hash table), and their keys differ only
// by a prefix. Finding the keys of one database would therefore require a walk over the whole
// table. Instead, a flush merely hides the keys, and they are purged (freed) later, one segment at
// a time:
//
//   - Each shard (the contents of one lock stripe) numbers its flushes and records the number of
//     the latest flush of each prefix.
//   - Each segment records what the shard's flush number was when the segment was last purged.
//   - An entry counts as flushed if its prefix's number is higher than its segment's number.
//
// For example, suppose that flush number 8 clears database 3. A segment whose number is 7 then
// hides all of its keys in database 3. Before a new key in database 3 is inserted into that
// segment, the segment is purged and its number is set to 8. As a result, entries do not have to be
// marked individually, and a segment holds at most one generation of a database's keys no matter
// how often the database is flushed.
//
// Flush numbers are never persisted or replicated. See docs/design/table.md.

// flushNumbers holds the number of the latest flush of each prefix. It is immutable, so a view can
// safely retain it. A nil pointer means that the shard has no flushed entries.
type flushNumbers struct {
	byCategory [highCategory + 1]uint64 // the latest flush of any prefix in each category
	high       []highFlush              // sorted by prefix
}

// highFlush is the latest flush of a high database's prefix.
type highFlush struct {
	prefix int
	number uint64
}

// findHigh returns the position of a prefix in n.high, or the position at which it belongs.
func (n *flushNumbers) findHigh(prefix int) (at int, found bool) {
	return slices.BinarySearchFunc(n.high, prefix, func(f highFlush, prefix int) int { return f.prefix - prefix })
}

// with returns a copy of n in which the latest flush of prefix has the given number.
func (n *flushNumbers) with(prefix int, number uint64) *flushNumbers {
	var next flushNumbers
	if n != nil {
		next = *n
	}
	category := categoryOf(prefix)
	next.byCategory[category] = number
	if category == highCategory {
		at, found := next.findHigh(prefix)
		later := next.high[at:]
		if found {
			later = later[1:]
		}
		next.high = slices.Concat(next.high[:at], []highFlush{{prefix, number}}, later)
	}
	return &next
}

// in returns the set of categories that have flushed entries in segment g, as a bitmask in the format
// of segmentHeader.databases. All entries of such a category are flushed, except in highCategory, whose
// entries must be checked individually with hides.
func (n *flushNumbers) in(g segment) (flushed uint32) {
	if n == nil {
		return 0
	}
	header := g.header()
	for category, number := range n.byCategory {
		if number > header.purgedAt {
			flushed |= 1 << category
		}
	}
	return flushed & header.databases
}

// hides reports whether an entry with the given key would count as flushed if it were stored in
// segment g.
func (n *flushNumbers) hides(g segment, key []byte) bool {
	if n == nil {
		return false
	}
	prefix, _ := prefixOf(key)
	if category := categoryOf(prefix); category != highCategory {
		return n.byCategory[category] > g.header().purgedAt
	}
	at, found := n.findHigh(prefix)
	return found && n.high[at].number > g.header().purgedAt
}

// ClearDatabaseLocked removes all entries in one database. Its running time is bounded, however many
// entries the databases have. Memory.Data drops immediately, although the memory of a large database
// is only freed later, by Sweep. Views that are already open still see the entries.
//
// The caller must hold the locks of all stripes.
func (t *Table) ClearDatabaseLocked(db int) {
	total := 0
	inDatabase := 0
	for i := range t.stripes {
		d := t.stripes[i].shard
		total += d.liveEntries()
		inDatabase += d.countOf(db).Entries
	}
	t.CountChanges(0, inDatabase)
	switch inDatabase {
	case 0:
	case total:
		// No other database has entries, so clear the whole table.
		t.ClearLocked()
	default:
		t.recordReset(db)
		t.generations.renew(db)
		for i := range t.stripes {
			t.deleteIfFew(i, db)
			t.stripes[i].shard.flush(db)
		}
	}
}

// flush hides the shard's entries in database db and subtracts them from the counters.
func (s *shard) flush(db int) {
	prefix := s.layout.prefixFor(db)
	totals := s.findTally(prefix)
	if totals == nil || totals.Entries == 0 {
		return
	}
	s.lastFlush++
	s.setFlushes(s.flushes.with(prefix, s.lastFlush))
	s.flushed.add(totals)
	s.addDataBytes(-totals.bytes)
	s.mem.flushedBytes.Add(totals.bytes)
	s.resetTally(totals)
	s.removed = removedUnknown
}

// setFlushes replaces the shard's flush numbers, and updates the count of shards that await a
// purge.
func (s *shard) setFlushes(next *flushNumbers) {
	if s.flushes != nil {
		s.mem.flushedShards.Add(-1)
	}
	s.flushes = next
	if next != nil {
		s.mem.flushedShards.Add(1)
	}
}

// purge frees the flushed entries of a segment, without notifying trackers or the observer. It does
// not merge segments.
func (s *Stripe) purge(g segment, at segmentPosition) {
	d := s.shard
	if flushed := d.flushes.in(g); flushed != 0 {
		// Save ranges only if some view began before the flush. Later views cannot see these
		// entries, and saving their ranges anyway would copy most keys of the other databases into
		// the view's queue.
		save := false
		for _, v := range s.views {
			// The view needs the entries if some prefix is flushed now that was not flushed when
			// the view began.
			before := v.flushes.in(g)
			if before&highBit != 0 && v.flushes.byCategory[highCategory] != d.flushes.byCategory[highCategory] {
				before &^= highBit // another high database has been flushed since
			}
			save = save || flushed&^before != 0
		}
		undo := d.undo
		d.undo = nil // a rollback must not restore flushed trees
		bytesBefore := d.flushed.bytes
		isFlushed := func(ref uint32) bool {
			bit := d.databaseIn(g, ref) & flushed
			return bit != 0 && (bit != highBit || d.flushes.hides(g, d.block(ref).key()))
		}
		d.eachFound(g, at, isFlushed, func(f *found) {
			if save {
				s.save(g, at, f.rangeIndex)
			}
			d.delete(f, &d.flushed)
		})
		d.addDataBytes(bytesBefore - d.flushed.bytes) // flush has already subtracted these bytes
		d.undo = undo
		g.header().databases &^= flushed &^ highBit
	}
	g.header().purgedAt = d.lastFlush
	if d.flushed.Entries == 0 {
		d.setFlushes(nil)
	}
}

// purgeForInsert purges the segment into which a key is about to be inserted if the segment would
// otherwise hide the new key. It also purges a segment that is about to split, so that flushed
// entries do not cause the table to grow.
func (s *Stripe) purgeForInsert(h uint64, key []byte) {
	d := s.shard
	if g, at, ok := d.segmentAt(cellOf(h)); ok && (d.flushes.hides(g, key) || d.shouldSplit(g, at)) {
		s.purge(g, at)
	}
}

// purgeSome purges flushed entries for about a millisecond, holding a stripe lock for only one
// segment at a time. It reports whether flushed entries may remain. The caller must hold sweepMu.
func (t *Table) purgeSome() (more bool) {
	const budget = 4096
	cell := &t.sweep.purgeCell
	spent := 0
	// clean counts consecutive stripes that had nothing to purge.
	for clean := 0; clean < len(t.stripes) && t.mem.flushedShards.Load() > 0; *cell %= cells {
		if spent >= budget {
			return true
		}
		n := int(t.StripeIndex(*cell << hashRest))
		s := &t.stripes[n]
		s.Lock()
		if d := s.shard; d.flushes == nil {
			_, *cell = d.stripeRange(n)
			clean++
		} else {
			spent += s.purgeAt(cell)
			clean = 0
		}
		s.Unlock()
	}
	return false
}

// purgeAt purges the segment that contains *cell and advances *cell to the end of that segment. It
// returns the amount of work done, measured in entries.
func (s *Stripe) purgeAt(cell *uint64) (cost int) {
	d := s.shard
	g, at, ok := d.segmentAt(*cell)
	*cell = at.end()
	if !ok || d.flushes.in(g) == 0 {
		return 1
	}
	cost = 1 + int(g.header().count)
	s.purge(g, at)
	if len(s.views) == 0 {
		d.merge(at.start)
	}
	return cost
}

// TakeFlushedBytes returns the number of bytes by which flushes have reduced Data since the
// previous call.
func (m *Memory) TakeFlushedBytes() int64 { return m.flushedBytes.Swap(0) }

// AwaitsPurge reports whether any table contains flushed entries that have not been freed yet. If
// so, it also asks Maintain to free them at full speed, because the caller is about to wait for
// that memory.
func (m *Memory) AwaitsPurge() bool {
	if m.flushedShards.Load() == 0 {
		return false
	}
	m.purgeWanted.Store(true)
	m.wake()
	return true
}

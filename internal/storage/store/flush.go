package store

// The keys of all databases share the segments of a table, so finding those of one database takes a walk through
// the whole table. A flush therefore only makes them invisible, and they are purged later, one segment at a time:
//
//   - Each shard numbers its flushes, and remembers the latest number for each prefix.
//   - Each segment remembers the shard's number at the time when it was last purged.
//   - An entry is flushed if the number of its prefix is higher than the number of its segment.
//
// For example, FLUSHDB 3 is flush 8. A segment with the number 7 hides all its keys of database 3. Before such a
// segment receives a new key of database 3, it is purged and gets the number 8. So entries need no mark of their own,
// and a segment holds at most one generation of a database's keys, however often the database is flushed.
//
// The numbers are never stored or replicated. See docs/decisions/0156.

// flushNumbers has the number of the latest flush of each prefix. It is immutable, so that views can keep it.
// nil means that the shard has no flushed entries.
type flushNumbers [prefixes]uint64

// in returns the prefixes whose entries in a segment are flushed, as bits of segmentHeader.databases.
func (n *flushNumbers) in(g segment) (flushed uint32) {
	if n == nil {
		return 0
	}
	header := g.header()
	for prefix, number := range n {
		if number > header.purgedAt {
			flushed |= 1 << prefix
		}
	}
	return flushed & header.databases
}

// hides reports whether an entry with this key would be flushed if it were in the segment.
func (n *flushNumbers) hides(g segment, key []byte) bool {
	if n == nil {
		return false
	}
	prefix, _ := prefixOf(key)
	return n[prefix] > g.header().purgedAt
}

// ClearDatabaseLocked removes the entries of one database, in a time that does not depend on the number of entries
// in any database. Memory.Data falls immediately, and Sweep frees the memory later. Running views keep their view.
//
// The caller holds the locks of all stripes.
func (t *Table) ClearDatabaseLocked(db int) {
	total := 0
	own := 0
	for i := range t.stripes {
		d := t.stripes[i].shard
		total += d.liveEntries()
		own += d.countOf(db).Entries
	}
	switch own {
	case 0:
	case total:
		t.ClearLocked()
	default:
		t.noteReset(db)
		t.generations.renew(db)
		for i := range t.stripes {
			t.stripes[i].shard.flush(db)
		}
	}
}

// flush makes the entries of a database invisible.
func (s *shard) flush(db int) {
	prefix := s.layout.liesAt(db)
	own := &s.tallies[prefix]
	if own.Entries == 0 {
		return
	}
	var next flushNumbers
	if s.flushes != nil {
		next = *s.flushes
	}
	s.lastFlush++
	next[prefix] = s.lastFlush
	s.setFlushes(&next)
	s.flushed.add(own)
	s.bookData(-own.bytes)
	s.mem.flushedBytes.Add(own.bytes)
	*own = tally{}
	s.removed = removedUnknown
}

func (s *shard) setFlushes(next *flushNumbers) {
	if s.flushes != nil {
		s.mem.flushedShards.Add(-1)
	}
	s.flushes = next
	if next != nil {
		s.mem.flushedShards.Add(1)
	}
}

// purge frees the flushed entries of a segment, without notifying trackers or the observer. It does not merge
// segments.
func (s *Stripe) purge(g segment, at segmentPosition) {
	d := s.shard
	if flushed := d.flushes.in(g); flushed != 0 {
		// A view that began after the flush does not need these entries. Saving their ranges anyway would copy
		// most keys of the other databases into its queue.
		save := false
		for _, v := range s.views {
			save = save || flushed&^v.flushes.in(g) != 0
		}
		undo := d.undo
		d.undo = nil // a rollback must not bring their trees back
		was := d.flushed.bytes
		d.eachFound(g, at, func(ref uint32) bool { return d.databaseIn(g, ref)&flushed != 0 }, func(f *found) {
			if save {
				s.save(g, at, f.rangeIndex)
			}
			d.delete(f, &d.flushed)
		})
		d.bookData(was - d.flushed.bytes) // flush has subtracted these bytes already
		d.undo = undo
		g.header().databases &^= flushed
	}
	g.header().purgedAt = d.lastFlush
	if d.flushed.Entries == 0 {
		d.setFlushes(nil)
	}
}

// purgeForInsert purges the segment of a new key if it would hide that key. It also purges a segment that is about
// to split, so that flushed entries do not make the table grow.
func (s *Stripe) purgeForInsert(h uint64, key []byte) {
	d := s.shard
	if g, at, ok := d.segmentAt(cellOf(h)); ok && (d.flushes.hides(g, key) || d.due(g, at)) {
		s.purge(g, at)
	}
}

// purgeSome looks at about as many segments and entries as take a millisecond, and holds a lock for one segment
// at a time. It reports whether there may be more flushed entries. The caller holds sweepMu.
func (t *Table) purgeSome() (more bool) {
	const budget = 4096
	cell := &t.sweep.purgeCell
	spent := 0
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

// purgeAt purges the segment of a cell, and advances the cell past it. It returns the cost in entries.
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

// TakeFlushedBytes returns by how many bytes flushes have lowered Data since the last call.
func (m *Memory) TakeFlushedBytes() int64 { return m.flushedBytes.Swap(0) }

// AwaitsPurge reports whether the tables have flushed entries that are not freed yet. If so, it makes Maintain free
// them without pauses, because the caller is about to wait for their memory.
func (m *Memory) AwaitsPurge() bool {
	if m.flushedShards.Load() == 0 {
		return false
	}
	m.purgeWanted.Store(true)
	m.wake()
	return true
}

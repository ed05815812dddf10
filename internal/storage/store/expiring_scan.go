package store

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// fieldScan holds the state of a table's background scan for hashes with expired fields (see
// HEXPIRE). The scan finds such hashes so that their fields can be removed even if no client
// touches them. It walks the hash space in order, and its position is called a cell.
//
// Each segment (a page of the hash table) and each shard (the contents of one lock stripe) stores a
// time, fieldsDue, before which none of its fields expire. This lets the scan skip most of the
// table. Writes move these times earlier, and the scan moves them later when it recomputes them.
type fieldScan struct {
	used   atomic.Bool // the table has contained an expiring field at some point
	cursor uint64      // the next cell to scan; guarded by Table.sweepMu
}

// markFieldsExpire records that the table contains a field with an expiry time.
func (t *Table) markFieldsExpire() {
	if !t.fields.used.Load() {
		t.mem.fieldsExpire.Store(true)
		t.fields.used.Store(true)
	}
}

// earlier returns the earlier of two expiry times, treating 0 as never.
func earlier(a, b int64) int64 {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

func isDue(at, now int64) bool { return at != 0 && at <= now }

// ExpiredFields scans part of the table for hashes with fields that have expired as of now. For
// each such hash, it calls found with the key and the number of expired fields. found must not
// access the table.
//
// Each call examines roughly budget entries and segments, and the next call resumes where it
// stopped. The result reports whether the scan reached the end of the table.
//
// ExpiredFields does not remove the fields, because all replicas must remove them at the same point
// in the sequence of writes. Every scan reports them again until a command removes them.
func (t *Table) ExpiredFields(now int64, budget int, found func(key []byte, n int)) (wrapped bool) {
	s := &t.fields
	if !s.used.Load() {
		return true
	}
	t.sweepMu.Lock()
	defer t.sweepMu.Unlock()
	search := fieldSearch{now: now, budget: budget, found: found}
	for search.budget > 0 && s.cursor < cells {
		s.cursor = search.inStripe(t.Stripe(s.cursor<<hashRest), s.cursor)
	}
	s.cursor %= cells
	return s.cursor == 0
}

// fieldSearch holds the arguments of one call to ExpiredFields.
type fieldSearch struct {
	now    int64
	budget int
	found  func(key []byte, n int)
}

// inStripe scans a stripe starting at cell, and returns the cell at which to continue.
func (f *fieldSearch) inStripe(s *Stripe, cell uint64) (next uint64) {
	s.Lock()
	defer s.Unlock()
	d := s.shard
	start, end := d.stripeRange(int(s.table.StripeIndex(cell << hashRest)))
	if cell == start {
		// Nothing is due in this stripe, so skip it, but report its next expiry time to the Memory.
		if !isDue(d.fieldsDue, f.now) {
			d.mem.NoteExpiry(d.fieldsDue)
			return end
		}
		d.fieldsDue = 0 // recomputed from the segments below
	}
	for ; cell < end && f.budget > 0; f.budget-- {
		g, at, ok := d.segmentAt(cell)
		cell = at.end()
		if !ok {
			continue
		}
		header := g.header()
		if isDue(header.fieldsDue, f.now) {
			f.budget -= int(header.count)
			header.fieldsDue = f.inSegment(d, g, s.table.time.Load())
		}
		d.fieldsDue = earlier(d.fieldsDue, header.fieldsDue)
	}
	d.mem.NoteExpiry(d.fieldsDue)
	return cell
}

// inSegment calls f.found for each hash in the segment that has expired fields. It returns the
// earliest expiry time of any field in the segment. It ignores keys that clients cannot see, which
// are staging keys, flushed keys and keys that have expired as of logTime.
func (f *fieldSearch) inSegment(d *shard, g segment, logTime int64) (earliest int64) {
	var e Entry
	var c Collection
	d.eachRef(g, func(ref uint32) bool {
		b := d.block(ref)
		if b.kind() != KindHash || isDue(b.expireAt(), logTime) || database.IsStaging(b.key()) {
			return true
		}
		if d.flushes.hides(g, b.key()) {
			return true
		}
		d.entry(b, &e)
		at := e.firstFieldExpiry()
		earliest = earlier(earliest, at)
		if isDue(at, f.now) {
			c.view(&e)
			f.found(bytes.Clone(d.callerKey(ref)), c.Expired(f.now))
		}
		return true
	})
	return earliest
}

// firstFieldExpiry returns the earliest expiry time of any field in a hash. It returns 0 if no
// field expires or the entry is not a hash.
func (e *Entry) firstFieldExpiry() (at int64) {
	if e.Kind != KindHash {
		return 0
	}
	if e.coder != nil && !e.coder.mem.fieldsExpire.Load() {
		return 0 // no field expires anywhere, so skip decompression
	}
	if !e.Large() {
		fields := packed(e.plain())
		for i := range fields.len() {
			at = earlier(at, expiryOf(fields.elem(i)))
		}
		return at
	}
	root := readRoots(e.Value).members
	if root == 0 {
		return 0
	}
	// The members tree is sorted by expiry time, so its first element starts with the earliest
	// time.
	byTime := tree{nodes: e.nodes, order: byScore, root: root, count: uint32(e.nodes.node(root).total())}
	var first path
	byTime.seek(0, &first)
	return int64(binary.BigEndian.Uint64(byTime.elem(&first)))
}

// recordFieldExpiry must be called after storing a hash with a new field that expires at the given
// time. It updates fieldsDue for the hash's segment and shard, and does nothing if at is 0.
func (s *Stripe) recordFieldExpiry(h uint64, key []byte, at int64) {
	if at == 0 {
		return
	}
	d := s.shard
	h, _ = d.storedKey(h, key)
	g, _, _ := d.segmentAt(cellOf(h))
	g.header().fieldsDue = earlier(g.header().fieldsDue, at)
	d.fieldsDue = earlier(d.fieldsDue, at)
	d.mem.NoteExpiry(at)
	s.table.markFieldsExpire()
}

// recordFieldExpiry must be called when a field is given an expiry time. Close reports the earliest
// such time to the stripe.
func (c *Collection) recordFieldExpiry(at int64) {
	if at != 0 {
		c.fieldsDue = earlier(c.fieldsDue, at)
		c.stripe.table.markFieldsExpire()
	}
}

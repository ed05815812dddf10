package store

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// fieldScan finds hashes with expired fields. Each segment and each shard has a time before which none of its fields
// expires (fieldsDue), so the search skips most of the table. Writes lower these times, and the search raises them.
type fieldScan struct {
	used   atomic.Bool // a field that expires has been in the table
	cursor uint64      // the next cell; guarded by Table.sweepMu
}

// markFieldsExpire records that the table has a field with an expiry time.
func (t *Table) markFieldsExpire() {
	if !t.fields.used.Load() {
		t.mem.fieldsExpire.Store(true)
		t.fields.used.Store(true)
	}
}

// earlier returns the earlier of two expiry times, of which 0 means never.
func earlier(a, b int64) int64 {
	if a == 0 || (b != 0 && b < a) {
		return b
	}
	return a
}

func isDue(at, now int64) bool { return at != 0 && at <= now }

// ExpiredFields looks at about budget entries and segments, and calls found for each hash with n fields that have
// expired at time now. found must not use the table. The next call continues; wrapped reports that the search has
// reached the end of the table. Expired fields stay until a command removes them, because all replicas must do that in
// the same order with other writes. Until then, each search finds them again.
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

// fieldSearch has the arguments of ExpiredFields.
type fieldSearch struct {
	now    int64
	budget int
	found  func(key []byte, n int)
}

// inStripe searches a stripe from a cell on, and returns the cell at which to continue.
func (f *fieldSearch) inStripe(s *Stripe, cell uint64) (next uint64) {
	s.Lock()
	defer s.Unlock()
	d := s.shard
	start, end := d.stripeRange(int(s.table.StripeIndex(cell << hashRest)))
	if cell == start {
		if !isDue(d.fieldsDue, f.now) {
			d.mem.NoteExpiry(d.fieldsDue)
			return end
		}
		d.fieldsDue = 0 // it is computed again from the segments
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

// inSegment reports the segment's hashes with expired fields, and returns the earliest expiry of all fields.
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
			f.found(bytes.Clone(d.shownKey(ref)), c.Expired(f.now))
		}
		return true
	})
	return earliest
}

// firstFieldExpiry returns when the first field of a hash expires. It is 0 if none does, and for other kinds.
func (e *Entry) firstFieldExpiry() (at int64) {
	if e.Kind != KindHash {
		return 0
	}
	if e.coder != nil && !e.coder.mem.fieldsExpire.Load() {
		return 0 // without decompressing the hash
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
	byTime := tree{nodes: e.nodes, order: byScore, root: root, count: uint32(e.nodes.node(root).total())}
	var first path
	byTime.seek(0, &first)
	return int64(binary.BigEndian.Uint64(byTime.elem(&first)))
}

// noteFieldExpiry must be called after a hash was stored with a new field that expires at a time; 0: never.
func (s *Stripe) noteFieldExpiry(h uint64, key []byte, at int64) {
	if at == 0 {
		return
	}
	d := s.shard
	h, _ = d.own(h, key)
	g, _, _ := d.segmentAt(cellOf(h))
	g.header().fieldsDue = earlier(g.header().fieldsDue, at)
	d.fieldsDue = earlier(d.fieldsDue, at)
	d.mem.NoteExpiry(at)
	s.table.markFieldsExpire()
}

// noteFieldExpiry must be called when a field gets an expiry. Close passes the time on to the stripe.
func (c *Collection) noteFieldExpiry(at int64) {
	if at != 0 {
		c.fieldsDue = earlier(c.fieldsDue, at)
		c.stripe.table.markFieldsExpire()
	}
}

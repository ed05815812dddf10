package store

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// fieldScan finds hashes with expired fields. A table in which no fields expire does not pay for
// those that could.
type fieldScan struct {
	used atomic.Bool // a field that expires has been in the table
	// again is set whenever a field that expires comes into the table. Each round begins by
	// clearing it, and sets it again if there is such a field.
	again  atomic.Bool
	cursor uint64 // 0: a round begins. Guarded by Table.sweepMu

	// seen has keys of hashes in which a read has met an expired field. The scan of a large table
	// would need many seconds to reach them.
	mu        sync.Mutex
	seen      [][]byte // guarded by mu
	seenBytes int      // guarded by mu
}

// Limits of fieldScan.seen. The scan finds the other hashes.
const maxSeenKeys, maxSeenBytes = 64, 16 << 10

// NoteExpiredField records that a read has met an expired field of an open hash: see SeenExpired.
func (c *Collection) NoteExpiredField() {
	if c.stripe == nil { // a View
		return
	}
	s := &c.stripe.table.fields
	s.mu.Lock()
	defer s.mu.Unlock()
	known := func(key []byte) bool { return bytes.Equal(key, c.key) }
	if len(s.seen) < maxSeenKeys && s.seenBytes+len(c.key) <= maxSeenBytes && !slices.ContainsFunc(s.seen, known) {
		s.seen = append(s.seen, bytes.Clone(c.key))
		s.seenBytes += len(c.key)
	}
}

// SeenExpired returns the keys of NoteExpiredField since the last call.
func (t *Table) SeenExpired() (keys [][]byte) {
	s := &t.fields
	s.mu.Lock()
	defer s.mu.Unlock()
	keys = s.seen
	s.seen = nil
	s.seenBytes = 0
	return keys
}

// note must be called when a field that expires comes into the table.
func (s *fieldScan) note() {
	if !s.again.Load() {
		s.used.Store(true)
		s.again.Store(true)
	}
}

// ExpiredFields looks at about budget entries, and calls found for each hash with n fields that have expired at
// time now. The next call continues, or looks at the same entries again if found has returned true. wrapped
// reports that the scan has reached the end of the table. Expired fields stay until a command removes them,
// because all replicas must do that in the same order with other writes.
func (t *Table) ExpiredFields(now int64, budget int, found func(key []byte, n int) (again bool)) (wrapped bool) {
	t.sweepMu.Lock()
	defer t.sweepMu.Unlock()
	s := &t.fields
	if s.cursor == 0 && !s.again.Swap(false) {
		return true
	}
	var c Collection
	stays := false
	next := t.Scan(s.cursor, budget, func(e *Entry) {
		if !e.hasExpiring(&c) || database.IsStaging(e.Key) {
			return
		}
		s.note()
		t.mem.NoteExpiry(now) // finding the earliest field would cost too much, so any of them counts as due
		if n := c.Expired(now); n > 0 && found(bytes.Clone(e.Key), n) {
			stays = true
		}
	})
	if !stays {
		s.cursor = next
	}
	return !stays && next == 0
}

// hasExpiring reports whether fields of a hash expire. c is then a view of it.
func (e *Entry) hasExpiring(c *Collection) bool {
	if e.Kind != KindHash {
		return false
	}
	c.view(e)
	if c.large {
		return c.members.root != 0
	}
	for i := range c.packed.len() {
		if c.packed.elem(i)[0] == expiring {
			return true
		}
	}
	return false
}

// noteExpiring must be called when a whole value comes into the table.
func (s *Stripe) noteExpiring(e *Entry) {
	if e.Kind == KindHash && !s.table.fields.again.Load() && e.hasExpiring(new(Collection)) {
		s.table.fields.note()
	}
}

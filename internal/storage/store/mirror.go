package store

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// Mirror copies some keys of a table to another one, while the first table is written.
//
// It scans the table once. Meanwhile each stripe records the keys that change, and the mirror copies
// them again. So Complete only has to copy the keys that have changed last:
//
//	m := from.Mirror(to, wanted)
//	for m.Scan() { … }                      // between writes
//	for m.Pending() > 0 { m.CopyChanged() } // between writes, as often as needed
//	m.Complete()                            // to has the wanted entries of from, with their versions
//
// A large collection is not copied: both tables share its nodes (far.go). The copies count in
// Memory.Used, but in Memory.Data only after Complete. Clear and SwapLocked break the mirror.
//
// One goroutine at a time uses a Mirror, and no write to the table may be in progress during a call.
// Reads, views and Sweep may run at any time. A call locks a stripe of to while it holds one of from.
type Mirror struct {
	from, to *Table
	wanted   func(key []byte) bool

	cursor     uint64                // of the scan
	changed    []map[string]struct{} // by stripe, and guarded by it: the keys to copy again
	pending    atomic.Int64          // number of these keys
	broken     atomic.Bool
	nextStripe int // the stripe with which CopyChanged goes on
}

const (
	// A call of Scan or CopyChanged ends after this much work, or after one larger value.
	mirrorEntries = 256
	mirrorBytes   = 256 << 10
	// mirrorAtOnce is the size up to which Scan copies a value itself. It cannot stop between the
	// entries of a range, so it leaves larger values to CopyChanged.
	mirrorAtOnce = 16 << 10
)

// Mirror begins to copy the keys for which wanted returns true. to is empty, and nothing else may write
// to it. A table has at most one mirror. End it with Complete or Abort.
func (t *Table) Mirror(to *Table, wanted func(key []byte) bool) *Mirror {
	m := &Mirror{from: t, to: to, wanted: wanted, changed: make([]map[string]struct{}, len(t.stripes))}
	to.eachShard((*shard).clearData)
	t.LockMask(t.AllStripes())
	defer t.UnlockMask(t.AllStripes())
	for i := range t.stripes {
		m.changed[i] = map[string]struct{}{}
		t.stripes[i].mirror = m
	}
	return m
}

func (t *Table) eachShard(fn func(*shard)) {
	for i := range t.stripes {
		s := &t.stripes[i]
		s.Lock()
		fn(s.shard)
		s.Unlock()
	}
}

// record notes that a key changes. Its stripe is locked.
func (m *Mirror) record(key []byte) {
	if !m.wanted(key) {
		return
	}
	changed := m.changed[m.from.StripeIndex(m.from.Hash(key))]
	if _, ok := changed[string(key)]; !ok {
		changed[string(key)] = struct{}{}
		m.pending.Add(1)
	}
}

// noteReset is called before all keys of a database change. All stripes are locked.
func (t *Table) noteReset() {
	t.resets++
	t.breakMirror()
}

// Resets counts the flushes and swaps of databases, which change keys without Observer.KeyChanged. The caller has
// locked a stripe.
func (t *Table) Resets() uint64 { return t.resets }

// breakMirror ends the recording of changes, because all keys change. All stripes are locked.
func (t *Table) breakMirror() {
	if m := t.stripes[0].mirror; m != nil {
		m.broken.Store(true)
		for i := range t.stripes {
			t.stripes[i].mirror = nil
		}
	}
}

// Broken reports whether the mirror can no longer be completed.
func (m *Mirror) Broken() bool { return m.broken.Load() }

// Pending returns the number of keys that CopyChanged has to copy.
func (m *Mirror) Pending() int { return int(m.pending.Load()) }

// Scanned reports whether Scan has visited the whole table.
func (m *Mirror) Scanned() bool { return m.cursor >= 1<<cellBits }

// Scan copies the next entries, also expired ones. It returns false at the end of the table.
func (m *Mirror) Scan() (more bool) {
	var e Entry
	all, bytes := Filter{Database: database.All}, 0
	visit := func(e *Entry) {
		switch {
		case len(e.Value) > mirrorAtOnce:
			m.record(e.Key)
		case m.wanted(e.Key):
			bytes += m.put(e.Key, e)
		}
	}
	const atOnce = mirrorBytes / mirrorAtOnce
	for left := mirrorEntries; left > 0 && bytes < mirrorBytes && !m.Scanned(); left -= atOnce {
		step := scanBudget{entries: atOnce, ranges: mirrorEntries, keyBytes: mirrorBytes}
		s := m.from.Stripe(m.cursor << hashRest)
		s.Lock()
		m.cursor = s.shard.scanSegment(&all, m.cursor, 1<<cellBits, &step, &e, visit)
		s.Unlock()
	}
	return !m.Scanned()
}

// CopyChanged copies some of the keys that have changed, and returns their number. That is at least 1,
// unless none is pending.
func (m *Mirror) CopyChanged() (keys int) {
	bytes := 0
	for looked := 0; looked < len(m.changed) && m.Pending() > 0; looked++ {
		s, changed := &m.from.stripes[m.nextStripe], m.changed[m.nextStripe]
		m.nextStripe = (m.nextStripe + 1) % len(m.changed)
		s.Lock()
		for key := range changed {
			if keys >= mirrorEntries || bytes >= mirrorBytes {
				break
			}
			bytes += m.copyKey(s.shard, []byte(key))
			delete(changed, key)
			m.pending.Add(-1)
			keys++
		}
		s.Unlock()
		if keys >= mirrorEntries || bytes >= mirrorBytes {
			break
		}
	}
	return keys
}

// copyKey gives a key the state that it has in a locked shard, and returns the bytes copied.
func (m *Mirror) copyKey(d *shard, key []byte) (bytes int) {
	f, ok := d.find(m.from.Hash(key), key)
	if !ok {
		return m.put(key, nil)
	}
	var e Entry
	d.entry(d.block(f.ref), &e)
	d.layout.show(&e)
	return m.put(key, &e)
}

// put stores an entry in the other table, or deletes the key if e is nil. It returns the bytes copied.
func (m *Mirror) put(key []byte, e *Entry) (bytes int) {
	h := m.to.Hash(key)
	s := m.to.Stripe(h)
	s.Lock()
	defer s.Unlock()
	if e == nil {
		s.Delete(h, key)
		return len(key)
	}
	s.PutCopy(h, key, e, Meta{Version: e.Version, ExpireAt: e.ExpireAt})
	return len(key) + len(e.Value)
}

// Complete copies the pending keys and ends the mirror, which is Scanned and not Broken. It calls
// counting with the bytes by which Memory.Data is about to grow: see Memory.Discount.
func (m *Mirror) Complete(counting func(bytes int64)) {
	m.detach()
	for m.CopyChanged() > 0 {
	}
	counting(m.to.Stats().Data)
	m.to.eachShard(func(d *shard) {
		d.countData()
		d.removed = removedUnknown
	})
}

// Abort ends the mirror, and empties the other table.
func (m *Mirror) Abort() {
	m.detach()
	m.to.Clear()
}

func (m *Mirror) detach() {
	m.from.LockMask(m.from.AllStripes())
	defer m.from.UnlockMask(m.from.AllStripes())
	m.from.breakMirror()
}

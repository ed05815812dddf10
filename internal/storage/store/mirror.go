package store

import "github.com/prakashpandey/vegadb/internal/base/database"

// Mirror copies some keys of a table to another one, while the first table is written.
//
// It scans the table once. Meanwhile a Tracker notes the keys that change, and the mirror copies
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
	tracker  *Tracker // has the keys to copy again

	cursor     uint64 // of the scan
	nextStripe int    // the stripe with which CopyChanged goes on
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
	to.eachShard((*shard).clearData)
	tracker := t.Track(TrackOptions{Database: database.All, Prefixes: []string{""}, Wanted: wanted})
	return &Mirror{from: t, to: to, tracker: tracker}
}

func (t *Table) eachShard(fn func(*shard)) {
	for i := range t.stripes {
		s := &t.stripes[i]
		s.Lock()
		fn(s.shard)
		s.Unlock()
	}
}

// Broken reports whether the mirror can no longer be completed.
func (m *Mirror) Broken() bool { return m.tracker.Broken() }

// Pending returns the number of keys that CopyChanged has to copy.
func (m *Mirror) Pending() int { return m.tracker.Pending() }

// Scanned reports whether Scan has visited the whole table.
func (m *Mirror) Scanned() bool { return m.cursor >= cells }

// Scan copies the next entries, also expired ones. It returns false at the end of the table.
func (m *Mirror) Scan() (more bool) {
	var e Entry
	all := Filter{Database: database.All}
	bytes := 0
	visit := func(e *Entry) {
		switch {
		case len(e.stored()) > mirrorAtOnce:
			m.tracker.note(m.from.Hash(e.Key), e.Key, block{})
		case m.tracker.Wanted(e.Key):
			bytes += m.put(e.Key, e)
		}
	}
	const atOnce = mirrorBytes / mirrorAtOnce
	for left := mirrorEntries; left > 0 && bytes < mirrorBytes && !m.Scanned(); left -= atOnce {
		step := scanBudget{entries: atOnce, ranges: mirrorEntries, keyBytes: mirrorBytes}
		s := m.from.Stripe(m.cursor << hashRest)
		s.Lock()
		m.cursor = s.shard.scanSegment(&all, m.cursor, cells, &step, &e, visit)
		s.Unlock()
	}
	return !m.Scanned()
}

// CopyChanged copies some of the keys that have changed, and returns their number. That is at least 1,
// unless none is pending.
func (m *Mirror) CopyChanged() (keys int) {
	bytes := 0
	for looked := 0; looked < len(m.from.stripes) && m.Pending() > 0; looked++ {
		s := &m.from.stripes[m.nextStripe]
		s.Lock()
		changed := m.tracker.changed[m.nextStripe]
		m.nextStripe = (m.nextStripe + 1) % len(m.from.stripes)
		for key := range changed {
			if keys >= mirrorEntries || bytes >= mirrorBytes {
				break
			}
			bytes += m.copyKey(s.shard, []byte(key))
			delete(changed, key)
			m.tracker.pending.Add(-1)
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
	var e Entry
	if !d.peek(m.from.Hash(key), key, &e) {
		return m.put(key, nil)
	}
	d.layout.show(&e)
	return m.put(key, &e)
}

// put stores an entry in the other table, or deletes the key if e is nil. It returns the bytes copied.
func (m *Mirror) put(key []byte, e *Entry) (bytes int) {
	s, h := m.to.LockKey(key)
	defer s.Unlock()
	if e == nil {
		s.Delete(h, key)
		return len(key)
	}
	s.PutCopy(h, key, e, Meta{Version: e.Version, ExpireAt: e.ExpireAt})
	return len(key) + len(e.stored())
}

// Complete copies the pending keys and ends the mirror, which is Scanned and not Broken. It calls
// counting with the bytes by which Memory.Data is about to grow: see Memory.Discount.
func (m *Mirror) Complete(counting func(bytes int64)) {
	m.tracker.Stop()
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
	m.tracker.Stop()
	m.to.Clear()
}

package store

import "github.com/prakashpandey/vegadb/internal/base/database"

// Mirror copies selected keys from one table to another while the source table continues to be
// written. It is used to split a partition.
//
// The mirror scans the source once. During and after the scan, a Tracker records the keys that
// change, and the mirror copies them again. By the time Complete is called, only the most recently
// changed keys are left to copy:
//
//	m := src.Mirror(dst, include)
//	for m.Scan() { … }                      // between writes
//	for m.Pending() > 0 { m.CopyChanged() } // between writes, as often as needed
//	m.Complete(…)                           // dst now holds the selected entries, with their versions
//
// Large collections are not copied. Instead, the two tables share their nodes (see far.go). The
// copies count toward Memory.Used immediately, but toward Memory.Data only after Complete. Calling
// Clear or SwapLocked on the source invalidates the mirror (see Broken).
//
// A Mirror is not safe for concurrent use, and its methods must not run concurrently with writes to
// the source table. Reads, views and Sweep may run at any time. The methods lock a destination
// stripe while holding a source stripe.
type Mirror struct {
	from, to *Table
	tracker  *Tracker // records the keys that must be copied again

	cursor     uint64 // scan position
	nextStripe int    // where CopyChanged resumes
}

const (
	// Scan and CopyChanged return after copying about this many entries or bytes. A single larger
	// value can exceed the byte limit.
	mirrorEntries = 256
	mirrorBytes   = 256 << 10
	// mirrorScanBytes is the size of the largest value that Scan copies itself. Scan cannot stop in
	// the middle of a bucket range, so it defers larger values to CopyChanged.
	mirrorScanBytes = 16 << 10
)

// Mirror starts copying the keys for which include returns true into another table. The
// destination, to, must be empty and must have no other writers. A table can have at most one
// mirror at a time. The caller must finish the mirror with Complete or Abort.
func (t *Table) Mirror(to *Table, include func(key []byte) bool) *Mirror {
	// Exclude the destination from Memory.Data until Complete, so that the keys are not counted
	// twice.
	to.eachShard((*shard).clearData)
	tracker := t.Track(TrackOptions{Database: database.All, Prefixes: []string{""}, Wanted: include})
	return &Mirror{from: t, to: to, tracker: tracker}
}

// eachShard calls fn for each shard while holding its stripe's lock.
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

// Pending returns the number of keys that are waiting to be copied by CopyChanged.
func (m *Mirror) Pending() int { return m.tracker.Pending() }

// Scanned reports whether Scan has visited the whole table.
func (m *Mirror) Scanned() bool { return m.cursor >= cells }

// Scan copies the next few entries, including expired ones. It returns false once it has reached
// the end of the table.
func (m *Mirror) Scan() (more bool) {
	var e Entry
	all := Filter{Database: database.All}
	bytes := 0
	visit := func(e *Entry) {
		switch {
		case len(e.stored()) > mirrorScanBytes:
			// Record the key as if it had changed, which leaves it to CopyChanged.
			m.tracker.record(m.from.Hash(e.Key), e.Key, block{})
		case m.tracker.Wanted(e.Key):
			bytes += m.put(e.Key, e)
		}
	}
	const perStep = mirrorBytes / mirrorScanBytes
	for left := mirrorEntries; left > 0 && bytes < mirrorBytes && !m.Scanned(); left -= perStep {
		step := scanBudget{entries: perStep, emptySegments: mirrorEntries, keyBytes: mirrorBytes}
		s := m.from.Stripe(m.cursor << hashRest)
		s.Lock()
		m.cursor = s.shard.scanSegment(&all, m.cursor, cells, &step, &e, visit)
		s.Unlock()
	}
	return !m.Scanned()
}

// CopyChanged copies some of the changed keys and returns how many it copied. The result is zero
// only if no keys were pending.
func (m *Mirror) CopyChanged() (keys int) {
	bytes := 0
	for visited := 0; visited < len(m.from.stripes) && m.Pending() > 0; visited++ {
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

// copyKey copies the current state of a key, which may have been deleted, from the source shard d
// to the destination. It returns the number of bytes copied. The shard's stripe must be locked.
func (m *Mirror) copyKey(d *shard, key []byte) (bytes int) {
	var e Entry
	if !d.peek(m.from.Hash(key), key, &e) {
		return m.put(key, nil)
	}
	d.layout.translateEntry(&e)
	return m.put(key, &e)
}

// put stores an entry in the destination table, or deletes the key there if e is nil. It returns
// the number of bytes copied.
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

// Complete copies the pending keys and finishes the mirror. The scan must have finished, and the
// mirror must not be broken. Just before the destination is added to Memory.Data, Complete calls
// beforeCounting with its size in bytes, so that the caller can avoid counting the keys twice (see
// Memory.Discount).
func (m *Mirror) Complete(beforeCounting func(bytes int64)) {
	m.tracker.Stop()
	for m.CopyChanged() > 0 {
	}
	beforeCounting(m.to.Stats().Data)
	m.to.eachShard(func(d *shard) {
		d.countData()
		// The destination does not know which keys the source removed earlier (see removed.go).
		d.removed = removedUnknown
	})
}

// Abort cancels the mirror and clears the destination table.
func (m *Mirror) Abort() {
	m.tracker.Stop()
	m.to.Clear()
}

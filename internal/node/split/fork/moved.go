package fork

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file handles moved keys: keys that a split has transferred to a new partition (the child),
// but that have not yet been deleted from the old partition's table. DropMoved deletes them in the
// background. Until it finishes, Parent counts them so that Databases can subtract them from the
// table's totals.
//
// The counts are kept per database generation, which identifies a database's contents: it follows
// the keys through SWAPDB and is replaced by FLUSHDB.

// Databases is like t.Databases, but excludes the keys that have moved to a child. The result is
// accurate only if CountIsExact reports true.
func (p *Parent) Databases(t *store.Table, db int) map[int]store.Count {
	if !p.HasMovedKeys() {
		return t.Databases(db)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		generations := t.Generations()
		all := t.Databases(db)
		// Retry if FLUSHDB or SWAPDB ran while the counts were being read.
		if !generations.Equal(t.Generations()) {
			continue
		}
		for db, n := range all {
			// The moved counts are negative if Fill deletes keys before CountMoved has run, so
			// clamp them.
			moved := p.moved[generations.Of(db)]
			n.Entries -= min(max(moved.Entries, 0), n.Entries)
			n.Expiring -= min(max(moved.Expiring, 0), n.Expiring)
			all[db] = n
		}
		return all
	}
}

// CountIsExact reports whether Databases excludes all moved keys. It is false from the split entry
// until CountMoved is called. That interval is long only if the replica replays the split after a
// restart or while catching up.
func (p *Parent) CountIsExact() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.HasMovedKeys() || p.uncounted == 0
}

// CountMoved records how many keys a split has moved. The child's table must contain all of them
// and must not have been written to since.
func (p *Parent) CountMoved(f *Fork, child *store.Table) {
	counts := child.Databases(database.All)
	p.mu.Lock()
	defer p.mu.Unlock()
	for db, n := range counts {
		p.changeCount(f.generations.Of(db), n)
	}
	p.uncounted--
}

// changeCount adds delta to the count of moved keys in generation g. The caller must hold p.mu.
func (p *Parent) changeCount(g store.Generation, delta store.Count) {
	if p.moved == nil {
		p.moved = map[store.Generation]store.Count{}
	}
	p.moved[g] = p.moved[g].Plus(delta)
}

// Sweep is like t.SweepUntil, for a table that contains moved keys. When it removes an expired
// moved key, it also subtracts the key from the moved counts.
func (p *Parent) Sweep(
	t *store.Table, moved func(key []byte) bool, limit store.SweepLimit, now int64, batch int,
) store.SweepResult {
	limit.Moved = func(key []byte) bool {
		if !moved(key) {
			return false
		}
		p.changeCount(t.GenerationLocked(key), store.Count{Entries: -1, Expiring: -1})
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return t.SweepUntil(limit, now, batch)
}

// ScanBatch is the number of table entries that a split scans between pauses.
const ScanBatch = 256

// DropMoved deletes the keys in t for which moved returns true. It calls pause after each batch of
// keys, and stops if pause returns an error.
func (p *Parent) DropMoved(t *store.Table, moved func(key []byte) bool, pause func() error) error {
	var keys [][]byte
	for cursor, more := uint64(0), true; more; {
		keys = keys[:0]
		lastSwap := t.LastSwap()
		next := t.Scan(cursor, ScanBatch, func(e *store.Entry) {
			if moved(e.Key) {
				keys = append(keys, bytes.Clone(e.Key))
			}
		})
		p.delete(t, keys)
		// Advance only if there was no SWAPDB in between. A swap renames the keys, so the step must
		// be repeated.
		if t.LastSwap() == lastSwap {
			cursor = next
			more = next != 0
		}
		if err := pause(); err != nil {
			return err
		}
	}
	return nil
}

// delete deletes moved keys from t and updates the counts. The deletion is atomic with respect to
// Databases.
func (p *Parent) delete(t *store.Table, keys [][]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var e store.Entry
	for _, key := range keys {
		s, h := t.LockKey(key)
		if s.Find(h, key, &e) {
			removed := store.Count{Entries: -1}
			if e.ExpireAt != 0 {
				removed.Expiring = -1
			}
			s.Delete(h, key)
			p.changeCount(t.GenerationLocked(key), removed)
		}
		s.Unlock()
	}
}

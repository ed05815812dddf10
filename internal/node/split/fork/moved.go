package fork

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Databases is t.Databases without the moved keys, if CountIsExact.
func (p *Parent) Databases(t *store.Table) [database.Count]store.Count {
	if !p.HasMovedKeys() {
		return t.Databases()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		generations := t.Generations()
		all := t.Databases()
		if t.Generations() != generations {
			continue
		}
		for db, g := range generations {
			moved := p.moved[g]
			all[db].Entries -= min(max(moved.Entries, 0), all[db].Entries)
			all[db].Expiring -= min(max(moved.Expiring, 0), all[db].Expiring)
		}
		return all
	}
}

// CountIsExact is false between the entry of a split and CountMoved. That takes long only if the replica repeats
// the split after a restart, or catches up with it.
func (p *Parent) CountIsExact() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.HasMovedKeys() || p.uncounted == 0
}

// CountMoved records the number of keys that a split has moved. The child's table has all of them, and has not
// been written to yet.
func (p *Parent) CountMoved(f *Fork, child *store.Table) {
	counts := child.Databases()
	p.mu.Lock()
	defer p.mu.Unlock()
	for db, g := range f.generations {
		p.changeCount(g, counts[db])
	}
	p.uncounted--
}

// changeCount needs mu.
func (p *Parent) changeCount(g store.Generation, by store.Count) {
	if p.moved == nil {
		p.moved = map[store.Generation]store.Count{}
	}
	was := p.moved[g]
	p.moved[g] = store.Count{Entries: was.Entries + by.Entries, Expiring: was.Expiring + by.Expiring}
}

// Sweep is t.SweepUntil for a table with moved keys. It subtracts those that have expired from the counts.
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

// ScanBatch is the number of entries that a scan for a split examines between two pauses.
const ScanBatch = 256

// DropMoved deletes the keys of t for which moved returns true. It calls pause regularly, and ends with
// its error.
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
		if t.LastSwap() == lastSwap { // otherwise SWAPDB has renamed the keys, and the step is repeated
			cursor = next
			more = next != 0
		}
		if err := pause(); err != nil {
			return err
		}
	}
	return nil
}

// delete deletes moved keys. Databases sees the deletion of all or of none of them.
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

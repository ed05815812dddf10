package node

import (
	"bytes"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// After a split, the parent's table has the moved keys until the node has deleted them, which can take
// seconds. Meanwhile they count neither as keys of the parent nor for the memory limit, and a backup
// leaves them out.

// movedKeys counts the moved keys in a table. It counts by generation, so FLUSHDB and SWAPDB need not know
// of a split.
type movedKeys struct {
	mu     sync.Mutex                       // taken before the locks of stripes
	counts map[store.Generation]store.Count // guarded by mu
	// uncounted is the number of splits whose keys are not in counts, because this node has not copied
	// them. Guarded by mu.
	uncounted int
}

// Databases returns the number of the partition's keys in each database, with expired ones that are not
// deleted yet. It includes moved keys unless CountIsExact.
func (p *Partition) Databases() [database.Count]store.Count {
	if p.splitting.Load() == 0 {
		return p.Table.Databases()
	}
	p.moved.mu.Lock()
	defer p.moved.mu.Unlock()
	for {
		generations, all := p.Table.Generations(), p.Table.Databases()
		if p.Table.Generations() != generations {
			continue
		}
		for db, g := range generations {
			moved := p.moved.counts[g]
			all[db].Entries -= min(max(moved.Entries, 0), all[db].Entries)
			all[db].Expiring -= min(max(moved.Expiring, 0), all[db].Expiring)
		}
		return all
	}
}

// Len returns the sum of the entries in Databases.
func (p *Partition) Len() (keys int) {
	for _, count := range p.Databases() {
		keys += count.Entries
	}
	return keys
}

// CountIsExact is false while this replica repeats a split after a restart, or catches up with one.
func (p *Partition) CountIsExact() bool {
	p.moved.mu.Lock()
	defer p.moved.mu.Unlock()
	return p.splitting.Load() == 0 || p.moved.uncounted == 0
}

// beginSplit records that the table has the keys of a split.
func (p *Partition) beginSplit() {
	p.moved.mu.Lock()
	defer p.moved.mu.Unlock()
	if p.splitting.Add(1) == 1 {
		p.moved.counts, p.moved.uncounted = nil, 0
	}
	p.moved.uncounted++
}

// add counts the first keys of a new partition. generations are those of the parent at the split.
func (m *movedKeys) add(child *store.Table, generations [database.Count]store.Generation) {
	counts := child.Databases()
	m.mu.Lock()
	defer m.mu.Unlock()
	for db, g := range generations {
		m.change(g, counts[db])
	}
	m.uncounted--
}

// change needs mu.
func (m *movedKeys) change(g store.Generation, by store.Count) {
	if m.counts == nil {
		m.counts = map[store.Generation]store.Count{}
	}
	was := m.counts[g]
	m.counts[g] = store.Count{Entries: was.Entries + by.Entries, Expiring: was.Expiring + by.Expiring}
}

// sweepTable is store.Table.SweepUntil that counts the moved keys that it removes.
func (p *Partition) sweepTable(limit store.SweepLimit, now int64) store.SweepResult {
	if p.splitting.Load() == 0 {
		return p.Table.SweepUntil(limit, now, sweepBatch)
	}
	p.mu.Lock()
	moved := p.group.Moved()
	p.mu.Unlock()
	watched := limit.Keep
	limit.Keep = func(key []byte) bool {
		if !moved(key) {
			return watched != nil && watched(key)
		}
		p.moved.change(p.Table.GenerationLocked(key), store.Count{Entries: -1, Expiring: -1})
		return false
	}
	p.moved.mu.Lock()
	defer p.moved.mu.Unlock()
	return p.Table.SweepUntil(limit, now, sweepBatch)
}

// dropAtOnce is the number of entries that drop examines before it calls pause.
const dropAtOnce = 256

// drop deletes the entries that a split has moved to another partition. It
// calls pause regularly, and ends with its error.
func (m *movedKeys) drop(t *store.Table, moved func(key []byte) bool, pause func() error) error {
	var keys [][]byte
	for cursor, more := uint64(0), true; more; {
		keys = keys[:0]
		lastSwap := t.LastSwap()
		next := t.Scan(cursor, dropAtOnce, func(e *store.Entry) {
			if moved(e.Key) {
				keys = append(keys, bytes.Clone(e.Key))
			}
		})
		m.delete(t, keys)
		if t.LastSwap() == lastSwap { // otherwise SWAPDB has renamed the keys, and the step is repeated
			cursor, more = next, next != 0
		}
		if err := pause(); err != nil {
			return err
		}
	}
	return nil
}

// delete deletes keys. A count sees all or none of them.
func (m *movedKeys) delete(t *store.Table, keys [][]byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var e store.Entry
	for _, key := range keys {
		h := t.Hash(key)
		s := t.Stripe(h)
		s.Lock()
		if s.Find(h, key, &e) {
			removed := store.Count{Entries: -1}
			if e.ExpireAt != 0 {
				removed.Expiring = -1
			}
			s.Delete(h, key)
			m.change(t.GenerationLocked(key), removed)
		}
		s.Unlock()
	}
}

// duplicates are the entries that both tables have during a split. They count once for the memory limit:
// otherwise a split of a full cache would evict as many keys as it moves.
type duplicates struct {
	memory *store.Memory
	bytes  int64
}

func (d *duplicates) set(bytes int64) {
	d.memory.Discount(bytes - d.bytes)
	d.bytes = bytes
}

package node

import (
	"bytes"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// After a split, the parent's table has the moved keys until the node has deleted them, which can take
// seconds. Meanwhile they count neither as keys of the parent nor for the memory limit.

// movedKeys counts the moved keys in a table. It misses those that expire, so the partition's
// count can be too low by them until the end of the split.
type movedKeys struct {
	mu     sync.Mutex                  // taken before the locks of stripes
	counts [database.Count]store.Count // guarded by mu
}

// Databases returns the number of the partition's keys in each database, with expired ones that are not
// deleted yet.
func (p *Partition) Databases() [database.Count]store.Count {
	if p.splitting.Load() == 0 {
		return p.Table.Databases()
	}
	p.moved.mu.Lock()
	defer p.moved.mu.Unlock()
	all := p.Table.Databases()
	for db, moved := range p.moved.counts {
		all[db].Entries -= min(max(moved.Entries, 0), all[db].Entries)
		all[db].Expiring -= min(max(moved.Expiring, 0), all[db].Expiring)
	}
	return all
}

// Len returns the sum of the entries in Databases.
func (p *Partition) Len() (keys int) {
	if p.splitting.Load() == 0 {
		return p.Table.Len()
	}
	for _, count := range p.Databases() {
		keys += count.Entries
	}
	return keys
}

// add counts the first keys of a new partition.
func (m *movedKeys) add(child *store.Table) {
	counts := child.Databases()
	m.mu.Lock()
	defer m.mu.Unlock()
	for db, count := range counts {
		m.counts[db].Entries += count.Entries
		m.counts[db].Expiring += count.Expiring
	}
}

// endSplit records that the table no longer has the keys of a split.
func (p *Partition) endSplit() {
	p.moved.mu.Lock()
	defer p.moved.mu.Unlock()
	if p.splitting.Add(-1) == 0 {
		clear(p.moved.counts[:])
	}
}

// dropAtOnce is the number of entries that drop examines before it calls pause.
const dropAtOnce = 256

// drop deletes the entries that a split has moved to another partition. It
// calls pause regularly, and ends with its error.
func (m *movedKeys) drop(t *store.Table, moved func(key []byte) bool, pause func() error) error {
	for { // SWAPDB renames keys, so a pass beside it misses some
		before := t.LastSwap()
		if err := m.dropOnce(t, moved, pause); err != nil || t.LastSwap() == before {
			return err
		}
	}
}

func (m *movedKeys) dropOnce(t *store.Table, moved func(key []byte) bool, pause func() error) error {
	var keys []store.Entry
	for cursor, more := uint64(0), true; more; more = cursor != 0 {
		keys = keys[:0]
		cursor = t.Scan(cursor, dropAtOnce, func(e *store.Entry) {
			if moved(e.Key) {
				keys = append(keys, store.Entry{Key: bytes.Clone(e.Key), ExpireAt: e.ExpireAt})
			}
		})
		m.delete(t, keys)
		if err := pause(); err != nil {
			return err
		}
	}
	return nil
}

// delete deletes entries. A count sees all or none of them.
func (m *movedKeys) delete(t *store.Table, entries []store.Entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range entries {
		e := &entries[i]
		h := t.Hash(e.Key)
		s := t.Stripe(h)
		s.Lock()
		s.Delete(h, e.Key)
		s.Unlock()
		db, _ := database.Split(e.Key)
		m.counts[db].Entries--
		if e.ExpireAt != 0 {
			m.counts[db].Expiring--
		}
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

package partition

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A split moves part of a partition's keys to a new partition. The moved keys stay in the parent's
// table until they have been copied and removed in the background (see package fork). The methods
// in this file allow for those keys when they count or sweep the table.

// SetFork initializes a new partition with the state that it inherits from a split.
func (p *Partition) SetFork(f *fork.Fork) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Table.SetTime(f.First.Timestamp)
	p.group = f.Group
	p.forkedAt = f.First.Index
}

// Databases returns the number of keys that the partition stores in database db, or in each database
// if db is database.All, including expired keys that have not been deleted yet. Empty databases may
// be omitted. Unless Splits.CountIsExact returns true, the counts also include keys that a split has
// moved.
func (p *Partition) Databases(db int) map[int]store.Count {
	counts := p.Splits.Databases(p.Table, db)
	for _, db := range p.WithDefinitions(db) {
		// Do not count the hidden key that holds the search index definitions. The count is already
		// zero if the key was created between the two lookups.
		if counts[db].Entries > 0 {
			counts[db] = counts[db].Plus(store.Count{Entries: -1})
		}
	}
	return counts
}

// WithDefinitions is like store.Table.WithDefinitions, but ignores definitions that a split has
// moved to another partition.
func (p *Partition) WithDefinitions(db int) []int {
	// The hidden keys of all databases belong to the same partition, so it is enough to check
	// database 0.
	if p.set.Partition(database.IndexKey(0)) != p {
		return nil
	}
	return p.Table.WithDefinitions(db)
}

// SweepTable removes expired keys like store.Table.SweepUntil, but also keeps the count of moved
// keys accurate, and respects the partition's holds (see ExpiryHold).
func (p *Partition) SweepTable(limit store.SweepLimit, now int64, budget int) store.SweepResult {
	limit.Time = p.holds.limit(HoldsRemoval, limit.Time)
	p.mu.Lock()
	moved := p.group.Moved()
	p.mu.Unlock()
	if !p.Splits.HasMovedKeys() {
		// A split leaves it to the sweeper to remove moved keys that had already expired.
		limit.Moved = moved
		return p.Table.SweepUntil(limit, now, budget)
	}
	return p.Splits.Sweep(p.Table, moved, limit, now, budget)
}

// Len returns the total number of keys in all databases, as counted by Databases.
func (p *Partition) Len() (keys int) {
	for _, count := range p.Databases(database.All) {
		keys += count.Entries
	}
	return keys
}

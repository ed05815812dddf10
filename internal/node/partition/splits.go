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

// Databases returns the number of keys that the partition stores in each database, including
// expired keys that have not been deleted yet. Unless Splits.CountIsExact returns true, the counts
// also include keys that a split has moved.
func (p *Partition) Databases() [database.Count]store.Count {
	counts := p.Splits.Databases(p.Table)
	for _, db := range p.WithDefinitions() {
		// Do not count the hidden key that holds the search index definitions. The result could go
		// negative if a flush ran between the two lookups.
		counts[db].Entries = max(counts[db].Entries-1, 0)
	}
	return counts
}

// WithDefinitions returns the databases for which this partition stores the hidden key that
// contains the search index definitions.
func (p *Partition) WithDefinitions() []int {
	// The hidden keys of all databases belong to the same partition, so it is enough to check
	// database 0.
	if p.set.Partition(database.IndexKey(0)) != p {
		return nil
	}
	return p.Table.WithDefinitions()
}

// SweepTable removes expired keys like store.Table.SweepUntil, but also keeps the count of moved
// keys accurate.
func (p *Partition) SweepTable(limit store.SweepLimit, now int64, budget int) store.SweepResult {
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
	for _, count := range p.Databases() {
		keys += count.Entries
	}
	return keys
}

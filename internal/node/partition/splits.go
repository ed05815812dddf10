package partition

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// SetFork gives a new partition its first state.
func (p *Partition) SetFork(f *fork.Fork) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Table.SetTime(f.First.Timestamp)
	p.group = f.Group
	p.forkedAt = f.First.Index
}

// Databases returns the number of the partition's keys in each database, with expired ones that are not
// deleted yet. It includes keys that a split has moved, unless Splits.CountIsExact.
func (p *Partition) Databases() [database.Count]store.Count {
	all := p.Splits.Databases(p.Table)
	for _, db := range p.WithDefinitions() {
		all[db].Entries = max(all[db].Entries-1, 0) // a flush may have come between the two lookups
	}
	return all
}

// WithDefinitions returns the databases whose hidden key with the definitions of indexes is in this partition.
func (p *Partition) WithDefinitions() []int {
	if p.set.Partition(database.IndexKey(0)) != p {
		return nil
	}
	return p.Table.WithDefinitions()
}

// SweepTable is store.Table.SweepUntil that keeps the count of moved keys right.
func (p *Partition) SweepTable(limit store.SweepLimit, now int64, most int) store.SweepResult {
	p.mu.Lock()
	moved := p.group.Moved()
	p.mu.Unlock()
	if !p.Splits.HasMovedKeys() {
		limit.Moved = moved // a split leaves the moved keys that have already expired to the sweeper
		return p.Table.SweepUntil(limit, now, most)
	}
	return p.Splits.Sweep(p.Table, moved, limit, now, most)
}

// Len returns the sum of the entries in Databases.
func (p *Partition) Len() (keys int) {
	for _, count := range p.Databases() {
		keys += count.Entries
	}
	return keys
}

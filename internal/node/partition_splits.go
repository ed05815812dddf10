package node

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// apply applies an entry to p. f is the partition that the entry creates; nil: none. p.mu is held,
// or no other goroutine uses p.
func (p *Partition) apply(index, term uint64, entry []byte, sink command.Sink) (f *fork.Fork, err error) {
	err = p.applyAndRecord(index, term, entry, sink)
	f = p.Splits.AfterApply(p.group, p.Table, p.tables.limit.Usage, entry)
	if _, ok := command.TransactionOf(entry); ok {
		if id := p.group.Barrier(); !id.IsZero() && p.reading.Leads() && !p.replacing {
			p.atBarrier(id, p.backupView())
		}
		p.batch.update(p.group)
	}
	return f, err
}

// setFork gives a new partition its first state.
func (p *Partition) setFork(f *fork.Fork) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Table.SetTime(f.First.Stamp)
	p.group, p.forkedAt = f.Group, f.First.Index
}

// Databases returns the number of the partition's keys in each database, with expired ones that are not
// deleted yet. It includes keys that a split has moved, unless Splits.CountIsExact.
func (p *Partition) Databases() [database.Count]store.Count { return p.Splits.Databases(p.Table) }

// sweepTable is store.Table.SweepUntil that keeps the count of moved keys right.
func (p *Partition) sweepTable(limit store.SweepLimit, now int64) store.SweepResult {
	if !p.Splits.Splitting() {
		return p.Table.SweepUntil(limit, now, sweepBatch)
	}
	p.mu.Lock()
	moved := p.group.Moved()
	p.mu.Unlock()
	return p.Splits.Sweep(p.Table, moved, limit, now, sweepBatch)
}

// Len returns the sum of the entries in Databases.
func (p *Partition) Len() (keys int) {
	for _, count := range p.Databases() {
		keys += count.Entries
	}
	return keys
}

package partition

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file implements memory.Partitions, the interface through which the evictor samples and
// deletes keys. Evictions are ordinary writes, so all replicas delete the same keys.

// IsStandby reports whether the cluster is a standby, which rejects writes from clients.
func (s *Set) IsStandby() bool { return s.Standby.On() }

// EvictionSources implements memory.Partitions. It omits the partitions that are stalled by a
// long-running entry, and reports whether there were any.
func (s *Set) EvictionSources(sparesReserved bool) (sources []memory.Source, stalled bool) {
	for _, p := range s.Present() {
		if p.Stalled() {
			stalled = true
			continue
		}
		locks := p.Locks()
		source := memory.Source{Number: p.Number, Table: p.Table, Leads: p.Leads(), HasMovedKeys: p.Splits.HasMovedKeys()}
		source.Protects = func(key []byte) bool {
			// Do not evict a key that a split has moved, because the new partition now owns it.
			moved := source.Leads && p.Splits.HasMovedKeys() && s.Partition(key) != p
			return moved || (locks != nil && locks.HasKey(key)) || (sparesReserved && s.IsReserved(key))
		}
		p.mu.Lock()
		source.Index = p.group.State().Index
		source.Configuration = p.group.Configuration()
		p.mu.Unlock()
		sources = append(sources, source)
	}
	return sources, stalled
}

// Evict implements memory.Partitions. It groups the victims into entries by partition, and deletes
// each key only if its version is unchanged. In a cluster, it waits until the deletions are
// committed. It returns the number of keys that were deleted, and whether any entry was applied.
func (s *Set) Evict(victims []memory.Victim) (deleted int64, applied bool) {
	flags := command.IfVersion | command.Evicted
	maxEntryBytes := 256 << 10 // not counting the entry's last key
	if s.MaxRecordBytes > 0 {
		maxEntryBytes = min(maxEntryBytes, int(s.MaxRecordBytes/4))
	}
	slices.SortStableFunc(victims, func(a, b memory.Victim) int { return a.Partition - b.Partition })
	var outcomes []*evictOutcome
	var lastPos uint64
	for len(victims) > 0 {
		p := s.all[victims[0].Partition]
		entry := command.Begin(nil)
		count := 0
		for ; count < len(victims) && victims[count].Partition == p.Number && len(entry) < maxEntryBytes; count++ {
			v := &victims[count]
			entry = command.AppendDelete(entry, v.Key, command.DeleteOp{Flags: flags, IfVersion: v.Version})
		}
		victims = victims[count:]
		command.SetCount(entry, count)
		o := &evictOutcome{p: p, done: make(chan struct{})}
		parts := []Part{{Partition: p, Entry: entry, Sink: o, Internal: true}}
		if pos, err := s.Writer.SubmitAll(s.Now(), parts); err == nil {
			outcomes = append(outcomes, o)
			lastPos = max(lastPos, pos)
		}
	}
	// lastPos is 0 in a cluster, where there is nothing to flush. A standalone node has already
	// applied the entries.
	if s.Log.FlushLog(lastPos) != nil {
		return 0, false
	}
	for _, o := range outcomes {
		if !o.p.IsStandalone() {
			o.await()
		}
		deleted += o.evicted.Load()
		applied = applied || o.applied.Load()
	}
	return deleted, applied
}

// evictOutcome is the Waiter that collects the results of one eviction entry.
type evictOutcome struct {
	p       *Partition
	done    chan struct{}
	evicted atomic.Int64
	applied atomic.Bool
}

// await waits until the entry has been applied or has failed. It gives up if the partition is
// blocked by a long-running entry or an overdue transaction, because the other partitions still
// need the evictor.
func (o *evictOutcome) await() {
	for {
		select {
		case <-o.done:
			return
		case <-time.After(memory.EvictionPause):
			if o.p.Stalled() || o.p.TransactionOverdue() {
				return
			}
		}
	}
}

func (o *evictOutcome) Result(_ int, r *command.Result) {
	// r.Int is the number of keys that were deleted.
	o.evicted.Add(r.Int)
	o.applied.Store(true)
}

func (o *evictOutcome) Done()        { close(o.done) }
func (o *evictOutcome) Failed(error) { close(o.done) }

// Tables implements memory.Partitions. It omits the tables of stalled partitions.
func (s *Set) Tables() (tables []*store.Table) {
	for _, p := range s.Present() {
		if !p.Stalled() {
			tables = append(tables, p.Table)
		}
	}
	return tables
}

package node

import (
	"errors"
	"fmt"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// recoveryMemory keeps recovery within the memory budget. See docs/decisions/0148.
//
// The snapshots of a node were taken at different times, so they need not fit into memory together. For example,
// an old snapshot may hold a long queue that the log deletes, while a newer snapshot of another partition holds the
// data that took its place. When memory runs short, recovery therefore takes these steps until one is enough:
//
//  1. It removes expired keys and compacts the tables.
//  2. It unloads the snapshots that the log has not needed yet. Each is loaded again just before the first entry
//     that follows it. At every position in the log, recovery then holds no more than the running node did.
//  3. It concludes that the data does not fit. To find out how much memory is needed, it continues as a dry run,
//     which discards all data whenever memory is full and adds up the discarded bytes.
//
// The methods are safe for concurrent use. The lock order is largeValue, freeing, mu, and then the partitions.
type recoveryMemory struct {
	set    *partition.Set
	budget *footprint.Budget // nil: there is always free memory

	largeValue longlock.Mutex // held while a large value is read from a snapshot
	freeing    longlock.Mutex // held while reserve frees memory

	mu        sync.RWMutex // held for reading while entries of a snapshot are stored
	tables    []tableState // by partition; guarded by mu, like all below
	dryRun    bool
	discarded int64 // bytes
	largest   int64 // the largest reservation that has failed, in bytes
}

// tableState describes how a partition's table relates to its snapshot.
type tableState int

const (
	pinned     tableState = iota // the log needs the table, or there is no snapshot
	reloadable                   // the table holds only entries of the snapshot
	unloaded                     // the table is empty, although the snapshot is not
)

// ErrDataDoesNotFit is matched by the error of a node that has too little memory to load its data.
var ErrDataDoesNotFit = errors.New("the data does not fit into memory")

// open gives a partition an empty table, and returns the sink for the entries of its snapshot. If the table is
// unloaded in the meantime, the sink ignores the remaining entries, so that the file is still verified.
func (m *recoveryMemory) open(p *partition.Partition, meta snapshot.Meta, state tableState) snapshot.Sink {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tables[p.Number] = state
	p.Open()
	table := p.ReplaceTable(int(meta.Entries))
	table.SetTime(meta.Timestamp)
	return func(entries []store.Entry) error {
		if err := m.reserve(0); err != nil {
			return err
		}
		m.mu.RLock()
		defer m.mu.RUnlock()
		if m.tables[p.Number] == unloaded {
			return nil
		}
		if e := &entries[0]; m.dryRun && e.Part == store.NextPart && !hasKey(table, e.Key) {
			e.Part = store.FirstPart // the earlier parts were discarded
		}
		return table.LoadAll(entries)
	}
}

func hasKey(table *store.Table, key []byte) bool {
	stripe, hash := table.LockKey(key)
	defer stripe.Unlock()
	return stripe.Find(hash, key, new(store.Entry))
}

// pin keeps a partition's table in memory from now on, and returns its previous state.
func (m *recoveryMemory) pin(p *partition.Partition) tableState {
	m.mu.Lock()
	defer m.mu.Unlock()
	previous := m.tables[p.Number]
	m.tables[p.Number] = pinned
	return previous
}

// reserveValue is snapshot.LoadOptions.Reserve. Values that could overdraw the budget together are read one by one.
func (m *recoveryMemory) reserveValue(bytes int64) (release func(), err error) {
	release = func() {}
	if bytes > m.budget.Headroom()/32 {
		m.largeValue.Lock()
		release = m.largeValue.Unlock
	}
	return release, m.reserve(2 * bytes) // for the reader's buffer and for the table
}

// isShort reports whether the budget is too small for this many more bytes. A running node delays writes when only a
// quarter of the headroom is free, so recovery can use more memory than that node did.
func (m *recoveryMemory) isShort(bytes int64) bool {
	headroom := m.budget.Headroom()
	return m.budget.Room()+headroom/4-bytes < headroom/16
}

// reserve frees memory if the budget is too small for this many more bytes. It returns an error only if even a dry
// run cannot continue. The caller must not hold the lock of a partition.
func (m *recoveryMemory) reserve(bytes int64) error {
	if !m.isShort(bytes) {
		return nil
	}
	m.freeing.Lock()
	defer m.freeing.Unlock()
	wanted := bytes + m.budget.Headroom()/16 // a little more, so that the next call does not start over
	if m.free(wanted) {
		return nil
	}
	m.discard(bytes)
	if m.free(wanted) {
		return nil
	}
	return m.shortage("at least")
}

// free tries to make this many bytes available without losing data, and reports whether it has succeeded.
func (m *recoveryMemory) free(bytes int64) bool {
	// The budget counts Go's garbage until its next sample, which can be late on a busy machine.
	const refreshes = 5
	for range refreshes {
		if m.shrink(bytes) {
			return true
		}
		m.budget.Refresh()
	}
	return m.shrink(bytes)
}

// shrink compacts the tables, and if necessary empties those that can be loaded again. It reports whether this many
// bytes are available afterwards.
func (m *recoveryMemory) shrink(bytes int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isShort(bytes) {
		m.set.CompactReplayed()
	}
	if !m.isShort(bytes) {
		return true
	}
	for number, p := range m.set.Partitions() {
		if m.tables[number] == reloadable {
			m.tables[number] = unloaded
			p.Table.Clear()
			p.Table.FreeGarbage()
		}
	}
	return !m.isShort(bytes)
}

// discard starts or continues the dry run, because a reservation of this many bytes has failed.
func (m *recoveryMemory) discard(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dryRun = true
	m.largest = max(m.largest, bytes)
	m.discarded += m.set.Memory.Data()
	m.set.DiscardReplayed()
}

// err returns nil unless recovery has become a dry run.
func (m *recoveryMemory) err() error { return m.shortage("about") }

// shortage is err with a word that describes the precision of the estimate. It names a container in which the data
// stays below the default memory-limit, also in a cluster.
func (m *recoveryMemory) shortage(precision string) error {
	const mib, fixedBytes = 1 << 20, 96 << 20
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.dryRun {
		return nil
	}
	data := m.discarded + m.set.Memory.Data()
	needed := data + data/2 + m.largest + fixedBytes
	return fmt.Errorf("%w: this node needs %s %d MiB; give it more memory and start it again (no data is lost)",
		ErrDataDoesNotFit, precision, needed/mib)
}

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

// recoveryMemory keeps recovery within the memory budget. See docs/design/memory.md.
//
// A node's snapshots are taken at different times, so they do not necessarily fit in memory
// together. For example, an old snapshot may contain a long queue that the log later deletes, while
// a newer snapshot of another partition contains the data that took its place. When memory runs
// short, recovery therefore tries the following steps in order:
//
//  1. It removes expired keys and compacts the tables.
//  2. It unloads the snapshots that the log has not needed yet. Each is reloaded just before the
//     first entry that follows it. At every position in the log, recovery then holds no more data
//     than the running node did.
//  3. It stretches the budget toward the hard limit, because the node may have accepted its data
//     under a larger budget.
//  4. It concludes that the data does not fit. To determine how much memory is needed, it continues
//     as a dry run, in which it discards all data whenever memory is full and adds up the discarded
//     bytes.
//
// The methods are safe for concurrent use. Locks are acquired in this order: largeValue, freeing,
// mu, and then the partitions' locks.
type recoveryMemory struct {
	set    *partition.Set
	budget *footprint.Budget // nil means unlimited memory

	largeValue longlock.Mutex // held while a large value is read from a snapshot
	freeing    longlock.Mutex // held while reserve frees memory

	mu        sync.RWMutex // held for reading while snapshot entries are stored
	tables    []tableState // indexed by partition; mu guards this and the fields below
	dryRun    bool
	discarded int64 // in bytes
	largest   int64 // size in bytes of the largest failed reservation
}

// tableState describes how a partition's table relates to its snapshot.
type tableState int

const (
	pinned     tableState = iota // the log needs the table, or there is no snapshot
	reloadable                   // the table contains only the snapshot's entries
	unloaded                     // the table was emptied and must be reloaded
)

// ErrDataDoesNotFit is wrapped by the error that Load returns if the node does not have enough
// memory for its data.
var ErrDataDoesNotFit = errors.New("the data does not fit into memory")

// open replaces a partition's table with an empty one and returns a sink that stores the snapshot's
// entries in it. If the table is unloaded partway through, the sink discards the remaining entries
// instead of failing, so that the whole file is still verified.
func (m *recoveryMemory) open(p *partition.Partition, meta snapshot.Meta, state tableState) snapshot.Sink {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tables[p.Number] = state
	p.Open()
	table := p.ReplaceTable(int(meta.Entries))
	table.SetTime(meta.Timestamp)
	return func(entries []store.Entry) error {
		// Reserving zero bytes frees memory if the entries loaded so far have used up the budget.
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

// pin prevents a partition's table from being unloaded from now on, and returns the table's
// previous state.
func (m *recoveryMemory) pin(p *partition.Partition) tableState {
	m.mu.Lock()
	defer m.mu.Unlock()
	previous := m.tables[p.Number]
	m.tables[p.Number] = pinned
	return previous
}

// reserveValue implements snapshot.LoadOptions.Reserve. Large values are read one at a time,
// because several together could exceed the budget. The caller must call release when it has read
// the value.
func (m *recoveryMemory) reserveValue(bytes int64) (release func(), err error) {
	release = func() {}
	// A value counts as large if it exceeds 1/32 of the headroom.
	if bytes > m.budget.Headroom()/32 {
		m.largeValue.Lock()
		release = m.largeValue.Unlock
	}
	return release, m.reserve(2 * bytes) // for the reader's buffer and for the table
}

// isShort reports whether allocating the given number of additional bytes would exceed the budget.
// A running node starts delaying writes while a quarter of the budget's headroom is still free.
// Recovery leaves only a sixteenth free, so it can use more memory than the running node did.
func (m *recoveryMemory) isShort(bytes int64) bool {
	headroom := m.budget.Headroom()
	return m.budget.Available()+headroom/4-bytes < headroom/16
}

// reserve frees memory if the budget does not allow the given number of additional bytes. It
// returns an error only if not even a dry run can continue. The caller must not hold any
// partition's lock.
func (m *recoveryMemory) reserve(bytes int64) error {
	if !m.isShort(bytes) {
		return nil
	}
	m.freeing.Lock()
	defer m.freeing.Unlock()
	target := bytes + m.budget.Headroom()/16 // a little extra, so that the next call can succeed immediately
	if m.free(target) {
		return nil
	}
	m.budget.Stretch(target + m.budget.Size()/8) // in large steps, because free is slow
	if !m.isShort(target) {
		return nil
	}
	m.discard(bytes)
	if m.free(target) {
		return nil
	}
	return m.shortage("at least")
}

// free tries to make the given number of bytes available without losing data, and reports whether
// it succeeded.
func (m *recoveryMemory) free(bytes int64) bool {
	// The budget counts garbage as used memory until it takes its next sample, which can be late on
	// a busy machine. Force a few new samples before giving up.
	const refreshes = 5
	for range refreshes {
		if m.shrink(bytes) {
			return true
		}
		m.budget.Refresh()
	}
	return m.shrink(bytes)
}

// shrink compacts the tables and, if that is not enough, unloads the tables that can be reloaded.
// It reports whether the given number of bytes is now available.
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

// discard starts or continues the dry run by discarding all loaded data. bytes is the size of the
// reservation that failed.
func (m *recoveryMemory) discard(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dryRun = true
	m.largest = max(m.largest, bytes)
	m.discarded += m.set.Memory.Data()
	m.set.DiscardReplayed()
}

// err returns an error that wraps ErrDataDoesNotFit if recovery has become a dry run, and nil
// otherwise.
func (m *recoveryMemory) err() error { return m.shortage("about") }

// shortage is like err, but takes the words that qualify the estimate in the message ("about" or
// "at least"). The estimate is a container size at which the data stays below the default
// memory-limit, even in a cluster.
func (m *recoveryMemory) shortage(qualifier string) error {
	const mib, fixedBytes = 1 << 20, 96 << 20
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.dryRun {
		return nil
	}
	data := m.discarded + m.set.Memory.Data()
	// Allow for the data, a 50% margin, the largest allocation that failed, and a fixed overhead.
	needed := data + data/2 + m.largest + fixedBytes
	return fmt.Errorf("%w: this node needs %s %d MiB; give it more memory and start it again (no data is lost)",
		ErrDataDoesNotFit, qualifier, needed/mib)
}

package traffic

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/syncmap"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

const (
	// quantiles is the number of equal shares into which a measurement divides a partition's bytes.
	// It is the length of meta.Usage.Slots.
	quantiles = 256
	// maxMeasurementAge is how long a measurement remains valid if its table's size barely changes.
	maxMeasurementAge = 10 * time.Minute
)

// slotSizes measures how a partition's bytes are distributed over its hash slots, so that an
// automatic split can choose the slot at which to divide the partition. It scans every key, because
// sampling could miss a single huge key that would make a split useless. Only one table is scanned
// at a time, and the results are cached.
type slotSizes struct {
	requests chan *measurement // consumed by run
	latest   syncmap.Map       // maps a partition's first slot to its latest *measurement
}

// measurement holds the parameters and results of one scan of a partition's table.
type measurement struct {
	table       *store.Table
	first, last uint16
	done        chan struct{} // closed once the fields below are set

	bytes int64 // total size of the keys in slots first through last
	// slots and shared describe the distribution of the bytes; see scan.
	slots     []uint16
	shared    []uint16
	tableSize int64 // Stats.Data at the end of the scan
	at        time.Time
}

// run performs the requested measurements until ctx is canceled.
func (s *slotSizes) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-s.requests:
			m.scan(ctx)
		}
	}
}

// fill adds the size distribution of slots first through last to u, the partition's report to the
// split planner. It sets u.Slots and u.Shared (see scan), and corrects u.Bytes to exclude keys that
// an earlier split has moved away but that are still in the table. It starts a new measurement if
// the previous one is outdated. If ctx is done before the result is ready, u is left unchanged.
func (s *slotSizes) fill(ctx context.Context, u *meta.Usage, table *store.Table, first, last uint16) {
	stored, _ := s.latest.Load(first)
	m, _ := stored.(*measurement)
	if m == nil || m.last != last || m.outdated(u.Bytes) {
		m = &measurement{table: table, first: first, last: last, done: make(chan struct{})}
		select {
		case s.requests <- m:
			s.latest.Store(first, m)
		case <-ctx.Done():
			return
		}
	}
	if !m.finished() {
		select {
		case <-m.done:
		case <-ctx.Done():
			return
		}
	}
	u.Bytes = m.bytes
	u.Slots = m.slots
	u.Shared = m.shared
}

func (m *measurement) finished() bool {
	select {
	case <-m.done:
		return true
	default:
		return false
	}
}

// outdated reports whether a finished measurement is too old, or the table's size has since changed
// by more than an eighth.
func (m *measurement) outdated(tableSize int64) bool {
	if !m.finished() {
		return false
	}
	change := max(tableSize-m.tableSize, m.tableSize-tableSize)
	return change > m.tableSize/8 || time.Since(m.at) > maxMeasurementAge
}

// scan adds up the size of each slot and converts the sizes to quantiles. Each element of m.slots
// is a slot number that represents an equal share of the bytes. For example, if quantiles were 4,
// and slots 10, 20 and 30 held 100, 200 and 100 bytes, m.slots would be [10 20 20 30]. The number
// of elements on either side of a proposed boundary then estimates the sizes of the two partitions.
//
// m.shared lists the elements that represent huge collections, those that take up at least 1/64 of
// the table (see fork.IsHuge). A split normally does not copy them, because the old and the new
// partition share them in memory.
func (m *measurement) scan(ctx context.Context) {
	defer close(m.done)
	sizes := make([]int64, ring.Slots)
	shared := make([]int64, ring.Slots)
	tableSize := m.table.Stats().Data
	add := func(e *store.Entry) {
		if slot := ring.Slot(e.Key); slot >= m.first && slot <= m.last {
			bytes := e.Memory()
			sizes[slot] += bytes
			m.bytes += bytes
			if fork.IsHuge(e, tableSize) {
				shared[slot] += bytes
			}
		}
	}
	// Pause between scan steps, to leave CPU time for requests.
	duty := snapshot.NewDutyCycle(time.Now)
	for cursor := m.table.Scan(0, fork.ScanBatch, add); cursor != 0 && duty.Throttle(ctx) == nil; {
		cursor = m.table.Scan(cursor, fork.ScanBatch, add)
	}
	var sum int64
	for slot, bytes := range sizes {
		sum += bytes
		// Append this slot until len(m.slots)/quantiles reaches sum/m.bytes, the share of the bytes
		// seen so far. The comparison is cross-multiplied to avoid rounding.
		for int64(len(m.slots))*m.bytes < sum*quantiles {
			m.slots = append(m.slots, uint16(slot))
		}
		for range shared[slot] * quantiles / max(m.bytes, 1) {
			m.shared = append(m.shared, uint16(slot))
		}
	}
	m.tableSize = m.table.Stats().Data
	m.at = time.Now()
}

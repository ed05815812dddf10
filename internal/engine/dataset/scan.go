package dataset

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This is the layout of a scan cursor (see docs/protocol.md):
//
//	63     48 47 34 33             0
//	partition | tag | offset in table
//
// The offset is the upper part of the table's own cursor. A page ends where the lower part is 0. Each table has
// its own order, and the tag says to which table an offset belongs. If the tag does not match, the scan starts
// the partition again, so that no entry is missed. This happens after a restart, or if another node continues the
// scan. So clients can use a cursor on every node.
//
// At the start of a partition, tag and offset are 0. The cursor 0 starts a scan, and as a result it means the
// end. Unless a scan is store.Filter.Precise, the last bits of an offset are 0: see request.CursorSpare.
const (
	offsetBits = request.OffsetBits
	offsetMask = 1<<offsetBits - 1
	tagBits    = request.CursorBits - offsetBits
	innerMask  = 1<<request.CursorBits - 1
)

// tagOf returns the tag of a table. Two tables have the same tag with a probability of 1 in 8,192. It
// is never 0.
func tagOf(t *store.Table) uint64 { return t.Hash(nil)>>(64-tagBits) | 1 }

// ScanPartition visits about limit entries of the cursor's partition, and returns the next cursor. At
// the end of the partition, that is the start of the next one, or 0. visit is called with a stripe
// locked, and also gets expired entries.
func (d *Dataset) ScanPartition(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
	number := request.CursorPartition(cursor)
	table := d.Partitions[number].Table
	own := func(entry *store.Entry) {
		if d.belongs(entry, number) {
			visit(entry)
		}
	}
	from := uint64(0)
	if cursor&innerMask>>offsetBits == tagOf(table) {
		from = cursor & offsetMask
	}
	at := table.ScanOnly(only, from<<tagBits, max(limit, 1), own)
	unit := uint64(1) << tagBits
	if !only.Precise {
		unit <<= request.CursorSpare(number)
	}
	at = table.ScanToMultiple(only, at, unit, own)
	if at == 0 {
		return d.cursorAfter(number)
	}
	return uint64(number)<<request.CursorBits | tagOf(table)<<offsetBits | at>>tagBits
}

// cursorAfter returns the cursor for the start of the next partition, or 0 after the last one.
func (d *Dataset) cursorAfter(partition int) uint64 {
	if partition+1 >= len(d.Present()) {
		return 0
	}
	return uint64(partition+1) << request.CursorBits
}

// Scan is ScanPartition for all partitions for which includes returns true. An entry that exists during
// the whole scan is visited at least once.
func (d *Dataset) Scan(only *store.Filter, cursor uint64, limit int, includes func(*partition.Partition) bool,
	visit func(*store.Entry),
) uint64 {
	return d.ScanEach(only, cursor, limit, visit, func(cursor uint64, limit int, visit func(*store.Entry)) uint64 {
		number := request.CursorPartition(cursor)
		if !includes(d.Partitions[number]) {
			return d.cursorAfter(number)
		}
		return d.ScanPartition(only, cursor, limit, visit)
	})
}

// ScanEach works like Scan, but calls scanPartition for each partition. Package remote uses it to ask other
// nodes.
func (d *Dataset) ScanEach(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry),
	scanPartition func(cursor uint64, limit int, visit func(*store.Entry)) uint64,
) uint64 {
	const mostPartitions = 256 // limits the empty partitions that one call passes
	mostSkipped := only.Skipped + store.MaxSkipped
	var visited, keyBytes int
	counted := func(entry *store.Entry) {
		visited++
		keyBytes += len(entry.Key)
		visit(entry)
	}
	for range mostPartitions {
		if request.CursorPartition(cursor) >= len(d.Present()) {
			return 0
		}
		cursor = scanPartition(cursor, limit-visited, counted)
		enough := visited >= limit || keyBytes >= store.MaxScannedKeyBytes || only.Skipped >= mostSkipped
		if cursor == 0 || cursor&innerMask != 0 || enough {
			break
		}
	}
	return cursor
}

// belongs reports whether an entry in a partition's table is part of that partition. After a split, the table
// still has the moved entries until it has deleted them. A single node has no splits. Staging keys and the
// definitions of indexes are never part of the data.
func (d *Dataset) belongs(entry *store.Entry, partition int) bool {
	if database.IsStaging(entry.Key) || entry.Definitions() != nil {
		return false
	}
	return !d.Clustered || d.Slots.Load().Of(entry.Key) == partition
}

// CountKeys returns the number of keys of one database, or of all (database.All), in the partitions for
// which includes returns true. It counts expired keys that are not deleted yet.
func (d *Dataset) CountKeys(db int, includes func(*partition.Partition) bool) (n int64) {
	if db != database.All {
		return int64(d.countDatabases(includes)[db].Entries)
	}
	for _, p := range d.Present() {
		if includes(p) {
			n += int64(p.Len())
		}
	}
	return n
}

// Databases returns the figures of each database, in all partitions that this node has.
func (d *Dataset) Databases() []wire.DatabaseCount { return d.DatabasesIn(AllPartitions) }

// DatabasesIn is Databases for the partitions for which includes returns true.
func (d *Dataset) DatabasesIn(includes func(*partition.Partition) bool) []wire.DatabaseCount {
	all := make([]wire.DatabaseCount, database.Count)
	for db, n := range d.countDatabases(includes) {
		all[db] = wire.DatabaseCount{Entries: int64(n.Entries), Expiring: int64(n.Expiring)}
	}
	return all
}

// countDatabases counts the keys of each database. If SWAPDB exchanges two databases meanwhile, it counts again,
// because it may have seen some partitions before the swap and others after it.
func (d *Dataset) countDatabases(includes func(*partition.Partition) bool) (all [database.Count]store.Count) {
	for {
		swaps := d.swaps.Load()
		for _, p := range d.Present() {
			if !includes(p) {
				continue
			}
			for db, n := range p.Databases() {
				all[db].Entries += n.Entries
				all[db].Expiring += n.Expiring
			}
		}
		if d.swaps.Load() == swaps {
			return all
		}
		clear(all[:])
	}
}

// AllPartitions includes every partition in a scan or a count.
func AllPartitions(*partition.Partition) bool { return true }

package dataset

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A scan cursor has the following layout (see docs/protocol.md):
//
//	63     48 47 34 33             0
//	partition | tag | offset in table
//
// The offset is the upper part of the table's own cursor; a page always ends at a point where the
// lower part is 0. Because every table iterates in a different order, an offset is meaningful only
// for the table that produced it, and the tag identifies that table. If the tag does not match,
// which happens after a restart or when another node continues the scan, the scan restarts the
// partition so that it misses no entries. Clients can therefore use a cursor on any node.
//
// The tag and the offset are both 0 at the start of a partition. As in Redis, cursor 0 starts a
// scan, and a returned cursor of 0 means that the scan is complete. Unless store.Filter.Precise is
// set, the lowest bits of the offset are 0; see request.CursorSpare.
const (
	offsetBits = request.OffsetBits
	offsetMask = 1<<offsetBits - 1
	tagBits    = request.CursorBits - offsetBits
	innerMask  = 1<<request.CursorBits - 1
)

// tagOf returns the cursor tag of a table: the top bits of the table's hash of the empty key. The
// lowest bit is always set, because tag 0 marks the start of a partition. The probability that two
// tables have the same tag is therefore 1 in 8,192.
func tagOf(t *store.Table) uint64 { return t.Hash(nil)>>(64-tagBits) | 1 }

// ScanPartition visits approximately limit entries of the cursor's partition and returns the next
// cursor. When it reaches the end of the partition, it returns the cursor for the start of the next
// partition, or 0 if there is none. It calls visit with the entry's stripe locked, and does not
// skip expired entries.
func (d *Dataset) ScanPartition(filter *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
	number := request.CursorPartition(cursor)
	table := d.Partitions[number].Table
	visitOwned := func(entry *store.Entry) {
		if d.belongs(entry, number) {
			visit(entry)
		}
	}
	from := uint64(0)
	// Resume at the cursor's offset only if its tag shows that it came from this table.
	if cursor&innerMask>>offsetBits == tagOf(table) {
		from = cursor & offsetMask
	}
	next := table.ScanOnly(filter, from<<tagBits, max(limit, 1), visitOwned)
	// Continue to a position whose low bits are 0, because the cursor has no space for them.
	unit := uint64(1) << tagBits
	if !filter.Precise {
		unit <<= request.CursorSpare(number)
	}
	next = table.ScanToMultiple(filter, next, unit, visitOwned)
	if next == 0 {
		return d.CursorAfter(number)
	}
	return uint64(number)<<request.CursorBits | tagOf(table)<<offsetBits | next>>tagBits
}

// CursorAfter returns the cursor for the start of the next partition, or 0 after the last one.
func (d *Dataset) CursorAfter(partition int) uint64 {
	if partition+1 >= len(d.Present()) {
		return 0
	}
	return uint64(partition+1) << request.CursorBits
}

// Scan is like ScanPartition, but continues through all partitions for which includes returns true.
// An entry that exists for the entire duration of the scan is visited at least once.
func (d *Dataset) Scan(filter *store.Filter, cursor uint64, limit int, includes func(*partition.Partition) bool,
	visit func(*store.Entry),
) uint64 {
	return d.ScanEach(filter, cursor, limit, visit, func(cursor uint64, limit int, visit func(*store.Entry)) uint64 {
		number := request.CursorPartition(cursor)
		if !includes(d.Partitions[number]) {
			return d.CursorAfter(number)
		}
		return d.ScanPartition(filter, cursor, limit, visit)
	})
}

// ScanEach is like Scan, but delegates the scan of each partition to scanPartition. Package remote
// uses it to scan partitions on other nodes.
func (d *Dataset) ScanEach(filter *store.Filter, cursor uint64, limit int, visit func(*store.Entry),
	scanPartition func(cursor uint64, limit int, visit func(*store.Entry)) uint64,
) uint64 {
	const maxPartitions = 256 // bounds the number of empty partitions per call
	maxSkipped := filter.Skipped + store.MaxSkipped
	var visited, keyBytes int
	counted := func(entry *store.Entry) {
		visited++
		keyBytes += len(entry.Key)
		visit(entry)
	}
	for range maxPartitions {
		if request.CursorPartition(cursor) >= len(d.Present()) {
			return 0
		}
		cursor = scanPartition(cursor, limit-visited, counted)
		pageFull := visited >= limit || keyBytes >= store.MaxScannedKeyBytes || filter.Skipped >= maxSkipped
		// A nonzero tag or offset means that scanPartition stopped in the middle of the partition.
		if cursor == 0 || !request.StartsPartition(cursor) || pageFull {
			break
		}
	}
	return cursor
}

// belongs reports whether an entry found in a partition's table is part of that partition's data.
// After a split, which happens only in a cluster, the table contains the moved entries until they
// are cleaned up. Staging keys and search index definitions are internal and never count as data.
func (d *Dataset) belongs(entry *store.Entry, partition int) bool {
	if database.IsStaging(entry.Key) || entry.Definitions() != nil {
		return false
	}
	return d.owns(partition, entry.Key)
}

// owns reports whether a key in a partition's table has not been moved by a split.
func (d *Dataset) owns(partition int, key []byte) bool {
	return !d.Clustered || d.Slots.Load().Of(key) == partition
}

// CountKeys returns the number of keys in database db, or in all databases if db is database.All.
// It considers only the partitions for which includes returns true. The count includes expired keys
// that have not been deleted yet.
func (d *Dataset) CountKeys(db int, includes func(*partition.Partition) bool) (n int64) {
	if db != database.All {
		return d.countDatabases(db, includes)[db].Entries
	}
	for _, p := range d.Present() {
		if includes(p) {
			n += int64(p.Len())
		}
	}
	return n
}

// Databases returns the key counts of each database, summed over all partitions on this node.
func (d *Dataset) Databases() wire.DatabaseCounts { return d.DatabasesIn(AllPartitions) }

// DatabasesIn is like Databases, but considers only the partitions for which includes returns true.
func (d *Dataset) DatabasesIn(includes func(*partition.Partition) bool) wire.DatabaseCounts {
	return d.countDatabases(database.All, includes)
}

// countDatabases counts the keys in database db, or in each database if db is database.All. It
// starts over if a SWAPDB runs concurrently, because it may have seen some partitions before the
// swap and others after it.
func (d *Dataset) countDatabases(db int, includes func(*partition.Partition) bool) wire.DatabaseCounts {
	for {
		swaps := d.swaps.Load()
		counts := wire.DatabaseCounts{}
		for _, p := range d.Present() {
			if !includes(p) {
				continue
			}
			for db, n := range p.Databases(db) {
				counts.Add(db, wire.DatabaseCount{Entries: int64(n.Entries), Expiring: int64(n.Expiring)})
			}
		}
		if d.swaps.Load() == swaps {
			return counts
		}
	}
}

// AllPartitions is a filter for scans and counts that includes every partition.
func AllPartitions(*partition.Partition) bool { return true }

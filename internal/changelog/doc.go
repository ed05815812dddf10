// Package changelog defines the change log, the stream of committed changes on which change feeds,
// standbys, archives and undo are built. It contains the record types, their encoding, and the
// Merger, which combines the records of all partitions into complete transactions. The package
// performs no I/O of its own and does not interpret commands.
//
//	m := changelog.NewMerger(position)
//	err := changelog.Drain(ctx, source, m, func(t *changelog.Transaction) error { … })
//
// The Raft log cannot serve as the change log, because it also contains entries that had no effect,
// such as retries, failed checks and aborted batches. Instead, each replica produces a [Record] of
// what changed whenever it applies an entry (see package recorder). All replicas produce identical
// records, so a partition number and a log index identify the same change on every node. Package
// redo applies a record to a table or converts it to commands.
//
// # Terms
//
//   - An op is a single change within a record, such as setting a key.
//   - A [Batch] is an atomic write to several partitions. It has one record, called a part, in each
//     of them.
//   - A [Page] holds the records of one partition for a contiguous range of log indexes. It is the
//     unit in which records are stored and transferred.
//   - A [Cursor] marks a point in one partition's log, and a [Position] holds a cursor for every
//     partition.
//
// # Order
//
// Within a partition, records are in log order. A Merger delivers a batch only when it is the next
// record in all of its partitions. The transactions therefore form a serial order, and applying any
// prefix of that order yields a state without partially applied transactions.
//
// This order does not always match real time. If a client writes key a and then key b in another
// partition, the Merger may deliver b first. Flushes, swaps and backup barriers are batches that
// span all partitions, so they are preceded by exactly the writes that happened before them. A
// cross-partition batch is acknowledged before its FINISH entry is written, but is ordered at that
// entry, so a later write to a different key may be delivered ahead of it.
//
// # Timelines
//
// After a log has been rolled back, its indexes are reused for different writes. To detect this, a
// [Cursor] also identifies a [Timeline], and every page carries the [TimelineHistory] of its index
// range. A Merger rejects a page that is not a continuation of its cursor.
//
// # Encoding
//
// Numbers are uvarints. Byte strings and lists are prefixed with their length.
//
//	page       after | last | complete | changed | epoch | counter | timelines | records, up to the end
//	timelines  list of (timeline | first index)
//	record     flags u8 | index | time | optional fields | ops
//	           flag 1   batch: epoch | counter | list of (partition | index)
//	           flag 2   split: new partition | its first slot
//	           flag 4   the log time before it moved backward
//	           flag 8   no field; the ops flush or swap databases
//	           flag 16  bitmask of the databases that a script flushed; all bits for FLUSHALL
//	           flag 32  no field; the ops concern a database above 15
//	           flag 64  list of the databases that a script flushed, if flag 16 cannot express them
//	end        partition | index | epoch | counter | list of children | timelines
//	command    database + 1 | time | list of key positions | list of arguments
//
// A file stores consecutive pages of one partition. It consists of a header followed by one block
// per page. Fixed-size integers are little-endian.
//
//	header   "VegaHist" | version u32 | partition u32
//	block    length u32 | CRC-32C of the page u32 | page
package changelog

// Package changelog is the stream of committed changes: its records, their encoding, and the Merger that
// joins the records of all partitions into whole transactions. It does no I/O, and knows no command.
//
//	m := changelog.NewMerger(position)
//	err := changelog.Drain(ctx, source, m, func(t *changelog.Transaction) error { … })
//
// The Raft log does not say what took effect: it also has retries, failed checks and aborted batches.
// So each replica makes a [Record] when it applies an entry (package recorder). All replicas make the same
// records, so a partition and a log index name the same place on every node. Package redo applies a
// record to a table, or converts it to commands.
//
// # Order
//
// The records of a partition are in the order of its log. A batch (a write to several partitions) has one
// record in each of them, and a Merger delivers it when it is the next record in all. So the transactions
// are in a serial order, and each prefix of it is a state without a torn transaction.
//
// That order is not always the order of real time. If a client writes a, and then b in another partition,
// the Merger may deliver b first. A flush, a swap and the barrier of a backup are batches of all
// partitions, so exactly the earlier writes come before them. A batch across partitions is acknowledged before
// its FINISH, and has the place of that entry. So a later write to another key may come before it.
//
// # Timelines
//
// A log that was set back gives its indexes to other writes. So a [Cursor] also names a [Timeline], and a page
// has the [Lineage] of its indexes. A Merger refuses a page that does not continue its cursor.
//
// # Encoding
//
// Numbers are uvarints, and bytes follow their length. A list is its length and its items.
//
//	page     after | last | complete | changed | epoch | counter | lineage | records, up to the end
//	lineage  list of (timeline | first index)
//	record   flags u8 | index | time | optional fields | ops
//	         flag 1   batch: epoch | counter | list of (partition | index)
//	         flag 2   split: new partition | its first slot
//	         flag 4   the log time before it went back
//	         flag 8   no field: the ops flush or swap
//	         flag 16  the databases that a script has flushed, as bits
//	end      partition | index | epoch | counter | list of children | lineage
//	command  database + 1 | time | list of the places of keys | list of arguments
//
// A file has the pages of one partition, without a gap between them. Its numbers are little-endian.
//
//	header   "VegaHist" | version u32 | partition u32
//	block    length u32 | CRC-32C of the page u32 | page
package changelog

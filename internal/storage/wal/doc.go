// Package wal implements a node's write-ahead log, an append-only sequence of records stored in
// files. All partition replicas on the node share one log, so a single fsync can make writes to
// many partitions durable (group commit).
//
// The package uses the following terms:
//   - A group is one of the streams of records that share the log, typically a partition's Raft
//     group. Each record carries its group, term and index.
//   - A position is the sequence number that [Log.Append] returns. Positions start at 1 each time
//     the log is opened.
//   - A batch is a run of records that is written and checksummed as a unit.
//   - A segment is one log file. Space is allocated and reclaimed in whole segments.
//   - A group's low watermark is the index up to which a snapshot covers the group's records.
//   - The sync policy determines when the log calls fsync, like appendfsync in Redis: before every
//     reply ([Always]), once per second ([EverySec]), or only on request and when a segment is full
//     ([Never]).
//
// # Usage
//
//	l, err := wal.Open(options, replay) // recover: replay receives every record, in order
//	pos, err := l.Append(&record)       // enqueue a record without waiting for the disk
//
//	l.Kick()     // policy Always: start writing, and reply when OnDurable reports pos
//	l.SyncHere() // policy Always: like Kick, but write and sync in this goroutine
//	l.Flush(pos) // other policies: call write(2) before replying
//
//	l.SetLowWatermark(group, index) // after a snapshot has been published
//	l.Truncate()                    // remove the segments that snapshots cover
//	n := l.FirstNeeded(newest, pos) // find the oldest segment that the newest snapshots need
//	l.TruncateBefore(n)             // like Truncate, but keep that segment
//
//	at, ok := l.Locate(group, index) // find a record for a lagging replica
//	l.Scan(at, visit)                // read the log from there
//	l.Retain(at, maxBytes)           // protect those records from truncation
//
//	l.Close() // make all appended records durable
//
// # Invariants
//
//   - A position is reported as durable only after an fsync that covers it has returned. Positions
//     are reported in ascending order.
//   - The records of one Append call are atomic: after a crash, the log contains all of them or
//     none.
//   - Replay yields a prefix of the appended records, minus the records removed by truncation. The
//     prefix includes every record that was durable.
//   - Disk blocks are allocated before an append is accepted. A full disk can therefore cause an
//     append to be rejected, but cannot make an accepted append fail.
//   - After a write or an fsync fails, the log never writes, syncs or acknowledges anything again.
//   - All replayed records are durable by the time Open returns.
//   - Records that recovery has discarded are never replayed by a later recovery.
//
// # File format
//
// Segment files are named NNNNNNNNNNNNNNNN.wal and are numbered consecutively from 1. All integers
// are little-endian. A segment consists of a header, a series of batches, and unused space, which
// is all zeros unless a write was interrupted:
//
//	| header, 4096 bytes | batch | batch | ... | unused |
//
//	header   0  magic "VegaWAL\0"
//	         8  u32 format version (1)
//	        12  u32 zero
//	        16  u64 segment number
//	        24  i64 creation time, unix ms
//	        32  u64 salt, random
//	        40  zeros
//	      4092  u32 CRC-32C of bytes 0 to 4092
//
// The magic string, the version field, the header size and the location of the checksum are the
// same in every format version, so that a reader can tell an unknown version from corruption. The
// header is never rewritten and does not share a disk sector with any batch.
//
// Segments may differ in size. If a record is too large for the segments that have been prepared,
// the log adds a larger segment after them and writes one empty batch to each segment that it
// skips.
//
// A batch consists of zero or more records followed by a commit record:
//
//	record   0  u32 payload length
//	         4  u32 group
//	         8  u8  type, never 0
//	         9  u56 term
//	        16  u64 index
//	        24  payload, padded with zeros to a multiple of 8
//
//	commit   0  u32 marker 0xC0441770, greater than any payload length
//	         4  u32 total size of the batch's records
//	         8  u64 batch number, consecutive across segments
//	        16  u64 number of the newest batch known to be durable when this one was written
//	        24  u32 CRC-32C of bytes 0 to 24 of this commit record
//	        28  u32 CRC-32C of the records and of bytes 0 to 28 of this commit record
//
// Both checksums are seeded with the salt, the segment number and the offset of the first byte they
// cover. A block that was meant for another offset, another file, or an earlier file with the same
// name therefore fails verification.
//
// # Finding the end of the log
//
// A crash can leave a torn (partially written) batch at the end of the log. Recovery must discard a
// torn batch, but must not mistake a corrupt, acknowledged batch for one. It reads batches, segment
// by segment, as long as their checksums match and their numbers are consecutive. Let E be the
// number of the first batch that it cannot read. Recovery then searches the remaining bytes for
// valid commit records, at every offset that is a multiple of 8. (The first checksum makes false
// candidates cheap to reject.) There are two possible outcomes:
//
//   - Some commit record confirms that batch E or a later batch was durable. In that case batch E
//     has been corrupted since it was synced. Open returns [ErrCorrupt] with the file and offset,
//     and leaves the log unchanged.
//   - No commit record confirms this. In that case batch E was never acknowledged as durable, and
//     the log ends just before it. Before accepting any appends, Open removes later segments that
//     contain data, newest first, and overwrites the remainder of the last segment with zeros.
//
// This works under every sync policy because each commit record stores the number of the newest
// durable batch. Under [Always], each batch confirms the previous one, so corruption of any batch
// but the last can be told from a torn write. Under [EverySec] and [Never], a power failure may
// preserve a later write and lose an earlier one. That does not count as corruption, because no
// commit record had confirmed the earlier write. To protect the last batch as well, Open and Close
// both append a sync mark: an empty batch whose only purpose is to confirm everything before it.
//
// An invalid header or a gap in the segment numbers always indicates corruption. A crash cannot
// cause either, because a segment is renamed into place only after its header and size are durable,
// and segments are created and removed one at a time, in order.
//
// # Segments that recovery does not need
//
// The log usually starts well before the newest snapshots, for the benefit of lagging replicas and
// in case a snapshot turns out to be corrupt. The owner tells Open where the needed part starts
// ([Extent]). If an earlier segment is corrupt or missing, Open logs an error and replays only the
// segments that follow it, and the next truncation removes the rest. Open also discards a prepared
// segment whose header is corrupt, provided that the segment was never written to.
//
// The Extent also reveals that the first needed segment or the end of the log is missing.
//
// # Full disks
//
// A segment's blocks are allocated before the segment is used, so there is always space for an
// accepted append. When the disk is full, [Log.Append] leaves the last part of the allocated space
// for [Log.AppendDeletion] and [Log.AppendReserved], and [Log.FreeBytes] reports how much remains.
// The log also keeps Options.SpareBytes of the disk free for other files, such as snapshots. Before
// it gives up on creating a segment, it calls Options.FreeDiskSpace to reclaim space.
//
// # Assumptions about the disk
//
//   - Once fsync has returned successfully, the data persists until it is overwritten.
//   - A 512-byte sector changes only while it is being written. It may decay, but then either the
//     read fails or the checksum does not match. A batch shares its first and last sectors with its
//     neighbors. This is safe because an interrupted write leaves each byte with either its old or
//     its new value, and for the neighbors' bytes the two are equal. Writes reach the disk in whole
//     4 KiB blocks, from the page cache or, under policy Always, through direct I/O.
//   - Renames are atomic, and a directory's entries are durable once the directory has been synced.
//   - Overwriting allocated blocks does not require additional space. On btrfs, the log disables
//     copy-on-write for its files to make this true. ZFS, APFS and blocks that are shared with a
//     file system snapshot violate the assumption, so a write may fail when the disk is full. The
//     process then exits, and no acknowledged write is lost.
//
// If the very last batch written before a crash decays, it is indistinguishable from a torn write
// and is discarded.
//
// # Non-goals
//
// The log does not compress records, because payloads are small and snapshots are compressed. It
// does not store an index on disk; Open builds a sparse index in memory. It does not archive
// removed segments. Nor does it lock its directory, because the node locks the entire data
// directory.
package wal

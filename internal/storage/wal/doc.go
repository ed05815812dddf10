// Package wal is the write-ahead log of one node: an append-only log in files. The replicas of all
// partitions share it, so one fsync can make writes of many partitions durable (group commit).
//
// # Use
//
//	l, err := wal.Open(options, func(r wal.Record) error { ... })   // recovery: every record, in order
//	pos, err := l.Append(&record, ...)                              // into the queue; never waits for the disk
//	l.Kick()                                                        // policy always: the batch may go
//	l.Flush(pos)                                                    // the others: write(2) before the reply
//	... OnDurable(pos) ...                                          // policy always: now reply
//	l.SyncHere()                                                    // instead of Kick: sync in this goroutine
//	l.SetLowWatermark(group, index); l.Truncate()                          // after a snapshot has been published
//	l.TruncateBefore(pos)                                           // the same, keeping what was appended after pos
//	at, ok := l.Locate(group, index); l.Scan(at, visit)             // read records back, for a replica that lags
//	l.Retain(at, maxBytes)                                          // keep them although snapshots cover them
//	l.Close()                                                       // everything appended is durable
//
// # Invariants
//
//   - A position is reported durable only after an fsync that covers it has returned. Positions are
//     reported in ascending order.
//   - The records of one Append are atomic: after a crash the log has all of them or none.
//   - Replay returns a prefix of the appended records (without the records that truncation removed). The
//     prefix contains every record that was durable.
//   - The disk blocks for an append are allocated before the append is accepted. On a full disk an append
//     can therefore be refused, but an accepted append cannot fail.
//   - After a failed write or fsync the log writes, syncs and acknowledges nothing more.
//   - All replayed records are durable before Open returns.
//   - Records that recovery has cut are never replayed later.
//
// # Layout
//
// The log is a sequence of files, NNNNNNNNNNNNNNNN.wal, numbered from 1 without gaps. Integers are
// little-endian. A file is one header, then batches, then unused bytes (zeros, unless a write was cut
// short):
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
// Magic, version, size and place of the checksum stay the same in every format version, so that a program
// can distinguish an unknown version from damage. The header is never rewritten, and shares no disk sector
// with batches.
//
// Segment files may differ in size. A record that does not fit into the prepared segments gets a
// larger one after them; each of the segments that it skips holds one empty batch.
//
// A batch is a sequence of records (possibly empty), closed by a commit record:
//
//	record   0  u32 length of the payload
//	         4  u32 group
//	         8  u8  type, not 0
//	         9  u56 term
//	        16  u64 index
//	        24  payload, then zeros up to a multiple of 8
//
//	commit   0  u32 marker 0xC0441770, above any length
//	         4  u32 bytes of records that it closes
//	         8  u64 number of the batch: one more than the batch before, across segments
//	        16  u64 number of the newest batch known to be durable when this one was written
//	        24  u32 CRC-32C of bytes 0 to 24 of this commit record
//	        28  u32 CRC-32C of the records and of bytes 0 to 28 of this commit record
//
// Both checksums of a batch start from a value that depends on the salt, the segment number and the offset
// of their first byte. A block that was written at another offset, in another file, or in a previous file
// of the same name therefore fails its checksum.
//
// # How the end is found
//
// Recovery reads batches, file after file, as long as their checksums are correct and their numbers are
// consecutive. Let E be the first batch number that it cannot read. Recovery then searches the bytes after
// this place for valid commit records, at every multiple of 8. (The first checksum makes it cheap to reject
// a candidate.) There are two cases:
//
//   - One of these commit records confirms that batch E or a later batch was durable. Then batch E was durable
//     and is damaged: Open returns [ErrCorrupt] with file and offset, and changes nothing.
//   - No commit record confirms it. Then batch E was never acknowledged as durable, and the log is cut before
//     it: later files are removed from the newest back, and the rest of the last file is overwritten with
//     zeros. All of this happens before the first append.
//
// This works under every policy because each commit record contains the number of the newest durable batch.
// With always, each batch confirms that the previous batch is durable, so damage to any batch except the
// last can be distinguished from an unfinished write. With everysec and never, a power cut may keep a later
// write and lose an earlier one. That is not damage, because no commit record had confirmed the earlier
// write. Opening and closing a log both append an empty batch, called a mark, which confirms everything
// before it.
//
// An invalid header, or a missing file between two others, is always damage. The reason: a file gets its
// name only after its header and size are durable, and files are created and removed one at a time, in
// order.
//
// # Full disks
//
// The blocks of a segment are allocated before the segment is used, so an accepted append always has space.
// On a full disk, [Log.Append] leaves the last part of that space to [Log.AppendReserved]. The log also
// leaves Options.SpareBytes of the disk free for other files, such as snapshots. [Log.FreeBytes] returns the
// remaining space. Before it gives up, it asks Options.FreeDiskSpace for space.
//
// # Assumptions about the disk
//
//  1. After fsync has returned without error, the data stays until overwritten.
//  2. A sector of 512 bytes changes only while it is written. It may decay, but then reading it fails or
//     its checksum is wrong. (A batch shares its first and last sector with its neighbours. When a write to a
//     sector is interrupted, each byte has its old or its new value; the neighbours' bytes are the same in
//     both.) The disk gets whole blocks of 4 KiB: from the page cache, or under policy Always by direct I/O.
//  3. A rename is atomic; a directory's entries are durable after its fsync.
//  4. Overwriting allocated blocks needs no space. Copy-on-write file systems break this assumption. There
//     a write may fail on a full disk. The process then ends, and no acknowledged write is lost.
//
// Decay of the very last batch before a crash looks like an unfinished write, so that batch is cut.
//
// # Left out
//
// No compression (the payloads are small, and the snapshots compress), no index on disk (Open builds a sparse
// index in memory), no archive of removed segments, no lock on the directory (the node locks its data
// directory as a whole).
package wal

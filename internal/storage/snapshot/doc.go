// Package snapshot writes and reads snapshot files. A snapshot is the content of one replica,
// at one index of its group's log. It contains the entries of the replica and the state of its group: the
// members, and the results of client sessions. This package treats the state as opaque bytes. The meta
// group (number 0) has state but no entries.
//
// # Invariants
//
//  1. A file under its final name is complete, and was durable before it got that name. [Write] writes it
//     as *.tmp, syncs and renames it, and syncs the directory. Only after Write has returned without an error
//     may the caller truncate the log that the snapshot covers. A file from another node ([Receive]) is also
//     read back and verified completely before it gets its name.
//  2. Every byte of a file is covered by a checksum. A file does not load if it is cut short, changed in
//     any bit, combined from two files, or renamed to another snapshot's name. The error contains the file and
//     the offset.
//  3. A damaged file is renamed to *.bad and never deleted. [LoadAll] then tries the previous snapshot, and
//     returns the index that snapshot and log must reach together (Loaded.MustReach). So damage never results
//     in an empty replica without an error.
//  4. A length field never decides how much memory a reader allocates: buffers grow with the bytes
//     received, and a block is at most [MaxBlockBytes] long before and after decompression.
//  5. Writing, sending and receiving hold the group's state and a few hundred KiB (a few MiB while a value
//     larger than a block passes through), however large the replica is.
//
// # The file
//
// One replica's snapshot is dir/pGGGGG-IIIIIIIIIIIIIIIIIIII.snap: the group's number and the log index, in
// decimal. All integers are little-endian.
//
//	┌────────────┬─────────┬─ ─ ─┬─────────┬─ ─ ─┬─────────┬────────────┐
//	│ header 128 │ block 0 │     │ block s │     │ block n │ footer 64  │
//	└────────────┴─────────┴─ ─ ─┴─────────┴─ ─ ─┴─────────┴────────────┘
//	               state           entries
//
// Header:
//
//	  0   8  magic "VegaSnap"
//	  8   4  format version, 1
//	 12   4  group
//	 16   8  term of the entry at index
//	 24   8  index: the file holds the effect of every log record up to it
//	 32   8  timestamp: the group's log time at index, unix ms
//	 40   4  partitions of the data directory
//	 44   4  flags: 1 the replica was one of a Raft group; other bits are zero
//	 48  16  cluster id
//	 64   8  created: wall clock, unix ms
//	 72   4  bytes of the state, at most [MaxStateBytes]
//	 76  48  zero
//	124   4  CRC-32C of bytes 0–123
//
// The first 16 bytes and the CRC at 124 keep their places in every future version, so that a file of a
// newer version can be told from a damaged one.
//
// Block:
//
//	 0   4  CRC-32C of: the header's CRC (4 bytes) | the block's number (8) |
//	        bytes 4–19 | body
//	 4   1  kind: 1 entries, 2 first piece of a large entry, 3 further piece,
//	        4 piece of the state
//	 5   1  codec of the body: 0 stored, 1 S2 block format
//	 6   2  zero
//	 8   4  bytes of the body in the file
//	12   4  bytes of the body decoded
//	16   4  entries that begin in this block; each part of a collection counts
//	20   …  body
//
// Because each block's CRC covers the header's CRC and the block's number, a block from another file or in
// the wrong place fails its checksum.
//
// The state is divided into pieces, one per block. They come before all other blocks, because the reader
// needs the state before the first entry.
//
// Decoded body of an entries block, entry after entry (varints are unsigned LEB128, as encoding/binary
// writes them):
//
//	flags 1 │ key length varint │ value length varint │ age varint
//	        │ [expiry 8] │ [kind 1] │ key │ value
//
// flags: 1 has an expiry (unix ms), 2 has a kind other than zero, 4 first part of a large
// collection, 8 a further part; other bits are zero. The parts of a collection follow each other
// directly, and each has the key again. The values of collections are described in package store:
// see store.Whole and store.FirstPart. age is the snapshot's index minus the entry's version. It is
// never negative, and usually takes fewer bytes than the version.
//
// An entry whose encoding is longer than MaxBlockBytes is cut into pieces, one a block (kinds 2, 3, 3,
// …), all but the last of them MaxBlockBytes long.
//
// Footer:
//
//	 0   8  magic "VEGASEND"
//	 8   8  blocks
//	16   8  entries; a collection counts once
//	24   8  entries left out, expired as of the timestamp
//	32   8  bytes of the whole file, footer included
//	40   8  bytes of all bodies, decoded
//	48   4  the header's CRC
//	52   4  CRC-32C of all blocks' CRCs, 4 bytes each, in order
//	56   4  zero
//	60   4  CRC-32C of bytes 0–59
//
// The footer is read before the blocks. It reveals a file that is cut short before any entry is returned,
// and contains the exact number of entries, so that the table can be created with the right size. The CRC
// at 52 combines the CRCs of the blocks into one checksum of the whole file without a second pass over the
// data.
//
// # Use
//
// While a node runs, it writes a snapshot, truncates the log, and removes old snapshots:
//
//	info, err := snapshot.Write(ctx, fs, dir, meta, table.NewView(), snapshot.WriteOptions{})
//	log.SetLowWatermark(meta.Group, joinIndex) // see JoinIndex
//	log.Truncate()
//	err = snapshot.Prune(fs, dir, meta.Group, 2, fs.Remove)
//
// To bring the replica of another node up to date, the sender calls [OpenForSend], or [WriteForSend] if it
// has no suitable snapshot. The receiver calls [Receive]. They transfer the file byte for byte.
//
// At start, a node calls [Clean], then [LoadAll] with one table per group. Then it passes every record of
// the log to the raftgroup.Recovery of its group, which decides which records to apply and detects missing
// records.
//
// # What it leaves out
//
// Package node decides when to write a snapshot and when to truncate the log. The format has no key index,
// so a single key cannot be looked up in a file.
package snapshot

// Package snapshot writes and reads snapshot files. A node uses snapshots to truncate its log, to
// recover quickly at startup, and to bring another node's replica up to date.
//
// A snapshot captures the contents of one replica as of one index in its group's log. It has two
// parts. The entries are the replica's keys and values. The state is the rest of the group's
// replicated data, such as its members and the results of client sessions, which this package
// treats as opaque bytes. The meta group (group 0) has state but no entries. A snapshot is
// published when its file is renamed from a temporary name to its final name.
//
// # Invariants
//
//  1. A published file is complete, and it was durable before it was published. [Write] creates the
//     file as *.tmp, syncs it, renames it, and then syncs the directory. The caller may truncate
//     the log records that the snapshot covers only after Write has succeeded. A file received from
//     another node ([Receive]) is also read back and fully verified before it is published.
//  2. Every byte of a file is covered by a checksum. A file fails to load if it has been truncated,
//     has a flipped bit, was spliced together from two files, or was renamed to another snapshot's
//     name. The error includes the path and the offset.
//  3. A corrupt file is renamed to *.bad rather than deleted. [LoadAll] then falls back to the
//     previous snapshot, and reports the index that the snapshot and the log must reach together
//     (Loaded.MustReach). Corruption therefore never silently results in an empty replica.
//  4. A reader does not trust length fields when it allocates memory. Buffers grow as data arrives,
//     and a block is at most [MaxBlockBytes] long, both before and after decompression.
//  5. Regardless of the size of the replica, writing, sending or receiving a snapshot needs memory
//     only for the group's state plus a few hundred KiB. This rises to a few MiB while a value
//     larger than a block is being processed.
//
// # File format
//
// A snapshot is stored as dir/pGGGGG-IIIIIIIIIIIIIIIIIIII.snap, where G is the group number and I
// is the log index, both in decimal. All integers in the file are little-endian. The tables below
// give each field's offset and size.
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
//	 16   8  term of the log record at index
//	 24   8  index: the file reflects every log record up to and including this one
//	 32   8  timestamp: the group's log time at index, in Unix milliseconds
//	 40   4  number of partitions in the data directory
//	 44   4  flags: 1 if the replica belonged to a Raft group; other bits are zero
//	 48  16  cluster ID
//	 64   8  creation time by the wall clock, in Unix milliseconds
//	 72   4  length of the state, at most [MaxStateBytes]
//	 76  48  zero
//	124   4  CRC-32C of bytes 0–123
//
// The first 16 bytes and the CRC at offset 124 will stay in the same place in all future versions,
// so that a reader can distinguish a newer file from a corrupt one.
//
// Block:
//
//	 0   4  CRC-32C of: the header's CRC (4 bytes) | the block number (8) |
//	        bytes 4–19 | body
//	 4   1  kind: 1 = entries, 2 = first piece of a large entry,
//	        3 = subsequent piece, 4 = piece of the state
//	 5   1  codec: 0 = uncompressed, 1 = S2 block format
//	 6   2  zero
//	 8   4  length of the body as stored
//	12   4  length of the body after decompression
//	16   4  number of entries that begin in this block, counting each part of a collection
//	20   …  body
//
// Because each block's CRC covers the header's CRC and the block number, a block that is out of
// place or comes from another file fails its checksum.
//
// The state is split into pieces, one per block. These blocks precede all others, because a reader
// needs the state before it processes the first entry.
//
// After decompression, the body of an entries block is a sequence of entries in the following
// format. Varints are unsigned LEB128, as written by encoding/binary.
//
//	flags 1 │ key length varint │ value length varint │ age varint
//	        │ [expiry 8] │ [kind 1] │ key │ value
//
// The flag bits are 1 if an expiry time (in Unix milliseconds) is present, 2 if a nonzero kind is
// present, 4 for the first part of a large collection, 8 for a subsequent part, and 16 for a key in a
// database above 15. The other bits are zero.
//
// The parts of a collection are consecutive, and each one repeats the key. Package store
// defines how collection values are encoded (see store.Whole and store.FirstPart). The age is the
// snapshot's index minus the entry's version. It is never negative, and it usually takes fewer
// bytes than the version itself.
//
// An entry whose encoding exceeds MaxBlockBytes is split into pieces, one per block, with the kinds
// 2, 3, 3, and so on. Every piece except the last is exactly MaxBlockBytes long.
//
// Footer:
//
//	 0   8  magic "VEGASEND"
//	 8   8  number of blocks
//	16   8  number of entries, counting each collection once
//	24   8  number of entries omitted because they had expired as of the timestamp
//	32   8  length of the file, including the footer
//	40   8  total length of all bodies after decompression
//	48   4  the header's CRC
//	52   4  CRC-32C of all the block CRCs, 4 bytes each, in order
//	56   4  zero
//	60   4  CRC-32C of bytes 0–59
//
// The footer is read before the blocks. This detects a truncated file before any entry is returned,
// and provides the exact entry count so that the table can be created at the right size. The CRC at
// offset 52 combines the block CRCs into a checksum of the whole file without requiring a second
// pass over the data.
//
// # Usage
//
// A running node periodically writes a snapshot, truncates the log, and removes old snapshots:
//
//	info, err := snapshot.Write(ctx, fs, dir, meta, table.NewView(), snapshot.WriteOptions{})
//	log.SetLowWatermark(meta.Group, joinIndex) // see JoinIndex
//	log.Truncate()
//	err = snapshot.Prune(fs, dir, meta.Group, 2, fs.Remove)
//
// To bring another node's replica up to date, the sender calls [OpenForSend], or [WriteForSend] if
// it has no suitable snapshot, and the receiver calls [Receive]. The file is transferred byte for
// byte.
//
// At startup, a node calls [Clean] and then [LoadAll], with one table per group. It then passes
// each log record to its group's raftgroup.Recovery, which decides which records to apply and
// detects missing ones.
//
// # Out of scope
//
// Package node decides when to write a snapshot and when to truncate the log. The format has no key
// index, so it does not support looking up a single key.
package snapshot

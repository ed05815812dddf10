// Package sideload keeps large collections out of the log when they move between the partitions of
// a standalone node. This lets RENAME a b run in constant time regardless of the number of
// elements: in memory, b shares the tree nodes of a, and the log records only a number that
// identifies the value.
//
// Two ops refer to such a value. In the source partition, a "lend" op assigns the number to the
// current value of a key. In the destination partition, a "take" op stores the numbered value under
// a key. The value is then written to its own file in the background:
//
//	partition of a    lend a as 7      delete a    ┐ one atomic
//	partition of b                     take 7 as b ┘ append
//	afterward         sideloaded/p…-7.snap is written in the background, in snapshot format
//
// Recovery reconstructs value 7 by replaying the source partition up to the "lend" op. If that
// partition's snapshot is newer than the op, recovery reads the file instead. A value that did not
// belong to any key before the write, such as a large SUNIONSTORE result, has no "lend" op, so its
// file is written before the entry is appended.
//
// # Invariants
//
//  1. A snapshot is published only after the values of all earlier entries are in durable files
//     ([Files.Flush]). Each partition can therefore recover from any of its snapshots, regardless
//     of which snapshots the other partitions use.
//  2. Recovery writes all missing files before it converts the partitions to Raft groups, whose
//     replicas can be replaced or removed. Only a standalone node sideloads values. Peers receive
//     its data only as a snapshot, so they never see these ops.
//  3. A file is removed only when its partition's low watermark has passed the entry that takes the
//     value, when the replica has been removed, or when the log contains no such entry.
//  4. A number is not reused as long as it appears in the log or in the directory.
//  5. A write blocks while maxUnwritten values are waiting for their files, which provides
//     backpressure.
//
// The lock order is Files.writing → Files.committing → the node's locks → Files.mu.
package sideload

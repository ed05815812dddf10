// Package sideload keeps large collections that move between the partitions of a single node out of
// its log. RENAME a b then takes the same time for any number of elements: b shares the nodes of a
// in memory, and the log gets a number instead of the elements.
//
//	partition of a    lend a as 7      delete a    ┐ one atomic
//	partition of b                     take 7 as b ┘ append
//	afterwards        sideloaded/p…-7.snap is written in the background, in the format of a snapshot
//
// Recovery finds value 7 by replaying the partition of a up to "lend". If the snapshot of that
// partition is newer, recovery reads the file. A value that no key had before the write, such as a
// large result of SUNIONSTORE, has no "lend": its file is written first.
//
// # Invariants
//
//  1. No snapshot is published before the values of all earlier entries are in durable files
//     ([Files.Flush]). So each partition can start from any of its snapshots, whichever the others
//     start from.
//  2. Recovery writes all missing files before it converts the partitions to Raft groups, whose replicas
//     can be replaced or removed. Only a standalone node sideloads values. Peers get its entries only as a
//     snapshot, so they never see these ops.
//  3. A file is removed only when the low watermark of its partition has passed the entry, when the replica
//     is gone, or when the log has no such entry.
//  4. No number is used again while the log or the directory contains it.
//  5. A write waits while maxUnwritten values have no file (backpressure).
//
// Order of locks: Files.writing → Files.committing → the node's locks → Files.mu.
package sideload

// Package datadir manages a node's data directory. It defines the directory's layout, stores the
// node's identity, locks the directory against a second server, and implements the offline check
// and repair.
//
// A data directory contains the following files. A group is a partition or the meta group.
//
//	VEGA          the manifest, which holds the node ID and the cluster ID
//	LOCK          locked while a server is running
//	FLOORS        the low watermark of each group, which is an index that the group is known to
//	              have reached and up to which its log may be truncated. The existence of this
//	              file shows that the log has been used
//	CHECKPOINT    the part of the log that the node's own recovery needs ([Checkpoint])
//	USERS         identifies the users file as of the last startup or reload (package auth)
//	STARTS        this node's startup history, and the progress it has seen from its peers (peers.Starts)
//	JOINING       whether a node that has joined a cluster is still waiting for its replicas
//	INDEXES       the search indexes, if any, that have never been fully built on this node
//	HALTED        the groups, if any, whose replicas have halted ([Dir.MarkHalted])
//	POWER         under a weak fsync policy, whether the log may have an unsynced tail, and
//	              the last power failure
//	OPERATOR      the password of the user node-operator, regenerated at every startup
//	DICTIONARY    a copy of the compression dictionary, if one is configured ([Dir.KeepDictionary])
//	log/          the segments of the write-ahead log (package wal)
//	snapshots/    snapshot files (package snapshot)
//	history/      the change log (package recorder)
//	sideloaded/   large collections that log entries refer to (package sideload)
//	IMPORT        exists while an import into the directory is in progress
//	REDIS         checksums of the Redis files that were found at the first startup ([Want.RedisFiles])
//	SAVED         the last save of Redis's snapshot file (package dumpfile)
//	damaged/      corrupt files that were moved aside by a repair, or by a server after its peers
//	              replaced a corrupt replica ([Dir.KeepDamaged]). VegaDB never deletes them
//
// # Invariants
//
//  1. When a directory is created, the manifest is written last, with an atomic rename. A directory
//     with a manifest is therefore complete, and a directory without one contains no data.
//  2. A node ID consists of 128 random bits that are generated when the directory is created. It
//     never changes, and a directory that has lost its manifest is not given a new ID
//     automatically. A directory belongs to one cluster permanently.
//  3. A directory that belongs to another program, or that has a newer format, is never modified.
//  4. A group's log is truncated only after its new low watermark is durable in FLOORS. If the
//     snapshot and the log do not reach the low watermark at the next startup, writes must
//     therefore be missing. A low watermark never decreases, but it is removed together with the
//     node's replica of the group.
//  5. If the log was used and no longer exists, Open returns [ErrLogLost], because the node's
//     acknowledged writes and its votes are lost. A crash cannot cause this state, because FLOORS
//     is created after the first log segment and before the first write is acknowledged
//     ([Dir.MarkInUse]). If FLOORS is missing too, any snapshot proves that there was a log. A
//     cluster member must then start with a new directory and a new identity. For a single node,
//     [Repair] can recover the data that is in its snapshots.
//  6. Repair does not modify a Raft replica that may have lost a vote or an acknowledged write,
//     because only a new identity is safe in that case. The groups of a node that never had peers
//     can be repaired whether or not they use Raft, because no other node relies on them.
//  7. [Check], and [Repair] without Apply, do not modify the directory. [Repair] with Apply moves
//     files aside but never deletes them, except for CHECKPOINT, which holds no data.
//  8. Corruption prevents startup only in a file that recovery needs: VEGA, FLOORS, HALTED, the log
//     from the checkpoint on, the sideloaded values that it refers to, and a snapshot that no other
//     snapshot and no peer can replace.
//
// # Text files
//
// VEGA and FLOORS are human-readable text files that consist of "key value" lines. The last line
// contains the CRC-32C of everything before it, which detects any flipped bit:
//
//	vega-directory 1
//	node 6f1c0a5e0d9b4c7795d2a3c4e5f60718
//	cluster 0b7d3f1e9a8c4d6fb1a2c3d4e5f60718
//	partitions 64
//	created 2026-01-02T03:04:05Z
//	crc32c 1a2b3c4d
//
//	vegadb-floors 1
//	group 1 48211
//	group 2 47950
//	crc32c 5e6f7a8b
//
// The number in the first line is the format version. It is checked after the checksum, so that a
// flipped bit in it is reported as corruption rather than as a newer version.
//
// Some lines are optional. The manifest of a node that was created to join a cluster has a "joined"
// line with the time. If 'vega-server recover' created the directory from the last copy of another
// cluster, a "former" line holds that cluster's ID. FLOORS contains the line "clustered yes" once a
// node that was created as a single node has become part of a larger cluster ([Dir.MarkHadPeers]).
//
// # Usage
//
//	d, err := datadir.Open(fs, "vega-data", datadir.Want{Partitions: 64, …}) // creates or opens, and locks
//	err = d.MarkInUse()             // after opening the log
//	err = d.MarkHadPeers()          // before another node relies on this one
//	err = d.SetLowWatermarks(marks) // before truncating the log
//	err = d.Close()
package datadir

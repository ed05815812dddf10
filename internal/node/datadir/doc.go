// Package datadir manages the data directory of a node: its identity, layout and lock, and its check and
// repair.
//
//	VEGA          the manifest: the ids of the node and the cluster
//	LOCK          held while a server runs
//	FLOORS        the low watermark of each group: the index up to which the log may be
//	              truncated, or that the group is known to have reached. If the file
//	              exists, the log has been used
//	USERS         which users file the node had at its last start or reload (package auth)
//	STARTS        this node's starts, and how far it has seen its peers get (peers.Starts)
//	JOINING       whether a node that has joined is still waiting for its replicas
//	INDEXES       the search indexes that have never been complete here, if there were any
//	HALTED        the groups whose replicas have halted, if there are any ([Dir.MarkHalted])
//	POWER         with a weak fsync policy: whether the log may have an unsynced end, and the last power cut
//	OPERATOR      the password of the user node-operator, new at each start
//	DICTIONARY    a copy of the compression dictionary, if one is configured ([Dir.KeepDictionary])
//	log/          the log's segments (package wal)
//	snapshots/    snapshot files (package snapshot)
//	history/      the files of the change log (package recorder)
//	sideloaded/   large collections that entries of the log refer to (package sideload)
//	IMPORT        exists while the directory is filled with the data of a Redis
//	REDIS         the checksums of the files that Redis had left at the first start ([Want.RedisFiles])
//	damaged/      files moved aside by repair, or by a server after peers replaced a damaged replica
//	              ([Dir.KeepDamaged]); VegaDB never deletes them
//
// # Invariants
//
//  1. When a directory is created, the manifest is written last, with an atomic rename. So a directory with
//     a manifest is complete, and a directory without a manifest has no data.
//  2. A node id is 128 random bits, generated with the directory. It never changes. A directory that has
//     lost its manifest does not get a new id automatically. A directory belongs to one cluster for ever.
//  3. A directory of another program, or with a newer format, is not changed.
//  4. The log of a group is truncated only after its new low watermark is durable in FLOORS. So if snapshot and
//     log do not reach the low watermark at the next start, writes are missing. A low watermark never
//     decreases. It is removed together with the node's replica of the group.
//  5. If the log was used and no longer exists, Open returns [ErrLogLost], because the node's acknowledged
//     writes and its votes are lost. A crash cannot cause this state: FLOORS is created after the first
//     segment of the log, and before the first write is acknowledged ([Dir.MarkInUse]). If FLOORS is missing
//     too, a snapshot proves that there was a log. A cluster node must then start with a new directory and a
//     new identity. For a single node, [Repair] can restore the data in its snapshots.
//  6. If a replica of a Raft group may have lost a vote or an acknowledged write, Repair does not change
//     it: only a new identity is safe. The groups of a node that never had peers can be repaired, with or
//     without Raft, because no other node relies on them.
//  7. [Check], and [Repair] without Apply, change nothing. [Repair] with Apply moves files aside and never
//     deletes them.
//
// # Text files
//
// VEGA and FLOORS are text files with "key value" lines, which people can read. The last line has the
// CRC-32C of everything before it, which detects any flipped bit:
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
// The number in the first line is the format version. It is checked after the checksum, so a
// flipped bit in it is reported as damage and not as a newer version. The manifest of a node
// that has joined a cluster has a line "joined" with the time. If 'vega-server recover' has made the
// directory from the last copy of another cluster, a line "former" has the id of that cluster.
// FLOORS has the line "clustered yes" after a node that was created as a single node
// has become a member of a larger cluster ([Dir.MarkHadPeers]).
//
// # Use
//
//	d, err := datadir.Open(fs, "vega-data", datadir.Want{Partitions: 64, …}) // creates or opens, and locks
//	err = d.MarkInUse()        // after opening the log
//	err = d.MarkHadPeers()     // before another node relies on this one
//	err = d.SetLowWatermarks(marks)   // before truncating the log
//	err = d.Close()
package datadir

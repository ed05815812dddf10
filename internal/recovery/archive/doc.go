// Package archive continuously copies a cluster's change log to object storage or a directory, so
// that the data can be recovered even if every node is lost. Each node runs an [Archiver], which
// does the uploading. A [Reader] reads the archive back for package undo, which can restore any
// point in time from it.
//
//	a := archive.New(options)
//	err := a.Claim(ctx, place) // when the setting archive changes
//	a.Start()
//
//	r, err := archive.Open(ctx, dir, "")
//	plan, err := undo.FromArchive(r).Plan(ctx, undo.Latest())
//
// # Terms
//
// A base snapshot is one of a node's regular partition snapshots, copied to the archive. A restore
// starts from a base snapshot and replays the change log records that follow it. A partition's
// newest restore point consists of its newest base snapshot and all later records.
//
// A timeline identifies one branch of a log's history. The archive has a fork if two histories have
// been uploaded to it, for example because someone started a copy of the data directories. The file
// timelines.go explains how forks are detected.
//
// # Uploading
//
// Once a second, each partition leader reads its node's change log and uploads the new records as a
// single object. A new leader lists the existing objects and resumes after the last one. Because
// all replicas hold the same records, it is harmless if uploads from an old and a new leader
// overlap. The leader of partition 0 also uploads the function libraries and, from cluster version
// 7, the users and cluster settings. It deletes expired objects as well.
//
// Every server process additionally uploads a progress report once a second. For each partition
// that the process leads, the report contains the last archived index, the log's timeline history,
// and the time up to which all writes have been archived. Readers use the reports to ignore objects
// from other timelines and to detect forks.
//
// Every five seconds, each leader checks that the objects of its partition's newest restore point
// still exist, and uploads a new base snapshot if any is missing. The leader of partition 0
// likewise replaces a lost marker (the object that names the owning cluster) and lost libraries,
// users or settings, and it reads the reports of all nodes (see survey.go).
//
// # Objects
//
//	cluster-ID.json                                       the marker: format, version, cluster_id, partitions, begun
//	progress/PROCESS                                      a report, as JSON
//	functions/REVISION-PROCESS                            the FUNCTION DUMP payload; empty if there are no libraries
//	setup/REVISION-PROCESS                                a backup.Setup, as JSON
//	requests/NODE-TIME-COUNT                              a list of changelog.Request, as JSON
//	p00003/INDEX-ORIGIN.snap                              a base snapshot
//	p00003/INDEX-ORIGIN-TIME-BYTES.base                   its [Base] descriptor, as JSON
//	p00003/START/AFTER-LAST-COMPLETE-BYTES-ORIGIN.records a changelog.Page; .events if it contains a flush or swap
//
// PROCESS identifies a server process by the timeline that it chose at startup. ORIGIN is the
// timeline of the object's last index, followed by the PROCESS that uploaded it. Each START
// directory is a chapter: a run of record objects that is small enough to be listed in one request.
// A chapter named START-born begins with the partition's very first record. Times are in Unix
// milliseconds. Except for the marker and the snapshots, every object is stored as follows:
//
//	content as an S2 block | CRC-32C of the object's path in the archive and that block, u32 little-endian
//
// # Invariants
//
//   - The archiver only reads the change log, so it never delays or fails a write.
//   - An object contains only committed records. On a single node, they are also durable.
//   - A .base descriptor is written only after its snapshot and all records up to its index. A
//     report is written only after the records that it covers.
//   - If no leader holds the next records, the archive is left with a gap and continues from a new
//     base snapshot. Reader.Read returns an error when it reaches a gap.
//   - While no log is growing, only reports are uploaded.
//   - An archive belongs to a single cluster. Two timelines never write the same object, and a
//     Reader reads only one timeline. Nothing is deleted while the archive has a fork.
//
// # Limits
//
// A node uploads at most 16 record objects and one snapshot at a time. An object holds about 4 MiB
// of records, or more if it includes a single larger record. The periodic check detects missing
// objects and truncated snapshots, but only Reader.Verify detects other corruption. A new base
// snapshot that includes part of a cross-partition transaction becomes usable only after the other
// partitions have uploaded their parts. Only the newest users and settings can be restored.
package archive

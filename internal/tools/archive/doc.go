// Package archive keeps the change log of a cluster in object storage or a directory, so that it outlasts all nodes.
// Each node runs an [Archiver]. A [Reader] is a source for package undo, which restores any moment from it.
//
//	a := archive.New(options)
//	err := a.Claim(ctx, place) // when the setting archive changes
//	a.Start()
//
//	r, err := archive.Open(ctx, dir, "")
//	plan, err := undo.FromArchive(r).Plan(ctx, undo.Latest())
//
// The leader of a partition reads its node's change log once a second, and uploads the new records as one object. A new
// leader lists the objects, and continues after the last one. All replicas have the same records, so uploads that
// overlap do no harm. A base snapshot is one of the node's snapshots. The leader of partition 0 uploads the
// function libraries, and deletes old objects.
//
// Each process also uploads a report once a second. For each partition that it leads, this has the last archived
// index, the timelines of the log, and the time up to which the archive has all writes. Readers take only the objects
// of these timelines. The reports also show a fork: see timelines.go.
//
// Every five seconds, each leader looks for the objects of its partition's newest restore point: the newest
// base snapshot and the records after it. If one is lost, it uploads a new base snapshot. The leader of partition 0
// replaces a lost marker and lost functions, and reads all reports (survey.go).
//
// # Objects
//
//	cluster-ID.json                                       format, version, cluster_id, partitions, begun
//	progress/PROCESS                                      a report, as JSON
//	functions/REVISION-PROCESS                            the payload of FUNCTION DUMP; empty: no libraries
//	requests/NODE-TIME-COUNT                              a list of changelog.Request, as JSON
//	p00003/INDEX-ORIGIN.snap                              a snapshot
//	p00003/INDEX-ORIGIN-TIME-BYTES.base                   its [Base], as JSON
//	p00003/START/AFTER-LAST-COMPLETE-BYTES-ORIGIN.records a changelog.Page; .events if it has a flush or a swap
//
// PROCESS is the timeline that a process has drawn at its start. ORIGIN is the timeline of the object's last index,
// and the PROCESS that has uploaded it. A folder START is a chapter, which fits into one listing. START-born begins
// with the partition. Times are unix ms. All objects but the first and the snapshots have this form:
//
//	content as an S2 block | CRC-32C of the object's path in the archive and that block, u32 little-endian
//
// # Invariants
//
//   - The archiver only reads the change log, so it never delays or fails a write.
//   - An object has only records that are committed, and on a single node durable.
//   - A .base appears after its snapshot, and after the records up to its index. A report appears after the records
//     that it names.
//   - If no node that leads has the next records, the archive gets a gap and a new base snapshot. Reader.Read
//     reports a gap.
//   - Only reports are uploaded while no log grows.
//   - An archive belongs to one cluster. Two timelines never write the same object, and a Reader has only one.
//     Nothing is deleted while the archive has a fork.
//
// # Limits
//
// A node uploads 16 objects of about 4 MiB at a time, or of one larger record, and one snapshot. A check finds lost
// objects and truncated snapshots, but only Reader.Verify finds other damage. A new base snapshot that has a part of a
// transaction serves only when the other partitions have uploaded theirs. Users and settings are not archived.
package archive

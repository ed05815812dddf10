// Package archive keeps the history of a cluster in object storage or a directory, so that it outlasts all nodes.
// Each node runs an [Archiver]. A [Reader] is a source for package undo, which restores any moment from it.
//
//	a := archive.New(options)
//	err := a.Claim(ctx, place) // when the setting archive changes
//	a.Start()
//
//	r, err := archive.Open(ctx, dir)
//	plan, err := undo.FromArchive(r).Plan(ctx, undo.Latest())
//
// The leader of a partition reads its node's history once a second, and uploads the new records as one object. A new
// leader lists the objects, and continues after the last one. All replicas have the same records, so uploads that
// overlap do no harm. A base is one of the node's snapshots. The leader of partition 0 uploads the function libraries,
// and deletes old objects.
//
// # Objects
//
//	cluster-ID.json                                 format, version, cluster_id, partitions, begun
//	functions/REVISION                              the payload of FUNCTION DUMP; empty: no libraries
//	requests/NODE                                   a list of history.Request, as JSON
//	p00003/INDEX-NODE.snap                          a snapshot
//	p00003/INDEX-NODE-TIME-BYTES.base               its [Base], as JSON
//	p00003/START/AFTER-LAST-TIME-BYTES-NODE.records a history.Page; .events if it has a flush or a swap
//
// A folder START is a chapter. It keeps the listing of a new leader short. START-first follows a gap, or begins
// the archive, and START-born begins with the partition. Times are unix ms. All objects but the first and the snapshots
// have this form:
//
//	content as an S2 block | CRC-32C of the object's path in the archive and that block, u32 little-endian
//
// # Invariants
//
//   - The archiver only reads the history, so it never delays or fails a write.
//   - An object has only records that are committed, and on a single node durable.
//   - A .base appears after its snapshot, and after the records up to its index.
//   - If no node that leads has the next records, the archive gets a gap and a new base. Reader.Read reports a gap.
//   - Nothing is uploaded while no log grows.
//   - An archive belongs to one cluster, and to one history: uploads end if the log has lost archived writes.
//
// # Limits
//
// A node uploads 16 objects of about 4 MiB at a time, or of one larger record, and one snapshot. A reader cannot
// tell that the newest objects of a partition were deleted: they look like writes that were never uploaded.
// Users and settings are not archived.
package archive

// Package recorder maintains the change log for a node's replicas. The change log describes the
// effect of every applied entry as a changelog.Record, and is the basis of undo and point-in-time
// restore. It is stored in its own files, separate from the write-ahead log. Each replica of a
// partition records independently, and all of them produce the same records.
//
// A [Recorder] manages the whole node's change log, and a [Track] is the part that belongs to one
// partition:
//
//	r, err := recorder.Open(options)
//	t := r.Track(partition)
//	err = t.Apply(group, table, entry, sink) // instead of statemachine.Group.Apply
//	go r.Run(ctx)                            // after recovery
//	page, err := t.Read(after, nil)
//
// Apply only appends to a memory buffer. A background goroutine writes the buffers to disk within a
// second, without calling fsync.
//
// # Files
//
// A file starts out open and is later sealed, which means that it is synced and renamed after the
// range of indexes it contains (see changelog.FileName). [Open] deletes any unsealed files, because
// replaying the write-ahead log records their entries again. As a result, startup does not read any
// record file, and never encounters one that was truncated by a crash.
//
// A restore starts from a base snapshot and applies the records that follow it. The node's regular
// snapshots serve as base snapshots. When the node no longer needs a snapshot, the snapshot is
// retired: it is moved to the change log's directory instead of being deleted (bases.go).
//
// # Invariants
//
//   - A file contains every record in its index range. Entries that could not be recorded form a
//     gap between two files, and Read reports the gap if any of those entries changed data. Gaps
//     are caused by a full or slow disk, by installing a snapshot from the leader, and by
//     retention.
//   - A file is sealed only after the write-ahead log is durable up to the file's last index, so
//     its indexes cannot be reassigned to other writes after a power failure. An open file may be
//     ahead of the write-ahead log, so a reader must wait until the log is safe up to the records
//     it has read.
//   - Track.Seal is called before every snapshot, so replaying the log can always recreate the
//     records that are not sealed.
//   - The change log never fails or delays a write. It leaves part of the disk free, and deletes
//     its oldest files before the write-ahead log would run out of space. trim.go describes the
//     deletion order.
//   - Every snapshot starts a new file (Track.Cut), so the files before a base snapshot can be
//     deleted without affecting restores from that snapshot.
//
// # Lock order
//
//	the partition's lock → Track.mu → burst.mu
//	Recorder.trimming → Track.io → Track.mu
//	Track.sealing → Track.io
//
// Track.mu is never held during I/O. Files are written with the partition's lock held only during
// recovery.
package recorder

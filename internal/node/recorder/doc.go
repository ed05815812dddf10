// Package recorder keeps the change log of a node's replicas: for each applied entry a changelog.Record, in separate
// files. The replicas of a partition record independently, and get the same records.
//
//	r, err := recorder.Open(options)
//	t := r.Track(partition)
//	err = t.Apply(group, table, entry, sink) // instead of statemachine.Group.Apply
//	go r.Run(ctx)                            // after recovery
//	page, err := t.Read(after, nil)
//
// Apply only appends to a buffer. A goroutine writes the buffers within a second, without an fsync.
//
// # Files
//
// A file is open, and later sealed: synced, and renamed to the range of indexes that it has (changelog.FileName).
// Open deletes the open files, because the replay of the log records their entries again. So a start reads no
// file, and never finds one that a crash has cut short.
//
// The node's snapshots are the base snapshots of a restore. Old ones move here, instead of being deleted (bases.go).
//
// # Invariants
//
//   - A file has all records of its range. What could not be recorded lies between two files, and Read reports
//     that gap if it has a change. Causes: a full or slow disk, a snapshot from the leader, and the retention.
//   - A file is sealed only when the log is durable up to its end. So a power cut cannot give its indexes to
//     other writes. An open file may be ahead of the log: a reader must wait until the log is safe.
//   - Track.Seal precedes each snapshot. So a replay of the log can create every record again that is not sealed.
//   - The change log never fails or delays a write. It leaves a part of the disk free, and gives up its oldest
//     files before the log would lack space. trim.go has the order.
//   - A file ends at each snapshot (Track.Cut). So the files before a base snapshot can be deleted without harm
//     to it.
//
// # Order of locks
//
//	the partition's lock → Track.mu → burst.mu
//	Recorder.trimming → Track.io → Track.mu
//	Track.sealing → Track.io
//
// Track.mu is never held during I/O. Only recovery writes files with the partition's lock held.
package recorder

// Package undo reconstructs an earlier state of a cluster from its change log. It implements
// vega-client history and vega-client undo.
//
//	past, err := undo.Open(ctx, client)
//	events, err := past.Events(ctx)                 // flushes and swaps
//	plan, err := past.Plan(ctx, events[0].Before()) // or undo.At(time)
//	manifest, err := plan.Write(ctx, dir, undo.Selection{}, backup.Options{})
//
// The change log of each partition consists of records of its writes, and of base snapshots from
// which those records can be replayed. The target is the point to restore: a time, or the moment
// just before a flush, a swap or a particular write.
//
// # The cut
//
// The cut is the position in each partition's log up to which records are replayed. To find it,
// Plan starts each partition at its newest base snapshot before the target. A changelog.Merger then
// scans the records, and stops each partition before its first record after the target. It also
// stops a partition before any transaction that another participating partition cannot reach.
//
// Base snapshots are taken at different times, so one of them may contain part of a transaction
// whose other parts are after the cut. Plan scans beyond the cut to detect this, and then starts
// over with an older base snapshot. An archive may not contain those other parts at all, so each of
// its base snapshots records how far the other partitions must reach (see FromArchive).
//
// # Memory
//
// Write replays one partition at a time. It loads only the selected keys and the keys from which
// they were derived, for example by RENAME or SWAPDB (needs.go). Large values of other keys are
// skipped without being read into memory, except in an archive's records. Keys are freed as they
// expire, and most keys that will have expired by the time the state is used are skipped entirely
// (expiry.go).
//
// Peak memory usage is therefore the largest size that one partition's needed keys reached between
// the base snapshot and the cut. A partition that was split off after its parent's base snapshot
// starts from a copy of the parent's keys, so it needs memory for both. If Past.FreeMemory reports
// too little memory, the replay stops with ErrMemory.
//
// # Invariants
//
//   - The state contains each transaction entirely or not at all, and contains a prefix of each
//     partition's writes.
//   - The state contains no write whose log time is after the target. Just before the target,
//     writes to different partitions may be ordered differently than in real time. The difference
//     is bounded by the skew between the leaders' clocks, or by how long a transaction waited for a
//     partition. If a clock was set back, the same time may have occurred twice, and the state may
//     correspond to either occurrence.
//   - The state before a flush or a swap contains exactly the writes that preceded it.
//   - A gap in the log between a base snapshot and the target is an error, in which case Write does
//     not leave a backup behind.
//   - If a base snapshot cannot be read, Write falls back to another replica's snapshot or to an
//     older one.
//
// # After the cut
//
// Plan.Deletions reads the rest of the log, to tell a key that was lost and written again from a key
// that was merely updated.
//
// # Single keys
//
// Past.History lists the changes to one key, and Plan.Value returns its value. A key maps to the
// same slot in every database, so History needs to read only the key's partition, and that
// partition's ancestors up to their splits. The same is true of a plan for a time that is
// restricted with Target.Only, apart from the check for a former standby. History reports gaps in
// the log and continues after them.
//
// The nodes filter out most unrelated records (changelog.Search), and Filter decides which of the
// remaining commands count as changes. Write.Before returns the target that reverts a change, and
// Past.Reverted recognizes a write that was made by an earlier undo.
//
// # Retention
//
// Nodes normally reject requests for records that are older than the history setting. This package
// is exempt, because its base snapshots are older than its target, so the caller must enforce the
// limit by checking Past.Allows. The caller should then call Past.Retain, because its own writes
// could otherwise push the base snapshot out of the change log.
//
// # Limitations
//
// The change log does not include function libraries, users or settings. The resulting backup
// contains the newest libraries, and the setup that the caller passes in backup.Options.
package undo

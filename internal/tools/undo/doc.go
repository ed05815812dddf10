// Package undo makes an earlier state of a cluster from its change log. It implements vega-client
// history and undo.
//
//	past, err := undo.Open(ctx, client)
//	events, err := past.Events(ctx)                // flushes and swaps
//	plan, err := past.Plan(ctx, events[0].Before()) // or undo.At(time)
//	manifest, err := plan.Write(ctx, dir, undo.Selection{}, backup.Options{})
//
// # The cut
//
// Each partition begins with its newest base snapshot before the target. A changelog.Merger then passes
// over the records, and stops each partition before its first record after the target. It also stops a
// partition before a transaction that another one cannot reach. The place where it ends is the cut.
//
// The base snapshots are from different moments. So one of them may have a part of a transaction whose other parts are
// after the cut. Plan looks beyond the cut for that, and then begins again with an older base snapshot. An archive may
// lack these parts, so its base snapshots record how far the other partitions must reach (FromArchive).
//
// # Memory
//
// Write replays one partition at a time. It loads only the selected keys and the keys that they were derived from, for
// example by RENAME or SWAPDB (needs.go). It skips large values of other keys without reading them into memory, except
// in the records of an archive, and frees keys as they expire. It also skips most keys that expire before the state is
// used (expiry.go). So its peak is the largest size that the needed keys of a partition had between the base snapshot
// and the cut. A partition that was split off after its parent's base snapshot begins with a copy of the parent's
// keys, and needs the memory of both. If Past.FreeMemory runs out, the replay stops with ErrMemory.
//
// # Invariants
//
//   - The state has each transaction whole or not at all, and a prefix of the writes of each partition.
//   - It has no write with a log time after the target. Writes to different partitions within the last
//     moments before it may be in another order than in real time, by as much as the leaders' clocks differ,
//     or as long as a transaction has waited for a partition.
//     After a clock was set back, a time may have occurred twice. The state is then that of either moment.
//   - The state before a flush or a swap has exactly the writes before it.
//   - A gap between a base snapshot and the target is an error. Write then leaves no backup.
//   - Instead of a base snapshot that cannot be read, Write takes that of another replica, or an older one.
//
// # One key
//
// Past.History lists the changes of a key, and Plan.Value returns its value. A key has the same slot in all databases,
// so History reads only its partition, and that partition's ancestors up to their splits. So does the plan for a time
// with Target.Only, except for the check for a former standby. History continues after a gap, and reports it.
// The nodes leave out most other records (changelog.Search), and Filter decides which commands count as changes.
// Write.Before is the target that reverts a change, and Past.Reverted recognizes the result of an earlier undo.
//
// # The age of a target
//
// The nodes refuse records that are older than the setting history, except to this package, because
// its base snapshot is older than its target. So a caller first checks Past.Allows. It then calls Past.Retain,
// because its own writes could push the base snapshot out of the change log.
//
// # Left out
//
// The change log has no function libraries, users or settings. A backup gets the newest libraries.
package undo

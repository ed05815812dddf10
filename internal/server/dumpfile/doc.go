// Package dumpfile keeps Redis's snapshot file, usually dump.rdb, up to date on a server that runs
// in Redis's place. Backup jobs copy that file, and Redis loads it if the operator goes back, so it
// is written whenever Redis would write it: for SAVE and BGSAVE, on the schedule of the save
// setting, and after FLUSHALL. A durable node also writes it at shutdown, even without a schedule.
//
// A [File] wraps the node's snapshots. A command first calls [File.Check], and then uses the File
// in place of the snapshots if [File.InUse] returns true. A save takes these steps:
//
//  1. For SAVE and BGSAVE, it waits for the node's own snapshots, so that the export cannot use up
//     their disk space.
//  2. It fails if somebody has restored the file (see [Verify]). If the file is still the one that
//     was imported, it copies it to dump.rdb.imported-HASH. This is also attempted at startup,
//     because a client may overwrite the file with an export.
//  3. It exports the data to temp-dump.rdb, syncs that file, and renames it to dump.rdb.
//  4. It records the save in the data directory (see [LastSave]).
//  5. At the shutdown of a durable node, it copies the file to appendonly.aof, and renames Redis's
//     own append-only files (see appendonly.go).
//
// # Invariants
//
//   - The file is always complete, and a file that VegaDB did not write is never lost.
//   - The time of the last save changes only after the new file is durable.
//   - The files pass Verify after a crash at any step, so startup needs no recovery, except to
//     remove the temporary file.
//   - Disk operations run on their own goroutines, so a hung disk cannot block a snapshot, and it
//     delays a shutdown only by Node.Patience.
//
// See docs/design/deployment.md.
package dumpfile

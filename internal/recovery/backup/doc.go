// Package backup takes a consistent backup of a running cluster and reads it back. It implements
// the vega-client backup command. Backups are stored in a [Folder], which is either a local
// directory or a prefix in object storage.
//
//	dir := backup.Local(vfs.OS(), "backup-monday") // or s3.Open
//	manifest, err := backup.Take(ctx, client, dir, backup.Options{})
//	b, err := backup.Open(dir)
//	problems, err := b.Verify(ctx, nil)
//	for entry, err := range b.All(ctx) { … }
//
// # Layout
//
//	BACKUP.json               the manifest; exists only if the backup is complete
//	BACKUP.partial.json       the manifest of an incomplete backup
//	partition-00000.snap      one snapshot per partition, as written by its leader
//	…                         (see package snapshot)
//	partition-00007.snap.tmp  a file that is still being received (local directories only)
//
// The manifest is a JSON object with these fields:
//
//	format            "vega-backup"
//	version           1, or 2 if there are keys in a database above 15; readers reject higher versions
//	cluster_id        the cluster ID, as 32 hexadecimal digits
//	epoch             the topology epoch when the backup started
//	partitions        the number of partitions, each of which has one file
//	begun, completed  RFC 3339 times
//	moment            the point in time that all files reflect; omitted if their times differ
//	token             identifies the snapshots on the nodes; only in an incomplete backup
//	program           the name and version of the tool that took the backup
//	entries, bytes    totals over all files
//	files             for each file: partition, name, index (in the partition's log), entries,
//	                  bytes, sha256 and taken (a time)
//	version_offset    the number added to log indexes to form key versions; omitted if 0
//	functions         the function libraries, if any, as a base64 FUNCTION DUMP payload
//	setup             the users and cluster settings, if they could be read; see [Setup]
//
// # Invariants
//
//   - A folder that contains BACKUP.json contains every partition. Each file is fully verified
//     after it is written, and BACKUP.json appears only once everything is durable. An interrupted
//     Take therefore leaves no BACKUP.json.
//   - All files reflect the same point in time, called the backup's moment. It includes every write
//     that was acknowledged before the backup began.
//   - Take never overwrites a complete backup, or files that do not belong to a backup.
//   - Reading a backup verifies everything: each file's size and SHA-256, the cluster, partition
//     and index in its header, and the snapshot format's own checksums.
//   - TakeNext removes old backups only after the new one is complete. A crash during removal
//     leaves a backup that is marked incomplete, never one that is corrupt.
//
// # Writing backups
//
// [Take] writes a backup or resumes an interrupted one. [TakeNext], meant for scheduled jobs, adds
// a backup to a series and removes the oldest ones, and [Manifest.Metrics] describes the result for
// Prometheus. [Stream] sends a backup as a tar archive, which the console offers for download.
// [Compose] builds a backup from entries that do not come from a running cluster.
//
// # Reading backups
//
// [Open] reads the manifest, [Backup.Verify] checks all files, and [Backup.All] iterates over the
// entries, which can be restored into a cluster with any number of partitions. [Backup.Load] loads
// them directly into the tables of a new node.
//
// [Scan] reads the entries of a running cluster without storing a backup, and [WriteRDB] converts
// them to a Redis RDB file without holding large collections in memory.
//
// # Limitations
//
// A backup does not include client sessions. Incremental backups are not supported.
package backup

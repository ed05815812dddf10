// Package backup writes a backup of a running cluster to a Folder, and reads it back. It implements
// vega-client backup.
//
//	dir := backup.Local(vfs.OS(), "backup-monday") // or s3.Open
//	manifest, err := backup.Take(ctx, client, dir, backup.Options{})
//	b, err := backup.Open(dir)
//	problems, err := b.Verify(ctx, nil)
//	for entry, err := range b.All(ctx) { … }
//
// # The directory
//
//	BACKUP.json           the manifest; exists only if the backup is complete
//	BACKUP.partial.json   the manifest of an incomplete backup
//	partition-00000.snap  one snapshot file for each partition, as written by
//	…                     its leader: see package snapshot
//	partition-00007.snap.tmp  a file that is being received; not in object storage
//
// The manifest is JSON:
//
//	format       "vega-backup"
//	version      1; a reader refuses a higher one
//	cluster_id   id of the cluster, 32 hexadecimal digits
//	epoch        epoch of the topology at the start
//	partitions   number of partitions; each has a file
//	begun, completed   times, RFC 3339
//	moment       the time that all files show; missing if they show different times
//	token        only in an incomplete backup: the name of its snapshots on the nodes
//	program      name and version of the program
//	entries, bytes     sums over the files
//	files        a list: partition, name, index (of the partition's log), entries,
//	             bytes, sha256, taken (a time)
//	version_offset   versions of keys were log indexes plus this number; missing if it is 0
//	functions    the function libraries, if there are any: the payload of FUNCTION DUMP in base64
//
// # Invariants
//
//  1. A directory with BACKUP.json contains every partition. Each file was completely verified after
//     writing, and everything was durable before BACKUP.json got its name. If Take is interrupted, the
//     directory has no BACKUP.json.
//
//  2. All files show the cluster at one moment, after every write that was acknowledged before the backup
//     began.
//
//  3. Take never overwrites a complete backup, or files that do not belong to a backup.
//
//  4. Reading verifies everything: the size and SHA-256 of each file, the cluster, partition and index in
//     its header, and the checksums of the snapshot format.
//
//  5. TakeNext removes old backups only after the new one is complete. A crash while it removes one leaves an
//     incomplete backup, never a damaged one.
//
// # Use
//
// [Take] writes a backup, or resumes an interrupted one. [TakeNext] writes one of a series and
// removes old ones, for timers; [Manifest.Metrics] describes it for Prometheus. [Stream] sends
// one as a tar archive, for the console. [Open] reads the manifest, [Backup.Verify] checks all
// files, and [Backup.All] iterates over the entries. They can be restored into a cluster with any
// number of partitions, and [Backup.Load] fills the tables of a new node. [Scan] reads the entries of a
// running cluster without a copy, and [WriteRDB] makes a snapshot file for Redis of them, without
// holding a large collection in memory. [Compose] writes a backup of other entries.
//
// # Left out
//
// A backup does not contain client sessions, nor the settings and users of the cluster. There are no
// incremental backups.
package backup

// Package importer fills the empty tables of a new node from a backup, or from a snapshot file (RDB) of Redis or
// Valkey. The entries do not pass through the log: they all get the version Index, and the caller makes them durable
// by writing a snapshot of each table.
//
// For an RDB file, the calling goroutine divides the file into values and sorts them by partition. The workers
// decode the values and store them:
//
//	file ─▶ divide ─▶ one batch for each partition ─▶ workers ─▶ tables
//
// With a memory limit, the batches are a small share of it. The calling goroutine stores larger values itself, so
// only one of them is in memory twice. It reads a list, set, sorted set, hash or stream in parts.
//
// A backup has a file for each of its partitions, and these are read in parallel. It may have another number of
// partitions than the new node.
//
// Run waits for all its goroutines. The package has no locks; the tables lock their own stripes.
package importer

// Package importer fills the empty tables of a new node from a backup or from a Redis or Valkey
// snapshot (an RDB file). The imported entries bypass the log. They are all given the version
// Index, and the caller makes them durable by writing a snapshot of each table.
//
// For an RDB file, the calling goroutine splits the file into encoded values and collects them in
// one batch per partition. Worker goroutines decode the values in each batch and store them:
//
//	file ─▶ split into values ─▶ one value batch per partition ─▶ workers ─▶ tables
//
// If the node has a memory limit, the batches use only a small share of it. The calling goroutine
// stores larger values itself, so at most one large value is in memory twice, in encoded and
// decoded form. It reads a large list, set, sorted set, hash or stream incrementally.
//
// If an RDB file does not fit, the import leaves out keys that the node's eviction policy covers.
// If that is not enough, it fails with the amount of memory that the whole file needs. See fit.go.
//
// A backup consists of one file per partition, and these files are read in parallel. The backup's
// partition count may differ from the new node's.
//
// Run waits for all goroutines that it starts. The package's locks are acquired before those of
// the evictor and the tables.
package importer

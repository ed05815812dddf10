// Package snapshot is step 6 of the course. It keeps the log from step 5 short.
//
// A log grows with every write, even if all writes change the same key. A snapshot is a file that
// contains the table as it was after a particular write. Once the snapshot exists, the log up to
// that write is no longer needed. Recovery loads the snapshot and replays only the rest of the log.
//
// The file format reuses the encoding from step 1. It contains one frame per key, each holding a
// Put. Numbers are big-endian.
//
//	| index of the last write, 8 bytes | frame | frame | ... | CRC-32 of all bytes before it, 4 bytes |
//
// The power can fail between any two operations, so the package follows one rule: remove old data
// only after the new data is durable. This applies both to the previous snapshot and to the log.
package snapshot

// Package snapshot is step 6: it keeps the log of step 5 short.
//
// A log grows with every write, even if all writes change the same key. A snapshot is a file with the table
// as it was after one write. The log up to that write is then no longer needed. Recovery loads the snapshot,
// and replays only the rest.
//
// The file reuses step 1. It has a frame with a Put for each key, and the numbers are big-endian:
//
//	| index of the last write, 8 bytes | frame | frame | ... | CRC-32 of all bytes before it, 4 bytes |
//
// The power may fail between any two operations. So there is one rule: the old data is removed only when the
// new data is durable. It holds for the previous snapshot, and for the log.
package snapshot

// Package buffers is the pool of large byte slices that a request uses on its way from the socket
// to the log and to other nodes.
//
// The data lives outside Go's heap, so that heap has only a few megabytes. Allocating a buffer for
// each large request would start a garbage collection every few requests, and the runtime would
// return its pages to the operating system and fault them in again.
//
//	b := buffers.Get(n)
//	b = append(b, value...)
//	… use b …
//	buffers.Put(b)
//
// # Ownership
//
// A buffer that is returned too early shows one client's data to another. So every buffer has
// exactly one owner, and only the owner returns it. Anyone else may use the buffer only during the
// call that passes it. An owner that is unsure whether others still use a buffer, for example after
// an error, leaves it to the garbage collector. docs/decisions/0109 lists the owners.
//
// With the build tag invariants, Put and Reset overwrite buffers of every size. So a late reader sees
// nonsense, and the race detector reports it. A write to an idle buffer, or a second Put, causes a panic.
//
// # Memory
//
// The owner accounts for a buffer in use, by its capacity. The process has one pool, whose idle
// buffers stay within a limit that a server takes from the unused part of buffer-limit: see [Trim].
package buffers

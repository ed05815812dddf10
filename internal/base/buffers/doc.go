// Package buffers pools the large byte slices that carry a request from the socket to the log and
// to other nodes.
//
// Stored data lives outside the Go heap, so the heap is only a few megabytes in size. Without a
// pool, allocating a buffer for each large request would trigger a garbage collection every few
// requests, and the runtime would keep releasing pages to the operating system only to fault them
// back in.
//
//	b := buffers.Get(n)
//	b = append(b, value...)
//	… use b …
//	buffers.Put(b)
//
// # Ownership
//
// Returning a buffer to the pool too early can expose one client's data to another. To prevent
// this, every buffer has exactly one owner, and only the owner may return it. Other code may use
// the buffer only for the duration of the call in which it is passed. If the owner cannot be sure
// that nothing else is using the buffer, for example after an error, it leaves the buffer to the
// garbage collector. docs/design/protocol.md lists the owners.
//
// Building with the invariants tag helps to catch mistakes. [Put] and [Reset] then overwrite
// buffers of every size with a poison value, so a read after Put sees garbage and is reported by
// the race detector. Writing to an idle buffer or calling Put twice causes a panic.
//
// # Memory accounting
//
// While a buffer is in use, its owner accounts for its full capacity. Idle buffers are held in a
// single process-wide pool. A server limits the size of that pool based on the unused part of
// buffer-limit; see [Trim].
package buffers

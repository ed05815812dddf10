package config

// programBytes is the memory of the program itself: its code, the Go runtime, and the tables and
// buffers of a process without data and clients. codeBytes is the part above the garbage
// collector's soft limit: the code, and garbage that a busy processor collects late.
const (
	programBytes = 128 << 20
	codeBytes    = 80 << 20
)

// MostMemory returns the most resident memory of a single node in bytes, if it has a memory-limit.
// docs/operations.md explains the formula, and what a cluster adds.
func (c *Server) MostMemory() int64 { return 2*c.MemoryLimit + c.HeapBytes() + codeBytes }

// HeapBytes returns the part of MostMemory that Go's garbage collector manages. The log has two
// queues: one is filled while the other is written. Each takes at least one write of any size.
func (c *Server) HeapBytes() int64 {
	const most = maxSize / 4 // so that no sum overflows
	return min(c.BufferLimit, most) + 2*max(c.LogQueueBytes, c.MaxValueBytes) + programBytes - codeBytes
}

// HeapBytes is Server.HeapBytes for a router, which has no log.
func (r *Router) HeapBytes() int64 {
	front := Server{BufferLimit: r.Front.BufferLimit}
	return front.HeapBytes()
}

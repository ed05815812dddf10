package config

// programBytes is the memory of the program itself: its code, the Go runtime, and the tables and
// buffers of a process without data and clients. codeBytes is the part above the garbage
// collector's soft limit: the code, and garbage that a busy processor collects late.
const (
	programBytes = 128 << 20
	codeBytes    = 80 << 20
)

// MostMemory returns the most resident memory of a single node in bytes, if it has a memory-limit.
// docs/operations.md explains the terms.
func (c *Server) MostMemory() int64 { return 2*c.MemoryLimit + c.HeapBytes() + codeBytes }

// MostClusterMemory is MostMemory for a node of a cluster that has one slow peer.
func (c *Server) MostClusterMemory() int64 {
	const replicationQueues = 10
	raftLogs := min(c.MemoryLimit/8, maxRaftLogBytes)
	return c.MostMemory() + raftLogs + replicationQueues*max(c.LogQueueBytes, minQueueBytes)
}

const (
	minQueueBytes   = 4 << 20   // of a queue for the messages between nodes
	maxRaftLogBytes = 256 << 20 // that all Raft groups keep in memory for slow followers
)

// HeapBytes returns the part of MostMemory that Go's garbage collector manages. The log has two
// queues: one is filled while the other is written. Each takes at least one write of any size.
func (c *Server) HeapBytes() int64 {
	const most = maxSize / 4 // so that no sum overflows
	buffers := min(c.BufferLimit, most)
	idleBuffers := buffers / 4
	changeLog := min(4*max(c.LogQueueBytes, minQueueBytes), 128<<20)
	return buffers + idleBuffers + 2*max(c.LogQueueBytes, c.MaxValueBytes) + changeLog + programBytes - codeBytes
}

// FitContainer lowers the limits that were not set, so that MostClusterMemory fits into a container
// of this size in bytes. The data gets what the other limits leave, but at least an eighth. A standalone node gets
// the same limits, because it may become a cluster.
func (c *Server) FitContainer(bytes int64, from Origins) {
	c.FitBuffers(bytes/8, from)
	lowerDefault(&c.LogQueueBytes, from["log-queue-bytes"], max(bytes/128, minQueueBytes))
	if c.MemoryLimit == 0 {
		left := bytes - c.MostClusterMemory()
		// The data counts twice, and the Raft logs add an eighth of it, up to their maximum.
		c.MemoryLimit = max(left/17*8, (left-maxRaftLogBytes)/2, bytes/8)
	}
}

// FitBuffers lowers buffer-limit to a number of bytes, and the limits that must fit into it. It changes only
// settings that were not set, and leaves room for the others.
func (c *Server) FitBuffers(bytes int64, from Origins) {
	lowerDefault(&c.MaxValueBytes, from["max-value-bytes"], bytes/requestCopies)
	lowerDefault(&c.OutputLimit, from["output-limit"], max(bytes/2, c.MaxValueBytes+queryOverheadBytes))
	lowerDefault(&c.BufferLimit, from["buffer-limit"], max(bytes, c.OutputLimit, requestCopies*c.MaxValueBytes))
}

// lowerDefault goes by the origin of a setting, because a user may have chosen the same value as the default.
func lowerDefault(setting *int64, origin Origin, to int64) {
	if origin == FromDefault {
		*setting = min(*setting, to)
	}
}

// HeapBytes is Server.HeapBytes for a router, which has no log.
func (r *Router) HeapBytes() int64 {
	front := Server{BufferLimit: r.Front.BufferLimit}
	return front.HeapBytes()
}

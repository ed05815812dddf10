package config

const (
	defaultBufferLimit = 1 << 30

	runtimeBytes  = 48 << 20 // Go's memory in a process without data and clients, with room for garbage
	minQueueBytes = 4 << 20  // of a queue for the messages between nodes
)

// HeapBytes returns the most memory that these settings let Go's runtime use. The log has two
// queues: one is filled while the other is written. Each takes at least one write of any size.
func (c *Server) HeapBytes() int64 {
	const most = maxSize / 4 // so that no sum overflows
	buffers := min(c.BufferLimit, most)
	idleBuffers := buffers / 4
	changeLog := min(4*max(c.LogQueueBytes, minQueueBytes), 128<<20)
	return buffers + idleBuffers + 2*max(c.LogQueueBytes, c.MaxValueBytes) + changeLog + runtimeBytes
}

// FitContainer adapts the limits that were not set to a container of this size in bytes. The data gets 60 % of
// 256 MiB, 70 % of 512 MiB, and 75 % from 1 GiB on, and less in a cluster. All other consumers share the rest: see
// package footprint.
func (c *Server) FitContainer(bytes int64, from Origins) {
	c.FitBuffers(bytes/8, from)
	lowerDefault(&c.LogQueueBytes, from["log-queue-bytes"], max(bytes/128, minQueueBytes))
	if c.MemoryLimit == 0 {
		rest := max(bytes/4, bytes/5+50<<20)
		if c.HasPeers() { // a leader learns late that a follower is short of memory
			const queuesInFlight = 6
			rest += queuesInFlight * c.LogQueueBytes
		}
		c.MemoryLimit = max(bytes-rest, bytes/8)
	}
}

// FitBuffers lowers BufferBase to a number of bytes, and the limits that must fit into it. It changes only
// settings that were not set, and leaves room for the others.
func (c *Server) FitBuffers(bytes int64, from Origins) {
	lowerDefault(&c.MaxValueBytes, from["max-value-bytes"], bytes/requestCopies)
	lowerDefault(&c.OutputLimit, from["output-limit"], max(bytes/2, c.MaxValueBytes+queryOverheadBytes))
	if from["buffer-limit"] == FromDefault {
		c.containerBuffers = bytes
	}
}

// BufferBase returns the size from which caches, stored replies and the number of connections get their limits. They
// cannot return memory on demand, so they must not borrow it. It is buffer-limit, or a part of the container if
// buffer-limit was not set.
func (c *Server) BufferBase() int64 {
	if c.containerBuffers == 0 || c.BufferLimit != defaultBufferLimit {
		return c.BufferLimit
	}
	return min(c.BufferLimit, max(c.containerBuffers, c.OutputLimit, requestCopies*c.MaxValueBytes))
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

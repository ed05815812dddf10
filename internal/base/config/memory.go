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

// Memory describes the memory that a process may use.
type Memory struct {
	// Bytes is the memory limit of the process, or else the physical memory of the machine.
	Bytes int64
	// Dedicated is true if someone chose that size for this process, as with a cgroup.
	Dedicated bool
}

// FitMemory adapts the limits that were not set to the memory of the process. It must run before
// Validate.
//
// Dedicated memory says how large the node is meant to be, so it also sets the limits that clients
// notice. The data then gets 60 % of 256 MiB, 70 % of 512 MiB, and 75 % from 1 GiB on, and less in
// a cluster. The size of a machine says nothing like that, so there the data may grow as far as
// the budget allows (package footprint), and values keep their maximum size.
func (c *Server) FitMemory(m Memory, from Origins) {
	c.FitBuffers(m, from)
	lowerDefault(&c.LogQueueBytes, from["log-queue-bytes"], max(m.Bytes/128, minQueueBytes))
	if m.Dedicated && c.MemoryLimit == 0 {
		rest := max(m.Bytes/4, m.Bytes/5+50<<20)
		if c.HasPeers() { // a leader learns late that a follower is short of memory
			const queuesInFlight = 6
			rest += queuesInFlight * c.LogQueueBytes
		}
		c.MemoryLimit = max(m.Bytes-rest, m.Bytes/8)
		from["memory-limit"] = FromDefault // zero asks for the default
	}
}

// FitBuffers is the part of FitMemory that concerns requests and replies. It may be called again
// after the settings have changed.
func (c *Server) FitBuffers(m Memory, from Origins) {
	m.Bytes /= 8
	c.fitBuffersInto(m, from)
}

// FitMemory is Server.FitMemory for a router, which has no data and gives half of its memory to
// clients.
func (r *Router) FitMemory(m Memory, from Origins) {
	m.Bytes /= 2
	r.Front.fitBuffersInto(m, from)
}

func (c *Server) fitBuffersInto(m Memory, from Origins) {
	if m.Dedicated {
		lowerDefault(&c.MaxValueBytes, from["max-value-bytes"], m.Bytes/requestCopies)
		lowerDefault(&c.OutputLimit, from["output-limit"], max(m.Bytes/2, c.MaxValueBytes+queryOverheadBytes))
	}
	c.bufferShare = Memory{}
	if from["buffer-limit"] == FromDefault {
		c.bufferShare = m
	}
}

// BufferBase returns the memory that clients get even if data has to make way for it. Caches and
// stored replies derive their limits from it. It is buffer-limit, or a part of the process's memory
// if buffer-limit was not set.
func (c *Server) BufferBase() int64 {
	share := c.bufferShare.Bytes
	if share == 0 || c.BufferLimit != defaultBufferLimit {
		return c.BufferLimit
	}
	if c.bufferShare.Dedicated { // the operator may have raised these limits
		share = max(share, c.OutputLimit, requestCopies*c.MaxValueBytes)
	}
	return min(c.BufferLimit, share)
}

// GuessOrigins guesses the origins of settings that a program has filled in itself: a setting that has
// its default value counts as not set.
func GuessOrigins(c *Server) Origins {
	defaults := Default()
	from := Origins{}
	for _, s := range Settings() {
		from[s.Name] = FromFlag
		if s.Get(c) == s.Get(&defaults) {
			from[s.Name] = FromDefault
		}
	}
	return from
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

package config

import "github.com/prakashpandey/vegadb/internal/base/footprint"

// This file derives default limits from the memory available to the process, so that a server fits
// in a small container without tuning. Limits that the user set explicitly are left alone; an
// Origins map tells the two cases apart.

const (
	defaultBufferLimit = 1 << 30
	bufferDivisor      = 8 // a server sets aside this fraction of its memory for client buffers
	routerDivisor      = 2 // the same for a router, which stores no data

	runtimeBytes  = 48 << 20 // Go heap of an empty, idle process, including slack for garbage
	minQueueBytes = 4 << 20  // minimum size of a queue for messages between nodes

	// valuesPerShare is the number of values of the default maximum size that fit in a server's share
	// of memory for client buffers. It is lower than requestCopies because the largest values usually
	// grow through small requests, as bitmaps do. A request that carries a whole value of that size
	// has to borrow memory that the data is not using.
	valuesPerShare = 2
)

// HeapBytes returns the maximum memory that the Go runtime may need with these settings. Stored
// data lives outside the Go heap and is not included. The result is the sum of:
//
//   - The buffers for client requests and replies, plus a quarter as much for idle buffers that are
//     pooled for reuse.
//   - The queue of writes waiting for the disk. It is counted twice because the log fills one queue
//     while it writes out the other, and each queue always accepts at least one write, however
//     large.
//   - The write buffer of the change log, which is the on-disk history of committed changes. Its
//     size mirrors the value set in package node.
//   - The heap of an idle process.
func (c *Server) HeapBytes() int64 {
	const maxBuffers = maxSize / 4 // keeps the sum from overflowing
	buffers := min(c.BufferLimit, maxBuffers)
	idleBuffers := buffers / 4
	changeLog := min(4*max(c.LogQueueBytes, minQueueBytes), 128<<20)
	return buffers + idleBuffers + 2*max(c.LogQueueBytes, c.MaxValueBytes) + changeLog + runtimeBytes
}

// Memory describes the memory that a process may use.
type Memory struct {
	// Bytes is the process's hard limit or, if it has none, the memory that the system gives it.
	Bytes int64
	// Dedicated is true if the size was chosen specifically for this process, as with a cgroup
	// limit.
	Dedicated bool
}

// MemoryBelow returns the Memory of a process that has the given ceiling. The size of a container
// determines the defaults even if another limit is lower. The budget enforces that other limit.
func MemoryBelow(c footprint.Ceiling) Memory {
	if c.Dedicated {
		return Memory{Bytes: c.Hard, Dedicated: true}
	}
	return Memory{Bytes: c.Bytes}
}

// FitMemory scales the limits that the user did not set to the memory available to the process. It
// must be called before Validate.
//
// Dedicated memory indicates how large the node is meant to be, so in that case FitMemory also
// adjusts limits that are visible to clients. The data may then use 60% of 256 MiB, 70% of 512 MiB,
// or 75% of 1 GiB or more, and somewhat less in a cluster. For example, a standalone node in a 512
// MiB container allows 359 MiB of data, 64 MiB of client buffers, a 4 MiB log queue, and values of
// up to 32 MiB.
//
// A machine's physical memory does not express any such intent. Without dedicated memory, the data
// may therefore grow as far as the process-wide budget allows (see package footprint), and the
// maximum value size is not reduced.
func (c *Server) FitMemory(m Memory, from Origins) {
	c.FitBuffers(m, from)
	lowerDefault(&c.LogQueueBytes, from["log-queue-bytes"], max(m.Bytes/128, minQueueBytes))
	if c.MemoryLimit == 0 {
		c.fitMemoryLimit(m)
		from["memory-limit"] = FromDefault // an explicit zero also selects the default
	}
}

// fitMemoryLimit sets memory-limit to its default for m.
func (c *Server) fitMemoryLimit(m Memory) {
	c.MemoryLimit = 0
	if m.Dedicated {
		// Set aside memory for everything other than the data: a quarter of the total, or more in a
		// small process.
		reserved := max(m.Bytes/4, m.Bytes/5+50<<20)
		// A leader finds out only after a delay that a follower is low on memory, so leave space
		// for the writes that are already in flight.
		if c.HasPeers() {
			const queuesInFlight = 6
			reserved += queuesInFlight * c.LogQueueBytes
		}
		c.MemoryLimit = max(m.Bytes-reserved, m.Bytes/8)
	}
	c.fittedMemoryLimit = c.MemoryLimit
}

// HasDefaultMemoryLimit reports whether memory-limit has the value that was derived from the
// process's memory, as opposed to one that the user chose.
func (c *Server) HasDefaultMemoryLimit() bool { return c.MemoryLimit == c.fittedMemoryLimit }

// Refit adapts the default memory-limit and the clients' share of the memory after the memory of a
// running process has changed, and then calls apply with the new settings. The limits on values and
// replies do not change, because clients rely on them and may have stored values of that size.
func (l *Live) Refit(m Memory, apply func(updated *Server)) {
	l.resizeShare(m.Bytes/bufferDivisor, func(updated *Server) {
		if updated.HasDefaultMemoryLimit() {
			updated.fitMemoryLimit(m)
		}
		apply(updated)
	})
}

// RefitRouter is the router's equivalent of Refit.
func (l *Live) RefitRouter(m Memory) { l.resizeShare(m.Bytes/routerDivisor, func(*Server) {}) }

// resizeShare sets the clients' share of the memory, unless buffer-limit was set. It lets apply make
// further changes before it publishes the settings.
func (l *Live) resizeShare(bytes int64, apply func(updated *Server)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	updated := *l.current.Load()
	if updated.bufferShare.Bytes > 0 {
		updated.bufferShare.Bytes = bytes
	}
	apply(&updated)
	l.current.Store(&updated)
}

// ContainerFor returns the size of the smallest container, in steps of 16 MiB, whose default
// memory-limit is at least the given number of bytes.
func (c Server) ContainerFor(data int64) (bytes int64) {
	const step = 16 << 20
	const smallest = 64 << 20 // in a smaller container, the process itself barely fits
	c.MemoryLimit = 0
	c.LogQueueBytes = Default().LogQueueBytes
	for bytes = max(data/step*step, smallest); ; bytes += step {
		fitted := c
		fitted.FitMemory(Memory{Bytes: bytes, Dedicated: true}, Origins{"log-queue-bytes": FromDefault})
		if fitted.MemoryLimit >= data {
			return bytes
		}
	}
}

// FitBuffers performs the part of FitMemory that sizes the buffers for requests and replies. It may
// be called again after the settings change.
func (c *Server) FitBuffers(m Memory, from Origins) {
	m.Bytes /= bufferDivisor
	// The default size of a value gives way to lower limits that the user set, down to the size that
	// the share can hold on its own.
	allowed := min(c.BufferLimit/requestCopies, min(c.OutputLimit, c.MaxQueryBytes)-queryOverheadBytes)
	maxValue := max(min(m.Bytes/valuesPerShare, allowed), m.Bytes/requestCopies)
	c.fitBuffersInto(m, maxValue, from)
}

// FitMemory is the router's equivalent of Server.FitMemory. A router stores no data, so it gives
// half of its memory to client buffers.
func (r *Router) FitMemory(m Memory, from Origins) {
	m.Bytes /= routerDivisor
	r.Front.fitBuffersInto(m, m.Bytes/requestCopies, from)
}

// fitBuffersInto sizes the client buffers to fit in m, the part of the process's memory that is set
// aside for them. If the memory is dedicated, it also lowers the default of max-value-bytes to
// maxValue, and the default of output-limit to a size that still fits the largest value.
func (c *Server) fitBuffersInto(m Memory, maxValue int64, from Origins) {
	if m.Dedicated {
		lowerDefault(&c.MaxValueBytes, from["max-value-bytes"], maxValue)
		lowerDefault(&c.OutputLimit, from["output-limit"], max(m.Bytes/2, c.MaxValueBytes+queryOverheadBytes))
		if from["max-value-bytes"] == FromDefault {
			c.fittedValueBytes = c.MaxValueBytes
		}
		if from["output-limit"] == FromDefault {
			c.fittedOutputLimit = c.OutputLimit
		}
	}
	c.bufferShare = Memory{}
	if from["buffer-limit"] == FromDefault {
		c.bufferShare = m
	}
}

// refitOutputLimit lets an output-limit that was derived from the container's size follow a higher
// max-value-bytes, as it would have at startup.
func (c *Server) refitOutputLimit() {
	if c.OutputLimit == c.fittedOutputLimit {
		c.OutputLimit = max(c.OutputLimit, min(c.MaxValueBytes+queryOverheadBytes, Default().OutputLimit))
		c.fittedOutputLimit = c.OutputLimit
	}
}

// OrdinaryValueBytes returns the size of the largest value for which client buffers and the log's
// queue are provisioned. It equals max-value-bytes, except that it may be lower if that setting
// has a container's default (see valuesPerShare).
func (c *Server) OrdinaryValueBytes() int64 {
	if share := c.bufferShare.Bytes; share > 0 && c.MaxValueBytes == c.fittedValueBytes {
		return min(c.MaxValueBytes, share/requestCopies)
	}
	return c.MaxValueBytes
}

// ReplicationBytes returns the memory that a request of the given size must reserve for the copies
// that a leader makes of its value: two for Raft, and one each for the write-ahead log, the change
// log, the table and a lagging follower. A node is provisioned for these copies up to
// OrdinaryValueBytes, so only the excess counts.
func (c *Server) ReplicationBytes(requestBytes int64) int64 {
	const copies = 6
	excess := min(requestBytes, c.MaxValueBytes) - c.OrdinaryValueBytes()
	if excess <= 0 || !c.HasPeers() {
		return 0
	}
	return copies * excess
}

// BufferBase returns the memory guaranteed to clients, even if stored data has to shrink to provide
// it. The limits on caches and stored replies are derived from it. It equals buffer-limit if that
// was set, and a fraction of the process's memory otherwise.
func (c *Server) BufferBase() int64 {
	share := c.bufferShare.Bytes
	// The share is zero if buffer-limit was set at startup. The second condition detects a later
	// change.
	if share == 0 || c.BufferLimit != defaultBufferLimit {
		return c.BufferLimit
	}
	if c.bufferShare.Dedicated { // the operator may have raised these limits
		share = max(share, requestCopies*c.OrdinaryValueBytes())
		// The default does not count, because it may date from before the container was shrunk.
		if c.OutputLimit != c.fittedOutputLimit {
			share = max(share, c.OutputLimit)
		}
	}
	return min(c.BufferLimit, share)
}

// GuessOrigins infers the origins of settings that were assigned in Go code rather than loaded by
// Resolve. A setting that has its default value is treated as unset.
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

// lowerDefault reduces *setting to at most limit, unless the user set it. It checks the origin
// rather than the value, because the user may have explicitly chosen the default value.
func lowerDefault(setting *int64, origin Origin, limit int64) {
	if origin == FromDefault {
		*setting = min(*setting, limit)
	}
}

// HeapBytes is the router's equivalent of Server.HeapBytes. A router has no log, so only its buffer
// limit matters.
func (r *Router) HeapBytes() int64 {
	front := Server{BufferLimit: r.Front.BufferLimit}
	return front.HeapBytes()
}

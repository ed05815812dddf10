package read

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/request"
)

// This file accounts for the memory of replies that are being built.
//
// The reply to a command such as LRANGE grows incrementally, and its size is known only at the end.
// In a burst of such reads, each one would build part of its reply, run out of buffer memory and
// start over, producing garbage faster than the runtime can collect it. To prevent this, a read
// that starts during a memory shortage must reserve, up front, as much memory as the largest recent
// reply needed.

// shortageDuration is how long reads keep reserving memory up front after a read has run out of it.
const shortageDuration = time.Second

// replyStats tracks the reply memory of all reads on a node. Sizes are in bytes.
type replyStats struct {
	charged    atomic.Int64              // total charged by running reads
	shortageAt atomic.Pointer[time.Time] // when a read last ran out of memory
	largest    atomic.Int64              // largest reply buffer in the current shortage
}

func (s *replyStats) inShortage() bool {
	at := s.shortageAt.Load()
	return at != nil && time.Since(*at) < shortageDuration
}

// replyMemory is the resp.Account for a single read. Sizes are in bytes.
type replyMemory struct {
	service *Service
	client  request.Client
	grows   bool // whether the reply is built incrementally

	used    int // in use by the running command
	charged int // charged to the client until end is called
	denied  int // size of the charge that was rejected, or 0
}

func (m *replyMemory) begin(service *Service, client request.Client, grows bool) {
	*m = replyMemory{service: service, client: client, grows: grows}
}

// end releases the charged memory. It reports whether the read ran out of memory and should be
// retried later.
func (m *replyMemory) end() (mustWait bool) {
	if m.charged > 0 {
		m.client.Give(m.charged)
		m.service.replies.charged.Add(-int64(m.charged))
		m.charged = 0
	}
	return m.denied > 0 && m.waitingHelps(m.denied)
}

// waitingHelps reports whether the given number of bytes could become available once other reads
// have finished or clients have consumed their replies. If not, the read should fail rather than
// wait.
func (m *replyMemory) waitingHelps(bytes int) bool {
	return m.client.ReplyMustWait(bytes) || m.service.Buffers.Shortfall(bytes) <= m.service.replies.charged.Load()
}

// Take implements resp.Account. It reports whether the reply may use n more bytes. During a
// shortage, the first call for a growing reply also reserves the size that the reply is expected to
// reach.
func (m *replyMemory) Take(n int) bool {
	stats := &m.service.replies
	needed := m.used + n
	inShortage := stats.inShortage()
	if inShortage && int64(needed) > stats.largest.Load() {
		stats.largest.Store(int64(needed))
	}
	if inShortage && m.grows && m.charged == 0 {
		// Allow for twice the size, because the old buffer is still in memory while a buffer grows.
		expected := int(min(2*stats.largest.Load(), m.service.Buffers.RequestCapacity()/2))
		if !m.chargeUpTo(expected) && m.waitingHelps(expected) {
			return m.fail(max(expected, needed))
		}
	}
	if !m.chargeUpTo(needed) {
		// A new shortage begins, so discard the previous shortage's maximum.
		if !inShortage {
			stats.largest.Store(int64(needed))
		}
		return m.fail(needed)
	}
	m.used = needed
	return true
}

// Give implements resp.Account. The memory remains charged until end is called, so that a
// transaction keeps its reservation from one command to the next.
func (m *replyMemory) Give(n int) { m.used -= n }

func (m *replyMemory) chargeUpTo(total int) bool {
	extra := total - m.charged
	if extra <= 0 {
		return true
	}
	if !m.client.Take(extra) {
		return false
	}
	m.charged = total
	m.service.replies.charged.Add(int64(extra))
	return true
}

// fail records a memory shortage and returns false.
func (m *replyMemory) fail(denied int) bool {
	m.denied = denied
	m.service.replies.shortageAt.Store(new(time.Now()))
	return false
}

package read

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/request"
)

// A reply such as that of LRANGE grows in steps, and its size is known only at the end. In a burst,
// each read would build a part of its reply, run out of buffers, and start again, producing garbage
// faster than Go can collect it. So during a shortage, such a read must first reserve as much as the
// largest recent reply has needed.

// shortageLasts is how long reads reserve in advance after one has lacked memory.
const shortageLasts = time.Second

// replyStats describes the memory of all reads on a node. Sizes are in bytes.
type replyStats struct {
	charged  atomic.Int64              // by the reads that are running
	lackedAt atomic.Pointer[time.Time] // when a read last lacked memory
	largest  atomic.Int64              // the largest reply buffer since that shortage began
}

func (s *replyStats) inShortage() bool {
	at := s.lackedAt.Load()
	return at != nil && time.Since(*at) < shortageLasts
}

// replyMemory is the resp.Account of one read. Sizes are in bytes.
type replyMemory struct {
	service *Service
	client  request.Client
	grows   bool // the reply is built in steps

	used    int // by the running command
	charged int // to the client, until end
	lacked  int // the charge that the client's account has rejected
}

func (m *replyMemory) begin(service *Service, client request.Client, grows bool) {
	*m = replyMemory{service: service, client: client, grows: grows}
}

// end returns the memory. It reports whether the read has failed and should be retried later.
func (m *replyMemory) end() (mustWait bool) {
	if m.charged > 0 {
		m.client.Give(m.charged)
		m.service.replies.charged.Add(-int64(m.charged))
		m.charged = 0
	}
	return m.lacked > 0 && m.waitingHelps(m.lacked)
}

// waitingHelps reports whether this many bytes can be free when other reads have finished, or when
// clients have read their replies.
func (m *replyMemory) waitingHelps(bytes int) bool {
	return m.client.ReplyMustWait(bytes) || m.service.Buffers.Shortfall(bytes) <= m.service.replies.charged.Load()
}

// Take implements resp.Account.
func (m *replyMemory) Take(n int) bool {
	stats := &m.service.replies
	needed := m.used + n
	inShortage := stats.inShortage()
	if inShortage && int64(needed) > stats.largest.Load() {
		stats.largest.Store(int64(needed))
	}
	if inShortage && m.grows && m.charged == 0 {
		// While a buffer grows, the old one is in memory too.
		expected := int(min(2*stats.largest.Load(), m.service.Buffers.RequestCapacity()/2))
		if !m.chargeUpTo(expected) && m.waitingHelps(expected) {
			return m.fail(max(expected, needed))
		}
	}
	if !m.chargeUpTo(needed) {
		if !inShortage {
			stats.largest.Store(int64(needed))
		}
		return m.fail(needed)
	}
	m.used = needed
	return true
}

// Give implements resp.Account. The memory stays charged until end, so that a transaction keeps its
// reservation from one command to the next.
func (m *replyMemory) Give(n int) { m.used -= n }

func (m *replyMemory) chargeUpTo(total int) bool {
	more := total - m.charged
	if more <= 0 {
		return true
	}
	if !m.client.Take(more) {
		return false
	}
	m.charged = total
	m.service.replies.charged.Add(int64(more))
	return true
}

// fail records a shortage, and returns false.
func (m *replyMemory) fail(lacked int) bool {
	m.lacked = lacked
	m.service.replies.lackedAt.Store(new(time.Now()))
	return false
}

package server

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// maxUnreadMessages is how many bytes of messages may wait for a client, as by default in Redis. A
// client that reads too slowly is disconnected, because it must not stop the publishers.
const maxUnreadMessages = 32 << 20

// unreadMessages counts the messages that a client gets without asking: those of channels, of
// MONITOR and of CLIENT TRACKING. A message first waits in a queue for the session's goroutine, and
// then in the output. The limit is for both places together.
type unreadMessages struct {
	queued atomic.Int64
	// written is an upper bound of the messages in the output. Replies are in the same buffers, so the
	// exact size is not known. Only the session's goroutine changes it.
	written atomic.Int64
}

// queueMessage charges a message of n bytes that is about to be queued. If it returns false, the
// caller drops the message, and the connection is being closed. It is safe for concurrent use.
func (s *Session) queueMessage(n int) bool {
	m := &s.meta.unread
	switch waiting := m.queued.Add(int64(n)) + m.written.Load(); {
	case s.cut.Load():
	case waiting > maxUnreadMessages:
		s.srv.cutOff(s, metrics.ClosedOutputLimit, slowSubscriber)
	case s.account.Take(n):
		return true
	case waiting <= budget.Small: // a client that keeps up is not the cause of the shortage
		s.account.Add(n)
		return true
	default:
		s.srv.cutOff(s, metrics.ClosedBufferLimit, "buffer-limit has no room for the client's messages")
	}
	m.queued.Add(-int64(n))
	return false
}

const slowSubscriber = "the client leaves 32 MiB of messages unread (SUBSCRIBE, MONITOR or CLIENT TRACKING)"

// dequeueMessages returns the bytes that queueMessage has charged.
func (s *Session) dequeueMessages(n int) {
	if n > 0 {
		s.account.Give(n)
		s.meta.unread.queued.Add(-int64(n))
	}
}

// wroteMessages records that n bytes of messages were added to the output. The driver charges them
// to buffer-limit with the replies.
func (s *Session) wroteMessages(n int) {
	if n > 0 && s.meta.unread.written.Add(int64(n)) > maxUnreadMessages {
		s.closing, s.abrupt = true, true
		s.srv.cutOff(s, metrics.ClosedOutputLimit, slowSubscriber)
	}
}

// noteUnsent records the size of all output that the client has not received. The driver calls it
// after each attempt to send.
func (s *Session) noteUnsent(size int) {
	n := int64(size)
	if unsent := &s.meta.work.unsent; unsent.Load() != n {
		unsent.Store(n)
	}
	if written := &s.meta.unread.written; written.Load() > n {
		written.Store(n)
	}
}

package session

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// MaxUnreadMessages is how many bytes of messages may wait for a client, as by default in Redis. A
// client that reads too slowly is disconnected, because it must not stop the publishers.
const MaxUnreadMessages = 32 << 20

// UnreadMessages counts the messages that a client gets without asking: those of channels, of
// MONITOR and of CLIENT TRACKING. A message first waits in a queue for the session's goroutine, and
// then in the output. The limit is for both places together.
type UnreadMessages struct {
	session *Session

	Queued atomic.Int64
	// written is an upper bound of the messages in the output. Replies are in the same buffers, so the
	// exact size is not known. Only the session's goroutine changes it.
	written atomic.Int64
}

// Queue counts a message of n bytes that is about to be queued, and charges the part that is not
// shared with other receivers. If it returns false, the caller drops the message, and the
// connection is being closed. It is safe for concurrent use.
func (m *UnreadMessages) Queue(n, shared int) bool {
	own := n - shared
	s := m.session
	switch waiting := m.Queued.Add(int64(n)) + m.written.Load(); {
	case s.Disconnecting.Load():
	case waiting > MaxUnreadMessages:
		s.Shared.Disconnect(s, metrics.ClosedOutputLimit, slowSubscriber)
	case s.Account.Take(own):
		return true
	case s.Status.Activity.Unsent.Load() <= budget.Small && s.Account.TakeReserve(own):
		return true // the client keeps up, so the server is the cause of its backlog
	case waiting-int64(shared) <= budget.Small:
		s.Account.Add(own)
		return true
	default:
		s.Shared.Disconnect(s, metrics.ClosedBufferLimit, "the client's messages would exceed buffer-limit")
	}
	m.Queued.Add(-int64(n))
	return false
}

const slowSubscriber = "the client leaves 32 MiB of messages unread (SUBSCRIBE, MONITOR or CLIENT TRACKING)"

// Dequeue returns the bytes that Queue has charged.
func (m *UnreadMessages) Dequeue(n, shared int) {
	if n > 0 {
		m.session.Account.Give(n - shared)
		m.Queued.Add(-int64(n))
	}
}

// Wrote records that n bytes of messages were added to the output. The driver charges them
// to buffer-limit with the replies.
func (m *UnreadMessages) Wrote(n int) {
	s := m.session
	if n > 0 && m.written.Add(int64(n)) > MaxUnreadMessages {
		s.dropSlowReader(slowSubscriber)
	}
}

// recordUnsent records the size of all output that the client has not received. The driver calls it
// after each attempt to send.
func (s *Session) recordUnsent(size int) {
	n := int64(size)
	s.Status.Activity.Unsent.Set(n)
	if written := &s.Messages.written; written.Load() > n {
		written.Store(n)
	}
}

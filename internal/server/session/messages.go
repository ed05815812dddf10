package session

import (
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// MaxUnreadMessages is the maximum number of bytes of messages that may be waiting for one client.
// It matches the Redis default. A client that reads too slowly is disconnected, so that it cannot
// block publishers.
const MaxUnreadMessages = 32 << 20

// UnreadMessages tracks the size of the push messages that a client has not read yet: Pub/Sub
// messages, MONITOR lines and CLIENT TRACKING invalidations. A message waits first in a queue for
// the session's goroutine, and then in the output. MaxUnreadMessages applies to the sum of the two.
type UnreadMessages struct {
	session *Session

	Queued atomic.Int64
	// written is an upper bound on the size of the messages in the output. The exact size is
	// unknown because messages and replies share the same buffers. Only the session's goroutine
	// modifies it.
	written atomic.Int64
	// stopped is set once the client may have missed a message, and so must not receive another.
	stopped atomic.Bool
}

// Queue accounts for a message of the given size that is about to be queued. The memory argument is
// the part of the message's memory that is not shared with other connections, which is charged to
// this one.
//
// If Queue returns false, the connection is being closed and the caller must discard the message.
// All later calls also return false. Queue is safe for concurrent use.
func (m *UnreadMessages) Queue(size, memory int) bool {
	s := m.session
	waiting := m.Queued.Add(int64(size)) + m.written.Load()
	backlog := waiting - int64(size)
	switch {
	case s.Disconnecting.Load(), m.stopped.Load():
	case waiting > MaxUnreadMessages:
		s.Shared.Connections.Disconnect(s, metrics.ClosedOutputLimit, slowSubscriber)
	case backlog > budget.Small && m.exhaustsBuffers(backlog, size):
		s.Shared.Connections.Disconnect(s, metrics.ClosedBufferLimit, "the client's messages would exceed buffer-limit")
	default:
		if memory > 0 {
			s.Account.Add(memory)
		}
		return true
	}
	m.Queued.Add(-int64(size))
	return false
}

// Backlog returns the number of bytes that are waiting for the client to read them: the unsent
// output, and the messages that have not been encoded yet. It is safe for concurrent use.
func (s *Session) Backlog() int64 { return s.Status.Activity.Unsent.Load() + s.Messages.Queued.Load() }

// unread reports whether any messages may be waiting for the client.
func (m *UnreadMessages) unread() bool { return m.Queued.Load() > 0 || m.written.Load() > 0 }

// exhaustsBuffers reports whether there is too little memory to queue another message of the given
// size for a client that is backlog bytes behind. A client whose backlog fills half of the budget
// is disconnected shortly before the server would start rejecting requests. Once the budget is
// overdrawn, any client with a full socket is disconnected as well.
func (m *UnreadMessages) exhaustsBuffers(backlog int64, size int) bool {
	shared := m.session.Shared
	// No client is disconnected while at most 75% of the budget would be in use.
	if !shared.Buffers.Above(75, size) {
		return false
	}
	socketIsFull := m.session.Status.OutSince.Load() != 0
	return backlog > shared.Buffers.RequestCapacity()/2 || (socketIsFull && shared.Buffers.Excess() > 0)
}

// slowSubscriber is the reason that is logged when a client exceeds MaxUnreadMessages.
const slowSubscriber = "the client has 32 MiB of unread messages (SUBSCRIBE, MONITOR or CLIENT TRACKING)"

// Dequeue undoes the accounting done by Queue.
func (m *UnreadMessages) Dequeue(size, memory int) {
	if memory > 0 {
		m.session.Account.Give(memory)
	}
	m.Queued.Add(-int64(size))
}

// StreamMessages adds the next count messages that are scheduled in client to the output. The
// messages are not copied. Instead, the session's Gate encodes them once the log is safe up to
// position and the socket can accept them.
//
// StreamMessages moves the contents of s.Out into the gate, so it must not be called while a reply
// is being written.
func (s *Session) StreamMessages(client *pubsub.Client, count int, position uint64) {
	if count == 0 {
		return
	}
	g := &s.Gate
	if len(s.Out.Buf) > 0 {
		g.delay(s.Out.Buf)
		s.Out.Buf = nil
	}
	s.DependOn(position)
	g.subscriber = client
	g.messages += count
	if n := len(g.Delayed); n > 0 {
		// Merge the messages into the last entry if possible. Never raise the position of the first
		// entry, because doing so repeatedly could delay it forever.
		last := &g.Delayed[n-1]
		if last.messages > 0 && last.proto == s.Out.Proto && (n > 1 || last.Pos == g.Until) {
			last.messages += count
			last.Pos = g.Until
			return
		}
	}
	g.Delayed = append(g.Delayed, delayedReplies{Pos: g.Until, messages: count, proto: s.Out.Proto})
}

// Messages are encoded in pieces of one of these sizes. A connection with a full socket retains the
// unsent part of one piece, so the server switches to small pieces once unsent output uses a
// significant part of the budget. The fixed cost of a connection already covers one small piece.
const (
	largePiece = 60 << 10
	smallPiece = KeepBufferBytes - 256 // leaves space for the last message's header
)

// encodeMessages encodes and returns the next piece of the messages in d.
func (s *Session) encodeMessages(d *delayedReplies) []byte {
	limit := largePiece
	if unsent := s.Shared.Buffers.Leased(); unsent > largePiece && unsent > s.Shared.Buffers.RequestCapacity()/8 {
		limit = smallPiece
	}
	w := &s.Out // empty, but may hold a buffer lent by the driver
	proto := w.Proto
	w.Proto = d.proto
	w.Buf = slices.Grow(w.Buf, min(limit, int(s.Messages.Queued.Load())))
	finished := s.Gate.subscriber.WriteScheduled(w, d.messages, limit)
	w.Proto = proto
	d.messages -= finished
	s.Gate.messages -= finished
	s.Messages.Wrote(len(w.Buf))
	piece := w.Buf
	w.Buf = nil
	return piece
}

// Wrote records that n bytes of messages were added to the output. The driver charges them to
// buffer-limit along with the replies.
func (m *UnreadMessages) Wrote(n int) {
	s := m.session
	if n > 0 && m.written.Add(int64(n)) > MaxUnreadMessages {
		s.dropSlowReader(slowSubscriber)
	}
}

// recordUnsent records the total size of the output that has not been sent to the client. The
// driver calls it after each attempt to send.
func (s *Session) recordUnsent(size int) {
	n := int64(size)
	s.Status.Activity.Unsent.Set(n)
	if written := &s.Messages.written; written.Load() > n {
		written.Store(n)
	}
}

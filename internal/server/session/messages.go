package session

import (
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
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

// Queue counts a message of this size that is about to be queued, and charges the memory that only this
// connection needs for it. If Queue returns false, the caller drops the message. The connection is then being
// closed, and all later calls return false too. It is safe for concurrent use.
func (m *UnreadMessages) Queue(size, memory int) bool {
	s := m.session
	waiting := m.Queued.Add(int64(size)) + m.written.Load()
	backlog := waiting - int64(size)
	switch {
	case s.Disconnecting.Load():
	case waiting > MaxUnreadMessages:
		s.Shared.Disconnect(s, metrics.ClosedOutputLimit, slowSubscriber)
	case backlog > budget.Small && m.exhaustsBuffers(backlog, size):
		s.Shared.Disconnect(s, metrics.ClosedBufferLimit, "the client's messages would exceed buffer-limit")
	default:
		if memory > 0 {
			s.Account.Add(memory)
		}
		return true
	}
	m.Queued.Add(-int64(size))
	return false
}

// exhaustsBuffers reports whether the server cannot afford another message of this size for a client that is
// backlog bytes behind. A client whose backlog fills half of the buffers is closed shortly before requests
// would be rejected. Once the buffers are overdrawn, so is any client whose socket is full.
func (m *UnreadMessages) exhaustsBuffers(backlog int64, size int) bool {
	shared := m.session.Shared
	if !shared.Buffers.Above(75, size) {
		return false
	}
	socketIsFull := m.session.Status.OutSince.Load() != 0
	return backlog > shared.Buffers.RequestCapacity()/2 || (socketIsFull && shared.excess() > 0)
}

const slowSubscriber = "the client leaves 32 MiB of messages unread (SUBSCRIBE, MONITOR or CLIENT TRACKING)"

// Dequeue reverses Queue.
func (m *UnreadMessages) Dequeue(size, memory int) {
	if memory > 0 {
		m.session.Account.Give(memory)
	}
	m.Queued.Add(-int64(size))
}

// StreamMessages appends count messages that client has scheduled to the output, without copying them: the
// gate encodes them when the socket can accept them. They depend on the log up to after.
//
// It moves the content of s.Out to the gate, so no reply may be in progress.
func (s *Session) StreamMessages(client *pubsub.Client, count int, after uint64) {
	if count == 0 {
		return
	}
	g := &s.Gate
	if len(s.Out.Buf) > 0 {
		g.delay(s.Out.Buf)
		s.Out.Buf = nil
	}
	s.DependOn(after)
	g.subscriber = client
	g.messages += count
	if n := len(g.Delayed); n > 0 {
		// Raising the position of the first entry again and again could delay it forever.
		last := &g.Delayed[n-1]
		if last.messages > 0 && last.proto == s.Out.Proto && (n > 1 || last.Pos == g.Until) {
			last.messages += count
			last.Pos = g.Until
			return
		}
	}
	g.Delayed = append(g.Delayed, delayedReplies{Pos: g.Until, messages: count, proto: s.Out.Proto})
}

// Messages are encoded in pieces. A connection whose socket is full keeps the rest of one piece, so pieces
// are small once such output takes a noticeable part of the buffers. The charge for the connection itself
// covers a small piece.
const (
	largePiece = 60 << 10
	smallPiece = KeepBufferBytes - 256 // leaves space for the head of the last message
)

// encodeMessages returns the next piece of the messages in d.
func (s *Session) encodeMessages(d *delayedReplies) []byte {
	limit := largePiece
	if unsent := s.Shared.Unsent.Load(); unsent > largePiece && unsent > s.Shared.Buffers.RequestCapacity()/8 {
		limit = smallPiece
	}
	w := &s.Out // empty, but it may have a buffer from the driver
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

package pubsub

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file implements a client's message queue. A published message is stored once, and the queue
// of each subscriber holds a pointer to it until that subscriber's socket is ready for it. The
// message goes through three steps:
//
//	Receive          appends the message to the queue
//	ScheduleMessages fixes its position among the replies of the connection
//	WriteScheduled   encodes it, in pieces that the connection sends immediately
//
// As a result, broadcasting a large message does not need a copy of it for every subscriber.

const (
	// framingBytes is the approximate size of a message's RESP encoding, not counting its names and
	// payload.
	framingBytes = 32
	// messageStructBytes is the approximate size of a Message, not counting the slices that it
	// points to.
	messageStructBytes = 160
	// keepMessages is the largest capacity that a queue retains once it is empty.
	keepMessages = 512
)

// queueBytes returns the memory that a client is charged for a queue of n pointers, including spare
// capacity. The charge grows in steps of 64 messages, so that most messages do not touch the
// client's account.
func queueBytes(n int) int { return n / 64 * 64 * 16 }

// unreadBytes returns the size that m counts toward a client's limit on unread messages. As in
// Redis, that is the size of its encoding.
func (m *Message) unreadBytes() int {
	size := len(m.Channel) + len(m.Payload) + framingBytes
	if m.Kind == Pattern {
		size += len(m.Name)
	}
	return size
}

// addRef adjusts m's reference count by delta, which must be 1 or -1. The message's memory is
// charged to buffers for as long as the count is positive.
func (m *Message) addRef(delta int32, buffers *budget.Budget) {
	// The new count is 1 after the first reference is added, and 0 after the last one is released.
	isFirstOrLast := atomic.AddInt32(&m.refs, delta) == max(delta, 0)
	if !isFirstOrLast {
		return
	}
	size := messageStructBytes
	if m.original == nil {
		size += len(m.Name) + len(m.Channel) + len(m.Payload) + len(m.Key)
	} else {
		m.original.addRef(delta, buffers)
	}
	buffers.Add(int(delta) * size)
}

// Receive appends a message to the client's queue. It implements Subscriber and is safe for
// concurrent use.
//
// If the connection rejects the message, the connection is closing and will reject all later
// messages too. The client therefore never sees a gap in the sequence of messages.
func (c *Client) Receive(m *Message) {
	if !m.audience.includes(c) {
		return
	}
	c.mu.Lock()
	n := len(c.messages)
	if c.closed || !c.conn.Queue(m.unreadBytes(), queueBytes(n+1)-queueBytes(n)) {
		c.mu.Unlock()
		return
	}
	m.addRef(1, c.hub.buffers)
	c.messages = append(c.messages, m)
	c.after = max(c.after, m.After)
	// Only the first unscheduled message has to wake the connection, which then schedules all of
	// them.
	first := n == c.scheduled
	c.mu.Unlock()
	if first {
		c.conn.Wake()
	}
}

// ScheduleMessages marks all messages that have arrived since the last call as scheduled, meaning
// that the caller has assigned them a position in the output. It returns their number and the log
// position that they depend on. The caller must later write them with WriteScheduled.
func (c *Client) ScheduleMessages() (count int, after uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	count = len(c.messages) - c.scheduled
	c.scheduled += count
	c.held = 0
	return count, c.after
}

// WriteScheduled writes up to count scheduled messages to w and returns the number that it wrote
// completely. It stops once w holds about limit bytes, even in the middle of a message, in which
// case the next call resumes at that point.
func (c *Client) WriteScheduled(w *resp.Writer, count, limit int) (finished int) {
	c.mu.Lock()
	messages := c.messages[:count] // safe to read unlocked, since other goroutines only append
	c.mu.Unlock()
	finished = c.writeMessages(w, messages, limit, &c.restOfPayload)
	size := c.releaseMessages(messages[:finished])

	c.mu.Lock()
	defer c.mu.Unlock()
	c.scheduled -= finished
	c.removeMessages(0, finished, size)
	return finished
}

// WriteMessages writes all unscheduled messages to w. A command handler calls it when its reply
// must come after these messages.
func (c *Client) WriteMessages(w *resp.Writer) { c.writeUnscheduled(w, math.MaxInt) }

// HoldMessages sets aside all unscheduled messages for WriteHeld, and reports whether there are any.
func (c *Client) HoldMessages() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = len(c.messages) - c.scheduled
	return c.held > 0
}

// WriteHeld writes the messages that HoldMessages set aside, unless they have been written already.
func (c *Client) WriteHeld(w *resp.Writer) { c.writeUnscheduled(w, c.held) }

// writeUnscheduled writes the oldest count unscheduled messages, or all of them if there are fewer.
func (c *Client) writeUnscheduled(w *resp.Writer, count int) {
	c.mu.Lock()
	messages := c.messages[c.scheduled:]
	messages = messages[:min(count, len(messages))]
	after := c.after
	c.mu.Unlock()
	if len(messages) == 0 {
		return
	}
	start := len(w.Buf)
	c.writeMessages(w, messages, math.MaxInt, new([]byte))
	c.DropMessages(len(messages))
	c.conn.Wrote(len(w.Buf)-start, after)
}

// DropMessages discards the oldest count unscheduled messages, or all of them if there are fewer.
func (c *Client) DropMessages(count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	messages := c.messages[c.scheduled:]
	count = min(count, len(messages))
	c.held = max(c.held-count, 0)
	c.removeMessages(c.scheduled, count, c.releaseMessages(messages[:count]))
}

// releaseMessages releases the client's references to messages and returns the sum of their
// unreadBytes.
func (c *Client) releaseMessages(messages []*Message) (size int) {
	for _, m := range messages {
		m.addRef(-1, c.hub.buffers)
		size += m.unreadBytes()
	}
	return size
}

// removeMessages removes count messages from the queue, starting at index. The messages must have
// been released, and size is their total size. c.mu must be held.
func (c *Client) removeMessages(index, count, size int) {
	n := len(c.messages)
	c.conn.Dequeue(size, queueBytes(n)-queueBytes(n-count))
	switch {
	case count == n && cap(c.messages) > keepMessages:
		c.messages = nil
	case index == 0 && count < n/2:
		// Reslice instead of shifting, so that a long queue is not copied for every chunk that is
		// written.
		clear(c.messages[:count])
		c.messages = c.messages[count:]
	default:
		c.messages = slices.Delete(c.messages, index, index+count)
	}
}

// writeMessages writes messages to w until it holds limit bytes, and returns the number of messages
// that it completed. Messages that the user is not permitted to receive are skipped. *rest carries
// the unwritten part of an interrupted message's payload from one call to the next.
//
// Consecutive messages on the same channel share one permission check and reuse the encoded header.
func (c *Client) writeMessages(w *resp.Writer, messages []*Message, limit int, rest *[]byte) (finished int) {
	user := c.conn.User()
	var last *Message
	var head []byte // encoded header of last
	for i, m := range messages {
		sameSubscription := last != nil && m.Kind == last.Kind && m.Name == last.Name
		switch {
		case len(w.Buf) >= limit:
			return i
		// The previous call has already written this message's header.
		case len(*rest) > 0:
		// A pattern's messages can come from different channels, and a keyspace event requires a
		// check of its key, so neither can take this fast path.
		case sameSubscription && m.Kind != Pattern && m.Key == nil:
			w.Raw(head)
		case user.MayReceive(m.Kind.action(), m.Channel) && (m.Key == nil || maySeeEvent(user, m)):
			start := len(w.Buf)
			writeMessageHead(w, m)
			last = m
			head = w.Buf[start:]
		default:
			continue
		}
		space := max(limit-len(w.Buf), 0)
		if len(*rest) == 0 {
			if len(m.Payload) <= space {
				w.Bulk(m.Payload)
				continue
			}
			w.Buf = fmt.Appendf(w.Buf, "$%d\r\n", len(m.Payload))
			*rest = m.Payload
		}
		if len(*rest) > space {
			w.Raw((*rest)[:space])
			*rest = (*rest)[space:]
			return i
		}
		w.Raw(*rest)
		w.Buf = append(w.Buf, "\r\n"...)
		*rest = nil
	}
	return len(messages)
}

// writeMessageHead writes the part of a message that precedes its payload.
func writeMessageHead(w *resp.Writer, m *Message) {
	switch m.Kind {
	case Pattern:
		w.Push(4)
		w.BulkString("pmessage")
		w.BulkString(m.Name)
	case Sharded:
		w.Push(3)
		w.BulkString("smessage")
	default:
		w.Push(3)
		w.BulkString("message")
	}
	w.Bulk(m.Channel)
}

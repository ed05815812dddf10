package pubsub

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A message is stored once, and each subscriber's queue points to it. It stays in that queue until
// the subscriber's socket can accept it:
//
//	Receive          appends the message to the queue
//	ScheduleMessages fixes its position among the replies of the connection
//	WriteScheduled   encodes it, in pieces that the connection sends immediately
//
// So the memory for a broadcast does not grow with its size times the number of subscribers.

const (
	// framingBytes approximates the RESP encoding of a message without its names and payload.
	framingBytes = 64
	// messageStructBytes approximates the memory of a Message without the slices that it points to.
	messageStructBytes = 160
	// keepMessages is the maximum capacity that an empty queue keeps.
	keepMessages = 512
)

// queueBytes returns the memory that a client is charged for a queue of n pointers, including spare
// capacity. It grows in steps, so that most messages do not touch the client's account.
func queueBytes(n int) int { return n / 64 * 64 * 16 }

// unreadBytes returns how much m counts against the limit on a client's unread messages.
func (m *Message) unreadBytes() int {
	return len(m.Name) + len(m.Channel) + len(m.Payload) + len(m.Key) + framingBytes
}

// addHolder adds (delta is 1) or removes (delta is -1) a reference to m. The message is charged to
// buffers while it has any.
func (m *Message) addHolder(delta int32, buffers *budget.Budget) {
	isFirstOrLast := atomic.AddInt32(&m.holders, delta) == max(delta, 0)
	if !isFirstOrLast {
		return
	}
	size := messageStructBytes
	if m.original == nil {
		size += len(m.Name) + len(m.Channel) + len(m.Payload) + len(m.Key)
	} else {
		m.original.addHolder(delta, buffers)
	}
	buffers.Add(int(delta) * size)
}

// Receive queues a message. It implements Subscriber, and is safe for concurrent use.
//
// If the connection rejects the message, it is closing and rejects all later messages too, so the
// client never receives anything past a gap.
func (c *Client) Receive(m *Message) {
	if m.Relayed && !c.proxied {
		return
	}
	c.mu.Lock()
	n := len(c.messages)
	if c.closed || !c.conn.Queue(m.unreadBytes(), queueBytes(n+1)-queueBytes(n)) {
		c.mu.Unlock()
		return
	}
	m.addHolder(1, c.hub.buffers)
	c.messages = append(c.messages, m)
	c.after = max(c.after, m.After)
	first := n == c.scheduled
	c.mu.Unlock()
	if first {
		c.conn.Wake()
	}
}

// ScheduleMessages returns the number of messages that have arrived since the last call, and the log
// position that they depend on. The caller must later write them with WriteScheduled.
func (c *Client) ScheduleMessages() (count int, after uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	count = len(c.messages) - c.scheduled
	c.scheduled += count
	return count, c.after
}

// WriteScheduled writes up to count scheduled messages, and returns how many it has finished. It stops
// when w holds about limit bytes, even in the middle of a message. The next call continues there.
func (c *Client) WriteScheduled(w *resp.Writer, count, limit int) (finished int) {
	c.mu.Lock()
	messages := c.messages[:count] // other goroutines only append
	c.mu.Unlock()
	finished = c.writeMessages(w, messages, limit, &c.restOfPayload)
	size := c.releaseMessages(messages[:finished])

	c.mu.Lock()
	defer c.mu.Unlock()
	c.scheduled -= finished
	c.removeMessages(0, finished, size)
	return finished
}

// WriteMessages copies all messages that are not scheduled yet to w. It is for callers in the middle of
// a command, whose reply must follow these messages.
func (c *Client) WriteMessages(w *resp.Writer) {
	c.mu.Lock()
	messages := c.messages[c.scheduled:]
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

// DropMessages discards up to count of the oldest messages that are not scheduled yet.
func (c *Client) DropMessages(count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	messages := c.messages[c.scheduled:]
	count = min(count, len(messages))
	c.removeMessages(c.scheduled, count, c.releaseMessages(messages[:count]))
}

// releaseMessages removes the client's references to messages, and returns their unreadBytes.
func (c *Client) releaseMessages(messages []*Message) (size int) {
	for _, m := range messages {
		m.addHolder(-1, c.hub.buffers)
		size += m.unreadBytes()
	}
	return size
}

// removeMessages removes count released messages of this total size from the queue, starting at an
// index. c.mu is held.
func (c *Client) removeMessages(index, count, size int) {
	n := len(c.messages)
	c.conn.Dequeue(size, queueBytes(n)-queueBytes(n-count))
	switch {
	case count == n && cap(c.messages) > keepMessages:
		c.messages = nil
	case index == 0 && count < n/2: // do not move a long queue for each piece
		clear(c.messages[:count])
		c.messages = c.messages[count:]
	default:
		c.messages = slices.Delete(c.messages, index, index+count)
	}
}

// writeMessages writes messages until w holds limit bytes, and returns how many it has finished. It skips
// those that the user may not receive. *rest is the unwritten part of the payload of a message that was
// interrupted, both before and after the call.
//
// Consecutive messages of one channel are checked once, and begin with the same bytes.
func (c *Client) writeMessages(w *resp.Writer, messages []*Message, limit int, rest *[]byte) (finished int) {
	user := c.conn.User()
	var last *Message
	var head []byte // of last
	for i, m := range messages {
		sameSubscription := last != nil && m.Kind == last.Kind && m.Name == last.Name
		switch {
		case len(w.Buf) >= limit:
			return i
		case len(*rest) > 0:
		case sameSubscription && m.Kind != Pattern && m.Key == nil:
			w.Raw(head)
		case user.MayReceive(m.Kind.action(), m.Channel) && (m.Key == nil || seesEvent(user, m)):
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

// writeMessageHead writes a message without its payload.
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

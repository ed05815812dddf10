package session

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// Gate holds replies back until the log is safe up to the position that they depend on: durable
// with fsync always (node.Safe). The data changes as soon as a write arrives, so a reply to a
// write, and a reply to a read that has seen it, must not be sent earlier.
//
// Replies to RESP requests keep their order: a reply also waits for all earlier ones. Native
// replies have no order, so those that depend on nothing are sent immediately.
//
// The gate also holds the positions of Pub/Sub messages among the replies, until the socket can accept
// the messages: see Session.StreamMessages.
type Gate struct {
	// Until is the log position that the output in Session.Out depends on. It never decreases.
	Until uint64
	// free lists the parts of that output that depend on nothing, in ascending order.
	free []span

	Delayed []delayedReplies // oldest first; their positions ascend
	bytes   int              // size of the replies in Delayed
	late    []lateCalls      // of the replies in Delayed; their positions ascend

	subscriber *pubsub.Client // stores the messages in Delayed
	messages   int            // the number of those messages
}

// span is a part of a buffer: [from:to].
type span struct{ from, to int }

// delayedReplies is either encoded output in buf, or a number of messages.
type delayedReplies struct {
	buf      []byte
	messages int
	proto    int // the version of RESP for the messages
	Pos      uint64
}

// DependOn records that the session's output depends on the log up to pos.
func (s *Session) DependOn(pos uint64) { s.Gate.Until = max(s.Gate.Until, pos) }

// BeginUnorderedReply begins a native request. The caller passes the result to EndUnorderedReply
// after it has executed the request.
func (s *Session) BeginUnorderedReply() (start int, until uint64) {
	start = len(s.Out.Buf)
	until = s.Gate.Until
	s.Gate.Until = 0
	return start, until
}

// EndUnorderedReply ends a native request. If its reply depends on nothing that is not safe yet,
// the reply will not wait for the others. Otherwise EndUnorderedReply returns true.
func (s *Session) EndUnorderedReply(start int, until uint64) (waits bool) {
	g := &s.Gate
	waits = !s.Shared.Local.Safe(g.Until)
	if end := len(s.Out.Buf); end > start && !waits {
		if last := len(g.free) - 1; last >= 0 && g.free[last].to == start {
			g.free[last].to = end
		} else {
			g.free = append(g.free, span{start, end})
		}
	}
	g.Until = max(g.Until, until)
	return waits
}

// NextOutput takes the next replies that may be sent now, or returns nil. The caller owns the
// buffer. Drivers call NextOutput after node.FlushLog, until it returns nil.
func (s *Session) NextOutput() []byte { return s.nextOutput(true) }

// nextOutput is NextOutput that returns messages only if drained is set: see netloop.Session.Output.
func (s *Session) nextOutput(drained bool) []byte {
	out := s.takeSafe(drained)
	if s.Gate.messages > 0 && out == nil && cap(s.Out.Buf) > KeepBufferBytes {
		s.Out.Buf = nil // a subscriber that has to wait must not keep the empty buffer that its driver has lent
	}
	if s.Memory.Charged > 0 || s.Memory.output > 0 {
		s.Memory.Recount() // the driver charges the output from now on
	}
	if len(s.Gate.late) > 0 {
		// afterwards, because the log may become safe at any moment, and no call of NextOutput follows the last reply
		s.Meter.countLate()
	}
	return out
}

func (s *Session) takeSafe(drained bool) []byte {
	g := &s.Gate
	if len(s.Out.Buf) > 0 {
		out := s.Out.Buf
		s.Out.Buf = nil
		if len(g.Delayed) == 0 && s.Shared.Local.Safe(g.Until) {
			g.free = g.free[:0]
			return out
		}
		if out = g.delay(out); len(out) > 0 {
			return out
		}
	}
	// A client that sends a long pipeline before it reads must not be stopped by the replies behind its
	// messages. Only the driver can let such output grow, so it gets a copy of the messages.
	mayEncode := drained || g.bytes >= PauseOutput || len(g.Delayed) > maxBehindMessages
	for len(g.Delayed) > 0 && s.Shared.Local.Safe(g.Delayed[0].Pos) {
		first := &g.Delayed[0]
		out := first.buf
		if first.messages > 0 {
			if !mayEncode {
				return nil
			}
			out = s.encodeMessages(first)
		}
		if first.messages == 0 {
			g.removeFirst()
		}
		if len(out) > 0 { // otherwise the user has no permission for the messages
			return out
		}
	}
	return nil
}

// delay keeps output, and returns the part of it that depends on nothing.
func (g *Gate) delay(out []byte) (free []byte) {
	if len(g.free) > 0 {
		var rest []byte
		at := 0
		for _, f := range g.free {
			rest = append(rest, out[at:f.from]...)
			free = append(free, out[f.from:f.to]...)
			at = f.to
		}
		out = append(rest, out[at:]...)
		g.free = g.free[:0]
	}
	if g.messages > 0 && cap(out) > 2*len(out) {
		out = bytes.Clone(out) // it may wait for a long time, and only its length is charged
	}
	if len(out) > 0 {
		g.Delayed = append(g.Delayed, delayedReplies{buf: out, Pos: g.Until})
		g.bytes += len(out)
	}
	return free
}

// removeFirst removes the oldest entry of Delayed.
func (g *Gate) removeFirst() {
	g.bytes -= len(g.Delayed[0].buf)
	g.Delayed = slices.Delete(g.Delayed, 0, 1)
	if len(g.Delayed) == 0 && cap(g.Delayed) > keepDelayed {
		g.Delayed = nil
	}
}

// maxBehindMessages is the length of Delayed above which messages no longer wait for the socket.
const maxBehindMessages = 1024

// keepDelayed is the maximum length of the list that an idle connection keeps.
const keepDelayed = 16

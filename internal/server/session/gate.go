package session

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// Gate withholds a connection's replies until the writes that they reveal can no longer be lost. A
// write changes the data as soon as it arrives, but is synced to the write-ahead log later. A log
// position is called safe once it meets the fsync setting, which for "always" means that it is on
// disk.
//
// For example, suppose that SET k v is logged at position 100, and another client then runs GET k.
// Both replies depend on position 100, and neither is sent until it is safe. Otherwise, a client
// could see a value that disappears in a crash.
//
// RESP replies stay in order, so each one also waits for all earlier replies. Replies in the native
// protocol, VegaDB's binary protocol, carry a request ID, so those without a dependency are sent
// immediately.
//
// The driver, which owns the socket, collects the output by calling NextOutput. The gate also
// records where Pub/Sub messages belong among the replies, until the socket is ready to accept
// them. See Session.StreamMessages.
type Gate struct {
	// Until is the log position that the output in Session.Out depends on. It never decreases.
	Until uint64
	// ready lists the parts of Session.Out that have no dependency and may be sent immediately, in
	// ascending order.
	ready []span

	Delayed []delayedReplies // oldest first, in order of log position
	bytes   int              // total size of the replies in Delayed
	late    []lateCalls      // statistics for the replies in Delayed, by log position

	subscriber *pubsub.Client // holds the messages that Delayed refers to
	messages   int            // total number of messages in Delayed
}

// span identifies the bytes [from:to] of a buffer.
type span struct{ from, to int }

// delayedReplies is a piece of output that waits for the log position Pos. It holds either encoded
// replies in buf or a count of Pub/Sub messages that are yet to be encoded.
type delayedReplies struct {
	buf      []byte
	messages int
	proto    int // RESP version in which to encode the messages
	Pos      uint64
}

// DependOn records that the session's output depends on the log up to pos.
func (s *Session) DependOn(pos uint64) { s.Gate.Until = max(s.Gate.Until, pos) }

// BeginUnorderedReply starts tracking the log dependency of a single native request. After
// executing the request, the caller must pass the results to EndUnorderedReply.
func (s *Session) BeginUnorderedReply() (start int, until uint64) {
	start = len(s.Out.Buf)
	until = s.Gate.Until
	s.Gate.Until = 0
	return start, until
}

// EndUnorderedReply finishes a native request and reports whether its reply must wait for the log.
// If everything that the reply depends on is already safe, the reply may overtake earlier ones that
// are still waiting.
func (s *Session) EndUnorderedReply(start int, until uint64) (waits bool) {
	g := &s.Gate
	waits = !s.Shared.Local.Safe(g.Until)
	if end := len(s.Out.Buf); end > start && !waits {
		if last := len(g.ready) - 1; last >= 0 && g.ready[last].to == start {
			g.ready[last].to = end
		} else {
			g.ready = append(g.ready, span{start, end})
		}
	}
	g.Until = max(g.Until, until)
	return waits
}

// NextOutput removes and returns the next replies that may be sent, or nil if there are none. The
// caller takes ownership of the buffer. After node.FlushLog, a driver calls NextOutput repeatedly
// until it returns nil.
func (s *Session) NextOutput() []byte { return s.nextOutput(true) }

// nextOutput is like NextOutput, but it normally encodes Pub/Sub messages only if drained is true,
// which means that the socket has accepted all earlier output.
func (s *Session) nextOutput(drained bool) []byte {
	out := s.takeSafe(drained)
	if s.Memory.Charged > 0 || s.Out.Charged() > 0 {
		s.Memory.Recount() // from here on, the driver charges for the output
	}
	if len(s.Gate.late) > 0 {
		// This must come after takeSafe. The log can become safe at any moment, and NextOutput is
		// not called again once the last reply has been taken.
		s.Meter.countLate()
	}
	return out
}

// takeSafe removes and returns the next piece of output whose log position is safe, or nil if there
// is none. It moves any new output that is not yet safe from s.Out to the gate.
func (s *Session) takeSafe(drained bool) []byte {
	g := &s.Gate
	if len(s.Out.Buf) > 0 {
		out := s.Out.Buf
		s.Out.Buf = nil
		if len(g.Delayed) == 0 && s.Shared.Local.Safe(g.Until) {
			g.ready = g.ready[:0]
			return out
		}
		if out = g.delay(out); len(out) > 0 {
			return out
		}
	}
	// Messages normally wait until the socket has drained. However, a client that sends a long
	// pipeline before it reads must not be blocked by the replies that pile up behind its messages.
	// Only the driver can let such output grow, so in that case the messages are encoded and passed
	// to the driver anyway.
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
		if len(out) > 0 { // empty if the user may not receive the messages
			return out
		}
	}
	return nil
}

// delay adds out to the delayed output, except for the parts that have no dependency, which it
// returns.
func (g *Gate) delay(out []byte) (ready []byte) {
	if len(g.ready) > 0 {
		var rest []byte
		offset := 0
		for _, f := range g.ready {
			rest = append(rest, out[offset:f.from]...)
			ready = append(ready, out[f.from:f.to]...)
			offset = f.to
		}
		out = append(rest, out[offset:]...)
		g.ready = g.ready[:0]
	}
	// The output may wait for a long time, and only its length is charged, so release the excess
	// capacity. The driver may have lent the session a buffer of several megabytes for one "+OK".
	if cap(out) > 2*len(out) && (g.messages > 0 || cap(out) > budget.Small) {
		out = bytes.Clone(out)
	}
	if len(out) > 0 {
		g.Delayed = append(g.Delayed, delayedReplies{buf: out, Pos: g.Until})
		g.bytes += len(out)
	}
	return ready
}

// removeFirst removes the oldest entry of Delayed.
func (g *Gate) removeFirst() {
	g.bytes -= len(g.Delayed[0].buf)
	g.Delayed = slices.Delete(g.Delayed, 0, 1)
	if len(g.Delayed) == 0 && cap(g.Delayed) > maxIdleDelayedCap {
		g.Delayed = nil
	}
}

// maxBehindMessages is the length of Delayed beyond which messages are encoded without waiting for
// the socket to drain.
const maxBehindMessages = 1024

// maxIdleDelayedCap is the largest capacity that Gate.Delayed and Gate.late retain when they become
// empty.
const maxIdleDelayedCap = 16

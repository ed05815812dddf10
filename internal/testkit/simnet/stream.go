package simnet

import (
	"syscall"
	"time"
)

const (
	segmentBytes  = 64 << 10
	sendBuffer    = 256 << 10 // maximum number of bytes that were written and not acknowledged
	receiveBuffer = 256 << 10 // above it, the receiver takes no further segment

	firstPause  = 200 * time.Millisecond // before the first retransmission; doubled after each one
	longestWait = 120 * time.Second
	mostTries   = 16 // about 15 minutes, as Linux
)

// pauseAfter returns the time before the next retransmission.
func pauseAfter(try int) time.Duration { return min(firstPause<<min(try, 20), longestWait) }

// stream is one direction of a connection.
type stream struct {
	net      *Network
	way      route
	from, to *conn

	queue []segment     // those that the receiver does not have, oldest first
	last  time.Duration // arrival of the newest one
	stuck bool          // the first one was lost: it will be sent again
	full  bool          // the first one waits until the receiver has read something
	tries int           // retransmissions of the first one

	sent, received, acked int64 // bytes
	acking                bool  // an acknowledgement is on its way
	ackTries              int
	closed                bool // the sender sends no more
	ended                 bool // the receiver has everything

	unread [][]byte // received
	size   int      // bytes in unread
}

// segment is some bytes on their way.
type segment struct {
	data    []byte // nil: the end of the stream
	leaves  time.Duration
	arrives time.Duration
}

// join connects the two ends of a connection.
func join(a, b *conn) {
	n := a.host.net
	a.peer, b.peer = b, a
	a.out = &stream{net: n, way: route{a.host.address, b.host.address}, from: a, to: b}
	b.out = &stream{net: n, way: route{b.host.address, a.host.address}, from: b, to: a}
	a.in = b.out
	b.in = a.out
}

func (s *stream) back() route { return route{s.way.to, s.way.from} }

// send adds a segment. mu is held, as in all methods.
func (s *stream) send(data []byte) {
	s.tap(data, false)
	leaves := s.net.leave(s.way, len(data)+packetHeader)
	s.last = max(s.last, leaves+s.net.latency(s.way))
	s.queue = append(s.queue, segment{data, leaves, s.last})
	s.sent += int64(len(data))
	s.net.at(s.last, s.advance)
}

// end closes the stream after the bytes that were sent.
func (s *stream) end() {
	if !s.closed {
		s.closed = true
		s.send(nil)
	}
}

// advance passes segments that have arrived to the receiver.
func (s *stream) advance() {
	for len(s.queue) > 0 && !s.stuck && !s.full {
		g := s.queue[0]
		if g.arrives > s.net.now() {
			return // its own event comes
		}
		if s.size >= receiveBuffer && !s.to.gone() {
			s.full = true
			return
		}
		if (s.to.host.off && s.net.hosts[s.way.to] == nil) || s.net.loses(s.way, len(g.data)) {
			s.retransmit()
			return
		}
		if s.to.host.off || (s.to.gone() && g.data != nil) {
			s.refuse()
			return
		}
		s.queue[0] = segment{}
		s.queue = s.queue[1:]
		s.tries = 0
		s.deliver(g)
	}
}

// retransmit sends the first segment again after a pause. A machine that is off does not.
func (s *stream) retransmit() {
	s.stuck = true
	if s.from.host.off {
		return
	}
	s.tries++
	if s.tries > mostTries {
		s.from.fail(syscall.ETIMEDOUT)
		return
	}
	s.net.after(pauseAfter(s.tries-1), func() {
		s.stuck = false
		s.advance()
	})
}

// refuse answers a segment with a reset, because the receiver does not know the connection.
func (s *stream) refuse() {
	if s.net.loses(s.back(), 0) {
		s.retransmit()
		return
	}
	s.to.fail(syscall.ECONNRESET)
	s.net.after(s.net.latency(s.back()), func() { s.from.fail(syscall.ECONNRESET) })
}

func (s *stream) deliver(g segment) {
	s.tap(g.data, true)
	s.to.hear()
	if g.data == nil {
		s.ended = true
		s.from.forget()
	} else {
		s.unread = append(s.unread, g.data)
		s.size += len(g.data)
		s.received += int64(len(g.data))
		s.acknowledge()
	}
	s.to.readable.Broadcast()
}

// acknowledge frees the sender's buffer.
func (s *stream) acknowledge() {
	if s.acking || s.acked == s.received {
		return
	}
	s.acking = true
	received := s.received
	s.net.after(s.net.latency(s.back()), func() {
		switch {
		case s.from.err != nil || s.from.host.off:
		case s.to.host.off && s.net.hosts[s.way.to] != nil && !s.net.loses(s.way, 0):
			s.from.fail(syscall.ECONNRESET)
		case !s.to.host.off && !s.net.loses(s.back(), 0):
			s.ackTries = 0
			s.acking = false
			s.acked = received
			s.from.hear()
			s.from.writable.Broadcast()
			s.acknowledge()
		case s.ackTries == mostTries:
			s.from.fail(syscall.ETIMEDOUT)
		default: // the sender sends the segment again, and gets another acknowledgement
			s.net.after(pauseAfter(s.ackTries), func() { s.acking = false; s.acknowledge() })
			s.ackTries++
		}
	})
}

// take moves received bytes to b. If the sender waits for room, it is woken.
func (s *stream) take(b []byte) int {
	total := 0
	for total < len(b) && len(s.unread) > 0 {
		k := copy(b[total:], s.unread[0])
		total += k
		s.unread[0] = s.unread[0][k:]
		if len(s.unread[0]) == 0 {
			s.unread[0] = nil
			s.unread = s.unread[1:]
		}
	}
	s.size -= total
	if s.full && s.size < receiveBuffer/2 {
		s.full = false
		s.net.after(s.net.latency(s.back()), s.advance)
	}
	return total
}

package simnet

import (
	"cmp"
	"syscall"
	"time"
)

const (
	segmentBytes  = 64 << 10
	sendBuffer    = 256 << 10 // limit on unacknowledged bytes
	receiveBuffer = 256 << 10 // delivery pauses at this many unread bytes

	initialRTO = 200 * time.Millisecond // initial retransmission timeout
	maxRTO     = 120 * time.Second
	maxTries   = 16 // about 15 minutes in total, as on Linux
)

// retransmitDelay returns the delay before the next retransmission. The delay doubles with each
// try, up to maxRTO.
func retransmitDelay(try int) time.Duration { return min(initialRTO<<min(try, 20), maxRTO) }

// A stream carries one direction of a connection. Segments wait in queue until they arrive, and
// then in unread until the receiving process reads them. All methods must be called with Network.mu
// held.
type stream struct {
	net      *Network
	route    route
	from, to *conn

	queue []segment     // segments in flight, oldest first
	last  time.Duration // arrival time of the newest segment
	stuck bool          // queue[0] was lost and awaits retransmission
	full  bool          // queue[0] awaits space in the receive buffer
	tries int           // number of retransmissions of queue[0]

	sent, received, acked int64 // in bytes
	acking                bool  // an acknowledgment is in flight
	ackTries              int
	closed                bool // the sender has closed the stream
	ended                 bool // the end of the stream has been delivered

	unread [][]byte // data received but not yet read
	size   int      // bytes in unread
	buffer int      // see conn.SetReadBuffer; 0 for the default sizes
}

func (s *stream) bufferSize(standard int) int { return cmp.Or(s.buffer, standard) }

// A segment is a chunk of data in flight.
type segment struct {
	data    []byte // nil marks the end of the stream
	leaves  time.Duration
	arrives time.Duration
}

// join connects the two ends of a connection.
func join(a, b *conn) {
	n := a.host.net
	a.peer, b.peer = b, a
	a.out = &stream{net: n, route: route{a.host.address, b.host.address}, from: a, to: b}
	b.out = &stream{net: n, route: route{b.host.address, a.host.address}, from: b, to: a}
	a.in = b.out
	b.in = a.out
}

func (s *stream) reverseRoute() route { return route{s.route.to, s.route.from} }

// send queues a segment and schedules its arrival. Jitter never lets it overtake an earlier
// segment.
func (s *stream) send(data []byte) {
	s.tap(data, false)
	leaves := s.net.reserveBandwidth(s.route, len(data)+packetHeader)
	s.last = max(s.last, leaves+s.net.latency(s.route))
	s.queue = append(s.queue, segment{data, leaves, s.last})
	s.sent += int64(len(data))
	s.net.at(s.last, s.advance)
}

// end closes the stream. The receiver sees EOF after the data that has already been sent.
func (s *stream) end() {
	if !s.closed {
		s.closed = true
		s.send(nil)
	}
}

// advance delivers, in order, the queued segments whose arrival time has passed. It stops at a
// segment that is lost, that does not fit in the receive buffer, or that triggers a reset.
//
// TCP retransmits the small writes that have queued up behind a lost one in the same packet, so they
// share its fate. If each could be lost in turn, a lossy link would carry only a few writes per second.
func (s *stream) advance() {
	room := 0 // bytes left in a retransmitted packet that has just arrived
	for len(s.queue) > 0 && !s.stuck && !s.full {
		seg := s.queue[0]
		if seg.arrives > s.net.now() {
			return // its own event will deliver it
		}
		if s.size >= s.bufferSize(receiveBuffer) && !s.to.gone() {
			s.full = true
			return
		}
		// The segment is lost if the receiving machine is still off, or if the network drops it.
		size := len(seg.data)
		sharesPacket := room > 0 && size <= room && !s.net.blocks(s.route, size)
		if (s.to.host.off && s.net.hosts[s.route.to] == nil) || (!sharesPacket && s.net.loses(s.route, size)) {
			s.retransmit()
			return
		}
		if s.tries > 0 || (room > 0 && !sharesPacket) {
			room = packetData
		}
		room -= size
		// A host that is still marked as off at this point has been replaced by a reboot, so the
		// machine does not recognize the connection. A closed receiver also rejects data, but
		// accepts the end of the stream.
		if s.to.host.off || (s.to.gone() && seg.data != nil) {
			s.sendReset()
			return
		}
		s.queue[0] = segment{}
		s.queue = s.queue[1:]
		s.tries = 0
		s.deliver(seg)
	}
}

// retransmit schedules another attempt to deliver the first segment, or fails the connection after
// maxTries attempts. A machine that is powered off does not retransmit.
func (s *stream) retransmit() {
	s.stuck = true
	if s.from.host.off {
		return
	}
	s.tries++
	if s.tries > maxTries {
		s.from.fail(syscall.ETIMEDOUT)
		return
	}
	s.net.after(retransmitDelay(s.tries-1), func() {
		s.stuck = false
		s.advance()
	})
}

// sendReset responds to a segment with a reset, because the receiver no longer recognizes the
// connection.
func (s *stream) sendReset() {
	if s.net.loses(s.reverseRoute(), 0) {
		s.retransmit()
		return
	}
	s.to.fail(syscall.ECONNRESET)
	s.net.after(s.net.latency(s.reverseRoute()), func() { s.from.fail(syscall.ECONNRESET) })
}

// deliver makes a segment, or the end of the stream, available to the receiver and wakes any
// blocked readers.
func (s *stream) deliver(seg segment) {
	s.tap(seg.data, true)
	s.to.markActive()
	if seg.data == nil {
		s.ended = true
		s.from.release()
	} else {
		s.unread = append(s.unread, seg.data)
		s.size += len(seg.data)
		s.received += int64(len(seg.data))
		s.acknowledge()
	}
	s.to.readable.Broadcast()
}

// acknowledge sends an acknowledgment for the data received so far, which frees space in the send
// buffer when it arrives. At most one acknowledgment is in flight at a time.
func (s *stream) acknowledge() {
	if s.acking || s.acked == s.received {
		return
	}
	s.acking = true
	received := s.received
	s.net.after(s.net.latency(s.reverseRoute()), func() {
		switch {
		case s.from.err != nil || s.from.host.off:
		// If the receiving machine has rebooted, it responds to the retransmitted data with a
		// reset.
		case s.to.host.off && s.net.hosts[s.route.to] != nil && !s.net.loses(s.route, 0):
			s.from.fail(syscall.ECONNRESET)
		case !s.to.host.off && !s.net.loses(s.reverseRoute(), 0):
			s.ackTries = 0
			s.acking = false
			s.acked = received
			s.from.markActive()
			s.from.writable.Broadcast()
			s.acknowledge()
		case s.ackTries == maxTries:
			s.from.fail(syscall.ETIMEDOUT)
		default:
			// The acknowledgment was lost. The sender retransmits, which triggers another one.
			s.net.after(retransmitDelay(s.ackTries), func() { s.acking = false; s.acknowledge() })
			s.ackTries++
		}
	})
}

// take moves received bytes into b and returns their number. If delivery was paused by a full
// receive buffer, it resumes once the buffer is less than half full.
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
	if s.full && s.size < s.bufferSize(receiveBuffer)/2 {
		s.full = false
		s.net.after(s.net.latency(s.reverseRoute()), s.advance)
	}
	return total
}

package server

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// outputRoom limits the output that may wait for a client. Above the limit, the session executes no more of
// its commands.
//
// If a client reads slowly, it is slowed down: above pauseOutput bytes, the server stops reading its input
// (backpressure). But some clients write a whole pipeline before they read the first reply. With a fixed
// limit, both sides would only write, and would wait for each other forever. Such a client reads nothing at
// all. So a client that reads nothing gets more room over time, up to output-limit. A slow client does not,
// so it uses little memory. If a client reads nothing even then, it gets an error, and its connection is
// closed.
type outputRoom struct {
	grown int   // present limit in bytes; 0: pauseOutput
	taken int64 // bytes that the client's system had received at the last check
	last  bool  // the limit cannot grow, and this is the last wait
}

const (
	// pauseOutput is the limit for a client that reads.
	pauseOutput = 1 << 20
	// firstSilence is how long a client must read nothing before its limit first grows. This time doubles
	// together with the limit.
	firstSilence = 5 * time.Millisecond
	// lastSilence is how long a client may read nothing when its limit cannot grow.
	lastSilence = time.Second
)

func (r *outputRoom) size() int { return max(r.grown, pauseOutput) }

// patience returns the time until the next check.
func (r *outputRoom) patience() time.Duration {
	if r.last {
		return lastSilence
	}
	return firstSilence * time.Duration(r.size()/pauseOutput)
}

// look checks a client that has reached its limit. taken is how much its system has received so far. If
// look returns an error, the connection must end.
func (r *outputRoom) look(s *Server, taken int64) *outputError {
	silent := taken == r.taken
	r.taken = taken
	if !silent {
		r.last = false
		return nil
	}
	c := s.live.Current()
	size := int64(r.size())
	more := min(2*size, c.OutputLimit)
	scarce := s.buffers.Used()+more-size > c.BufferLimit/4*3 // keep the rest for clients that read
	switch {
	case more > size && !scarce:
		r.grown, r.last = int(more), false
		return nil
	case !r.last:
		r.last = true
		return nil
	case more > size:
		return &outputError{metrics.ClosedBufferLimit, fmt.Sprintf("replies that clients do not read use up buffer-limit (%d bytes)", c.BufferLimit)}
	}
	return &outputError{metrics.ClosedOutputLimit, fmt.Sprintf("more replies wait than output-limit allows (%d bytes)", c.OutputLimit)}
}

// outputError is why a client that does not read its replies is disconnected.
type outputError struct {
	reason metrics.CloseReason
	text   string
}

func (e *outputError) Error() string {
	return e.text + ": read replies while you send, or send fewer commands at once"
}

// backlog is output that waits for the client. It is a queue of buffers, so adding more does not move the
// existing bytes.
type backlog struct {
	chunks [][]byte
	off    int // start of the unsent bytes in the first chunk
	size   int
}

func (b *backlog) len() int { return b.size }

// add appends p. If p is large, it is kept instead of copied; then add returns true.
func (b *backlog) add(p []byte) (kept bool) {
	if len(p) == 0 {
		return false
	}
	b.size += len(p)
	if len(p) >= backlogChunk {
		b.chunks = append(b.chunks, p)
		return true
	}
	if last := len(b.chunks) - 1; last >= 0 && len(p) <= cap(b.chunks[last])-len(b.chunks[last]) {
		b.chunks[last] = append(b.chunks[last], p...)
		return false
	}
	b.chunks = append(b.chunks, append(make([]byte, 0, backlogChunk), p...))
	return false
}

// next returns the next bytes to send, or nil.
func (b *backlog) next() []byte {
	if b.size == 0 {
		return nil
	}
	return b.chunks[0][b.off:]
}

// took removes the first n bytes of next.
func (b *backlog) took(n int) {
	b.size -= n
	if b.off += n; b.size == 0 {
		*b = backlog{}
	} else if b.off == len(b.chunks[0]) {
		b.chunks[0] = nil
		b.chunks, b.off = b.chunks[1:], 0
	}
}

// holdOutput updates the total size of unsent output. *held is the connection's old value, now its new one.
func (s *Session) holdOutput(held *int, now int) {
	if *held != now {
		s.account.Add(now - *held)
		s.srv.unsent.Add(int64(now - *held))
		*held = now
	}
}

// exceedsBuffers reports whether buffer-limit is exceeded, and this connection has to give way: it
// holds much, and evicting a larger one does not help. It is safe for concurrent use.
func (s *Session) exceedsBuffers() bool {
	limit, held := s.srv.buffers.Limit(), s.account.Held()
	excess := s.srv.buffers.Used() - limit
	if excess <= 0 || held <= budget.Small {
		return false
	}
	// Evicted memory is freed later, so the excess needs a limit of its own.
	return !s.srv.evictAbove(held, excess) || excess > limit/8
}

// checkOutput closes a connection if its client leaves too much output unread. held is the size of unsent
// output. progress is true if the client has read something since the last call.
func (s *Session) checkOutput(held int, progress bool) {
	switch {
	case held == 0:
		s.meta.outSince.Store(0)
		return
	case progress || s.meta.outSince.Load() == 0:
		s.meta.outSince.Store(s.srv.nowMs())
	}
	s.limitOutput(held)
}

// limitOutput closes the connection if it holds more unsent output than allowed.
func (s *Session) limitOutput(held int) {
	c := s.srv.live.Current()
	switch {
	case s.exceedsBuffers():
		s.abrupt = true
		s.fail(metrics.ClosedBufferLimit, fmt.Errorf("replies unread by all clients exceed buffer-limit of %d bytes; this one holds %d", c.BufferLimit, s.account.Held()))
	case c.OutputLimit > 0 && int64(held) > c.OutputLimit:
		s.refuseOutput(&outputError{metrics.ClosedOutputLimit, fmt.Sprintf("%d bytes of replies unread, output-limit is %d", held, c.OutputLimit)})
	}
}

// refuseOutput ends the connection after the waiting replies, with the error as the last reply.
func (s *Session) refuseOutput(err *outputError) {
	if s.closing {
		return
	}
	if s.proto == metrics.ProtocolNative {
		s.w.Buf = wire.AppendErrorReply(s.w.Buf, 0, wire.TooLarge, 0, err.Error())
	} else {
		s.resp.writer().Error(&resp.Error{Code: "ERR", Text: err.Error()})
		s.drain()
	}
	s.meta.refused.Store(true)
	s.fail(err.reason, err)
}

// backlogChunk is the minimum capacity of a chunk.
const backlogChunk = 64 << 10

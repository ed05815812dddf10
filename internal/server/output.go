package server

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// outputError is why a client that does not read its replies is disconnected.
type outputError struct {
	reason metrics.CloseReason
	text   string
}

func (e *outputError) Error() string {
	return e.text + ": read replies while you send, or send fewer commands at once"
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

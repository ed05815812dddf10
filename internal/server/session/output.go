package session

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// OutputError is why a client that does not read its replies is disconnected.
type OutputError struct {
	reason metrics.CloseReason
	text   string
}

func (e *OutputError) Error() string {
	return e.text + ": read replies while you send, or send fewer commands at once"
}

// ChargeOutput updates the total size of unsent output. *held is the connection's old value, now its new one.
func (s *Session) ChargeOutput(held *int, now int) {
	if *held != now {
		s.Account.Add(now - *held)
		s.countReplies(now - *held)
		*held = now
	}
}

// countReplies records that the connection holds n more bytes of replies. n may be negative.
func (s *Session) countReplies(n int) {
	s.replyBytes.Add(int64(n))
	s.Shared.Unsent.Add(int64(n))
}

// CheckOutput closes a connection if its client leaves too much output unread. held is the size of unsent
// output. progress is true if the client has read something since the last call.
func (s *Session) CheckOutput(held int, progress bool) {
	switch {
	case held == 0:
		s.Status.OutSince.Store(0)
		return
	case progress || s.Status.OutSince.Load() == 0:
		s.Status.OutSince.Store(s.Shared.NowMs())
	}
	s.limitOutput(held)
}

// limitOutput closes the connection if it holds more unsent output than allowed.
func (s *Session) limitOutput(held int) {
	c := s.Shared.Live.Current()
	if c.OutputLimit > 0 && int64(held) > c.OutputLimit {
		s.refuseOutput(&OutputError{
			metrics.ClosedOutputLimit,
			fmt.Sprintf("%d bytes of replies unread, output-limit is %d", held, c.OutputLimit),
		})
	}
}

// maxDiscoveryOutput replaces output-limit at sentinel-addr, whose clients need no login.
const maxDiscoveryOutput = 256 << 10

// dropSlowReader ends the connection without sending the waiting replies.
func (s *Session) dropSlowReader(why string) {
	s.Closing = true
	s.abrupt = true
	s.Shared.Disconnect(s, metrics.ClosedOutputLimit, why)
}

// refuseOutput ends the connection after the waiting replies, with the error as the last reply.
func (s *Session) refuseOutput(err *OutputError) {
	if s.Closing {
		return
	}
	s.FrontEnd.WriteFinalError(err)
	s.Status.refused.Store(true)
	s.Fail(err.reason, err)
}

// PauseOutput is the amount of output above which the session executes no more commands until some of it
// was sent. A few bytes of input can create much output.
const PauseOutput = netloop.PauseOutput

// PauseIfOutputFull stops the session if it has enough output for now.
func (s *Session) PauseIfOutputFull() bool {
	if !s.outputFull() {
		return false
	}
	s.Paused = true
	return true
}

// outputFull reports whether the driver must take the output before the session continues.
func (s *Session) outputFull() bool {
	return len(s.Out.Buf) >= chargeStep && s.Shared.pausesOutput(len(s.Out.Buf))
}

// pausesOutput is the rare part of outputFull. It is apart, so that the rest is inlined.
//
//go:noinline
func (s *Shared) pausesOutput(bytes int) bool { return bytes >= PauseOutput || s.LowOnBuffers() }

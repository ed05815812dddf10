package session

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// This file protects the server from clients that do not read their replies. Unsent output is
// charged to the connection, a session pauses while its output buffer is full, and a connection
// whose unsent output exceeds output-limit is closed.

// OutputError explains why a client that was not reading its replies is being disconnected.
type OutputError struct {
	reason metrics.CloseReason
	text   string
}

func (e *OutputError) Error() string {
	return e.text + ": read replies while sending commands, or use shorter pipelines"
}

// CheckOutput closes the connection if the client has left too much output unread, and maintains
// the timestamp for write-timeout. unsent is the size of the unsent output, and progress reports
// whether the client has read anything since the previous call.
func (s *Session) CheckOutput(unsent int, progress bool) {
	switch {
	case unsent == 0:
		s.Status.OutSince.Store(0)
		return
	case progress || s.Status.OutSince.Load() == 0:
		s.Status.OutSince.Store(s.Shared.NowMs())
	}
	s.limitOutput(unsent)
}

// limitOutput closes the connection if its unsent output exceeds output-limit.
func (s *Session) limitOutput(unsent int) {
	c := s.Shared.Live.Current()
	if c.OutputLimit > 0 && int64(unsent) > c.OutputLimit {
		s.failOutput(&OutputError{
			metrics.ClosedOutputLimit,
			fmt.Sprintf("%d bytes of replies are unread, and output-limit is %d", unsent, c.OutputLimit),
		})
	}
}

// maxDiscoveryOutput is used instead of output-limit for clients on sentinel-addr, which are
// unauthenticated.
const maxDiscoveryOutput = 256 << 10

// dropSlowReader closes the connection without sending the remaining replies.
func (s *Session) dropSlowReader(why string) {
	s.closing = true
	s.abrupt = true
	s.Shared.Connections.Disconnect(s, metrics.ClosedOutputLimit, why)
}

// failOutput closes the connection after sending the remaining replies, followed by err.
func (s *Session) failOutput(err *OutputError) {
	if s.closing {
		return
	}
	s.FrontEnd.WriteFinalError(err)
	s.Status.finalError.Store(true)
	s.Fail(err.reason, err)
}

// PauseOutput is the amount of buffered output at which the session stops executing commands until
// some of the output has been sent. The limit is needed because a few bytes of input can produce a
// lot of output.
const PauseOutput = netloop.PauseOutput

// PauseIfOutputFull pauses the session if its output buffer is full, and reports whether it did.
func (s *Session) PauseIfOutputFull() bool {
	if !s.outputFull() {
		return false
	}
	s.paused = true
	return true
}

// outputFull reports whether the driver must collect the output before the session can continue.
func (s *Session) outputFull() bool {
	return len(s.Out.Buf) >= chargeStep && s.Shared.pausesOutput(len(s.Out.Buf))
}

// pausesOutput is the slow path of outputFull. It is a separate function so that outputFull can be
// inlined.
//
//go:noinline
func (s *Shared) pausesOutput(bytes int) bool { return bytes >= PauseOutput || s.Buffers.Low(0) }

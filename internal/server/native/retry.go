package native

import (
	"bytes"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file sets aside the requests that have to wait for memory. Many goroutines of a client share
// one connection, so its other requests continue in the meantime. A request whose wait is over is
// executed again as soon as the output has space for its reply.

// A waitingFrame is a request that was refused memory.
type waitingFrame struct {
	frame []byte
	since time.Time // of the first attempt
	retry *session.Retry
}

// proxyPatience is how long a proxy's request waits if it has no deadline. The proxy can repeat a
// request that was rejected, but must report an unknown outcome for one that timed out.
const proxyPatience = time.Second

// awaitMemory sets aside the current request if err is a budget.Short, and reports whether it did.
// A FORWARD request never waits here, because its proxy does the waiting.
func (s *frontEnd) awaitMemory(frame []byte, err error) bool {
	if _, isShort := err.(budget.Short); !isShort || s.id.forwarded {
		s.conn.Memory.TakeRetry().Abandon()
		return false
	}
	f := &waitingFrame{frame: bytes.Clone(frame), since: time.Now(), retry: s.conn.Memory.TakeRetry()}
	if s.repeated != nil {
		f.since = s.repeated.since
	}
	limit := budget.MaxWait
	if s.req.Flags&wire.FlagDeadline != 0 {
		limit = time.Duration(s.req.DeadlineMs) * time.Millisecond / 2
	} else if s.conn.IsForwarder() {
		limit = proxyPatience - time.Since(f.since)
	}
	placeholder := s.conn.NewPendingReply()
	placeholder.Detached = true
	placeholder.Then = func() {
		s.woken = append(s.woken, f)
		s.conn.Postpone()
	}
	f.retry.Await(limit, placeholder.Deliver)
	return true
}

// RunPostponed executes the requests whose wait for memory is over, until the output is full.
func (s *frontEnd) RunPostponed() bool {
	conn := s.conn
	conn.Meter.BeginBatch()
	for len(s.woken) > 0 && !conn.Paused() && !conn.PauseIfOutputFull() {
		s.repeated = s.woken[0]
		conn.Memory.PutRetry(s.repeated.retry)
		if !s.executeFrame(s.repeated.frame) {
			s.repeated.retry = conn.Memory.TakeRetry()
			s.repeated.retry.Abandon() // no memory is held for the duration of a CLIENT PAUSE
			break
		}
		conn.Memory.TakeRetry().Abandon() // left over if the request was rejected before its attempt
		s.woken[0] = nil
		s.woken = s.woken[1:]
	}
	s.repeated = nil
	conn.Meter.EndBatch()
	if len(s.woken) == 0 {
		conn.EndPostponement()
	}
	return !conn.Paused() && !conn.Closing()
}

// shortenDeadline subtracts the time that a repeated request has waited from its deadline.
func (f *waitingFrame) shortenDeadline(req *wire.Request) {
	waited := uint32(time.Since(f.since).Milliseconds())
	req.DeadlineMs -= min(waited, req.DeadlineMs)
}

// DropInput discards the requests whose wait for memory is over.
func (s *frontEnd) DropInput() {
	for _, f := range s.woken {
		f.retry.Abandon()
	}
	s.woken = nil
}

// Memory returns the size of the requests whose wait for memory is over. Until then, their
// placeholders are charged for them.
func (s *frontEnd) Memory() (parser, retained int) {
	for _, f := range s.woken {
		retained += len(f.frame)
	}
	return 0, retained
}

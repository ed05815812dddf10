package server

import (
	"errors"
	"net/netip"
	"time"
)

// reapEvery is the interval at which time limits of connections are checked.
const reapEvery = time.Second

// trimAfter is the idle time after which a session frees its buffers.
const trimAfter = 3 * time.Second

// refusedTimeout limits the time without any traffic after refuseOutput. After that, the remaining replies
// are dropped.
const refusedTimeout = 5 * time.Second

// noteRefusal counts a refused connection. It logs at most one line per second, so that an attacker cannot
// fill the disk.
func (s *Server) noteRefusal(remote netip.AddrPort, reason CloseReason) {
	count := s.stats.closed[reason].Add(1)
	if !s.door.WorthLogging(s.nowMs()) {
		return
	}
	s.logger.Warn("connections refused", "reason", reason.String(), "remote", remote, "refused_so_far", count)
}

// refusal returns the reply to a refused connection. Its protocol is still unknown, so it gets a RESP
// error, which people can read too. The Go client knows these texts.
func (s *Server) refusal(reason CloseReason) []byte {
	switch reason {
	case ClosedTooMany, ClosedTooManyFromAddress:
		return []byte(tooManyClients)
	case ClosedShutdown:
		return []byte("-ERR the server is shutting down\r\n")
	}
	return nil
}

// noteClose counts and logs a connection that the server closes.
func (s *Server) noteClose(ses *Session, reason CloseReason, err error) {
	s.stats.closed[reason].Add(1)
	if reason == ClosedByPeer {
		return // QUIT is normal, so it is not logged
	}
	s.logger.Info("connection closed", "remote", ses.remote, "client", ses.id, "reason", reason.String(), "err", err)
}

// noteEnd counts a connection that ends without a call of noteClose.
func (s *Server) noteEnd(ses *Session) {
	switch {
	case ses.closing, ses.cut.Load():
	case s.door.Closed():
		s.stats.closed[ClosedShutdown].Add(1)
	default:
		s.stats.closed[ClosedByPeer].Add(1)
	}
}

// runReaper closes connections that exceed a time limit.
func (s *Server) runReaper() {
	defer s.background.Done()
	tick := time.NewTicker(reapEvery)
	defer tick.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}
		s.reapAll(s.nowMs())
		s.checkLeaders()
		s.rates.update(s)
	}
}

func (s *Server) reapAll(now int64) {
	for _, ses := range s.door.Open() {
		s.reap(ses, now)
	}
}

func (s *Server) reap(ses *Session, now int64) {
	c := s.live.Current()
	over := func(since int64, limit time.Duration) bool {
		return since > 0 && limit > 0 && now-since > limit.Milliseconds()
	}
	switch m := &ses.meta; {
	case !m.greeted.Load() && over(m.openedAt, c.HandshakeTimeout):
		s.cutOff(ses, ClosedHandshakeTimeout, "not authenticated in time (handshake-timeout)")
	case over(m.frameSince.Load(), c.FrameTimeout):
		s.cutOff(ses, ClosedFrameTimeout, "a command was not complete in time (frame-timeout)")
	case m.refused.Load() && over(m.outSince.Load(), refusedTimeout):
		if !ses.cut.Swap(true) {
			ses.link.close() // already counted and logged
		}
	case over(m.outSince.Load(), c.WriteTimeout):
		s.cutOff(ses, ClosedWriteTimeout, "replies were not read in time (write-timeout)")
	case over(m.lastActive.Load(), c.IdleTimeout) && m.forwards.Load() == 0 && !m.listening.Load() && len(m.blocked.list()) == 0:
		s.cutOff(ses, ClosedIdle, "idle (idle-timeout)")
	case over(m.lastActive.Load(), trimAfter) && m.trimmed.Load() <= m.lastActive.Load():
		m.trimmed.Store(now)
		ses.link.trim()
	}
}

// cutOff closes a connection from a goroutine that is not its driver's.
func (s *Server) cutOff(ses *Session, reason CloseReason, why string) {
	if ses.cut.Swap(true) {
		return // the driver will close it soon
	}
	s.noteClose(ses, reason, errors.New(why))
	go ses.link.close() // it may lock the session, and so may the caller: PUBLISH to a channel of its own
}

// CloseReason is why a connection was closed.
type CloseReason uint8

const (
	ClosedNot CloseReason = iota
	ClosedByPeer
	ClosedRefused
	ClosedTooMany
	ClosedTooManyFromAddress
	ClosedShutdown
	ClosedProtocolError
	ClosedHTTP
	ClosedInputLimit // only in a server; a router stops reading instead
	ClosedOutputLimit
	ClosedBufferLimit
	ClosedIdle
	ClosedHandshakeTimeout
	ClosedFrameTimeout
	ClosedWriteTimeout
	ClosedKilled // CLIENT KILL
	CloseReasons // number of reasons
)

// String returns the value of the metric's label.
func (r CloseReason) String() string {
	return [CloseReasons]string{
		"", "peer", "refused", "max_connections", "max_connections_per_address", "shutdown", "protocol_error", "http",
		"input_limit", "output_limit", "buffer_limit", "idle_timeout", "handshake_timeout", "frame_timeout", "write_timeout", "killed",
	}[r]
}

// tooManyClients is the reply to a connection above the limit. Its protocol is still unknown, so it gets the RESP
// error, which people can read too.
const tooManyClients = "-ERR max number of clients reached\r\n"

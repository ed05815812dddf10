package server

import (
	"errors"
	"net/netip"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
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
func (s *Server) noteRefusal(remote netip.AddrPort, reason metrics.CloseReason) {
	count := s.stats.Closed[reason].Add(1)
	if !s.door.WorthLogging(s.nowMs()) {
		return
	}
	s.logger.Warn("connections refused", "reason", reason.String(), "remote", remote, "refused_so_far", count)
}

// refusal returns the reply to a refused connection. Its protocol is still unknown, so it gets a RESP
// error, which people can read too. The Go client knows these texts.
func (s *Server) refusal(reason metrics.CloseReason) []byte {
	switch reason {
	case metrics.ClosedTooMany, metrics.ClosedTooManyFromAddress:
		return []byte(tooManyClients)
	case metrics.ClosedShutdown:
		return []byte("-ERR the server is shutting down\r\n")
	}
	return nil
}

// noteClose counts and logs a connection that the server closes.
func (s *Server) noteClose(ses *Session, reason metrics.CloseReason, err error) {
	s.stats.Closed[reason].Add(1)
	if reason == metrics.ClosedByPeer {
		return // QUIT is normal, so it is not logged
	}
	s.logger.Info("connection closed", "remote", ses.remote, "client", ses.id, "reason", reason.String(), "err", err)
}

// noteEnd counts a connection that ends without a call of noteClose.
func (s *Server) noteEnd(ses *Session) {
	switch {
	case ses.closing, ses.cut.Load():
	case s.door.Closed():
		s.stats.Closed[metrics.ClosedShutdown].Add(1)
	default:
		s.stats.Closed[metrics.ClosedByPeer].Add(1)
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
		s.rates.Update(&s.stats)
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
		s.cutOff(ses, metrics.ClosedHandshakeTimeout, "not authenticated in time (handshake-timeout)")
	case over(m.frameSince.Load(), c.FrameTimeout):
		s.cutOff(ses, metrics.ClosedFrameTimeout, "a command was not complete in time (frame-timeout)")
	case m.refused.Load() && over(m.outSince.Load(), refusedTimeout):
		if !ses.cut.Swap(true) {
			ses.link.close() // already counted and logged
		}
	case over(m.outSince.Load(), c.WriteTimeout):
		s.cutOff(ses, metrics.ClosedWriteTimeout, "replies were not read in time (write-timeout)")
	case over(m.lastActive.Load(), c.IdleTimeout) && !m.listening.Load() && ses.state.Waiting.Load() == 0:
		s.cutOff(ses, metrics.ClosedIdle, "idle (idle-timeout)")
	case over(m.lastActive.Load(), trimAfter) && m.trimmed.Load() <= m.lastActive.Load():
		m.trimmed.Store(now)
		ses.link.trim()
	}
}

// cutOff closes a connection from a goroutine that is not its driver's.
func (s *Server) cutOff(ses *Session, reason metrics.CloseReason, why string) {
	if ses.cut.Swap(true) {
		return // the driver will close it soon
	}
	s.noteClose(ses, reason, errors.New(why))
	go ses.link.close() // it may lock the session, and so may the caller: PUBLISH to a channel of its own
}

// tooManyClients is the reply to a connection above the limit. Its protocol is still unknown, so it gets the RESP
// error, which people can read too.
const tooManyClients = "-ERR max number of clients reached\r\n"

package session

import (
	"errors"
	"net/netip"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// reapEvery is the interval at which time limits of connections are checked.
const reapEvery = time.Second

// TrimAfter is the idle time after which a session frees its buffers.
const TrimAfter = 3 * time.Second

// refusedTimeout limits the time without any traffic after refuseOutput. After that, the remaining replies
// are dropped.
const refusedTimeout = 5 * time.Second

// refuse counts and logs a refused connection, and returns the reply for it. Its protocol is still unknown, so it
// gets a RESP error, which people can read too. The Go client knows these texts.
func (s *Shared) refuse(remote netip.AddrPort, reason metrics.CloseReason) []byte {
	count := s.Counters.Closed[reason].Add(1)
	if _, ok := s.refusalLog.MayLog(s.NowMs()); ok {
		s.Logger.Warn("connections refused", "reason", reason.String(), "remote", remote, "refused_so_far", count)
	}
	if reason == metrics.ClosedShutdown {
		return []byte("-ERR the server is shutting down\r\n")
	}
	return []byte("-ERR max number of clients reached\r\n")
}

// recordClose counts and logs a connection that the server closes.
func (s *Shared) recordClose(ses *Session, reason metrics.CloseReason, err error) {
	ses.Meter.Traffic.Closed[reason].Add(1)
	if reason == metrics.ClosedByPeer {
		return // QUIT is normal, so it is not logged
	}
	s.Logger.Info("connection closed",
		"remote", ses.RemoteAddr, "client", ses.ID, "reason", reason.String(), "err", err)
}

// recordEnd counts a connection that ends without a call of recordClose.
func (s *Shared) recordEnd(ses *Session) {
	switch {
	case ses.Closing, ses.Disconnecting.Load():
	case s.Sessions.Closed():
		ses.Meter.Traffic.Closed[metrics.ClosedShutdown].Add(1)
	default:
		ses.Meter.Traffic.Closed[metrics.ClosedByPeer].Add(1)
	}
}

// RunReaper closes connections that exceed a time limit.
func (s *Shared) RunReaper() {
	s.trimPool()
	for range timeutil.Ticks(s.Ctx.Done(), reapEvery) {
		s.trimPool()
		s.Hub.Shrink()
		s.reclaimBorrowed()
		s.ReapAll(s.NowMs())
		s.CheckLeaders()
		s.Rates.Update(&s.Counters)
	}
}

// ReapAll closes stalled readers if buffers are short, and calls Reap for all connections.
func (s *Shared) ReapAll(now int64) {
	s.closeStalledReaders(now)
	for _, ses := range s.Sessions.Open() {
		s.Reap(ses, now)
	}
}

// Reap closes a connection that has exceeded a timeout, or frees its buffers if it is idle. now is in unix ms.
func (s *Shared) Reap(ses *Session, now int64) {
	c := s.Live.Current()
	over := func(since int64, limit time.Duration) bool {
		return since > 0 && limit > 0 && now-since > limit.Milliseconds()
	}
	m := &ses.Status
	if !m.LoggedIn.Load() && !s.Users.Known() {
		m.excusedMs.Store(now - m.OpenedAt) // nobody can log in yet
	}
	mayIdle := m.Subscribed.Load() || m.pending.Load() || ses.State.FromNode
	switch {
	case !m.LoggedIn.Load() && !m.hashing.Load() && over(m.OpenedAt+m.excusedMs.Load(), c.HandshakeTimeout):
		s.Disconnect(ses, metrics.ClosedHandshakeTimeout, "not authenticated in time (handshake-timeout)")
	case m.working.Load(): // the client waits for the server, so none of the limits below applies
		m.LastActive.Store(now)
	case over(m.frameSince.Load(), c.FrameTimeout):
		s.Disconnect(ses, metrics.ClosedFrameTimeout, "a command was not complete in time (frame-timeout)")
	case m.refused.Load() && over(m.OutSince.Load(), refusedTimeout):
		if !ses.Disconnecting.Swap(true) {
			ses.Link.Disconnect() // already counted and logged
		}
	case over(m.OutSince.Load(), c.WriteTimeout):
		s.Disconnect(ses, metrics.ClosedWriteTimeout, "replies were not read in time (write-timeout)")
	case over(m.LastActive.Load(), c.IdleTimeout) && !mayIdle:
		s.Disconnect(ses, metrics.ClosedIdle, "idle (idle-timeout)")
	case over(m.LastActive.Load(), TrimAfter) && m.trimmed.Load() <= m.LastActive.Load():
		m.trimmed.Store(now)
		ses.Link.Trim()
	}
}

// Disconnect closes a connection from a goroutine that is not its driver's.
func (s *Shared) Disconnect(ses *Session, reason metrics.CloseReason, why string) {
	if ses.Disconnecting.Swap(true) {
		return // the driver will close it soon
	}
	s.recordClose(ses, reason, errors.New(why))
	go ses.Link.Disconnect() // it may lock the session, and so may the caller: PUBLISH to a channel of its own
}

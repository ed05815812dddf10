package session

import (
	"errors"
	"net/netip"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file implements the reaper, a background goroutine that enforces connection timeouts and
// frees the buffers of idle connections.

// reapInterval is the interval at which the reaper checks the connections.
const reapInterval = time.Second

// TrimAfter is how long a session must be idle before its buffers are freed.
const TrimAfter = 3 * time.Second

// finalErrorTimeout is how long a connection may remain without traffic after failOutput has queued
// its final error. When it expires, the remaining replies are discarded.
const finalErrorTimeout = 5 * time.Second

// reject counts and logs a rejected connection, and returns the reply to send before closing it.
// The client's protocol is not known yet, so the reply is a RESP error, which is also
// human-readable. The Go client recognizes these messages.
func (cs *Connections) reject(remote netip.AddrPort, reason metrics.CloseReason) []byte {
	count := cs.stats.Counters.Closed[reason].Add(1)
	if _, ok := cs.rejectLog.MayLog(cs.process.NowMs()); ok {
		cs.process.Logger.Warn("connections rejected", "reason", reason.String(), "remote", remote,
			"refused_so_far", count)
	}
	if reason == metrics.ClosedShutdown {
		return []byte("-ERR the server is shutting down\r\n")
	}
	return []byte("-ERR max number of clients reached\r\n")
}

// recordClose counts and logs a connection that the server is closing.
func (cs *Connections) recordClose(ses *Session, reason metrics.CloseReason, err error) {
	if ses.closeRecorded.Swap(true) {
		return // only the first reason counts
	}
	ses.Meter.Traffic.Closed[reason].Add(1)
	if reason == metrics.ClosedByPeer {
		return // QUIT is normal, so it is not logged
	}
	info := ses.Status.Info.Load()
	cs.process.Logger.Info("connection closed", "remote", FormatAddr(ses.RemoteAddr), "client", ses.ID,
		"name", auditText(info.Name), "user", auditText(info.User), "reason", reason.String(), "err", err)
}

// recordEnd counts a connection that was closed without a call to recordClose.
func (cs *Connections) recordEnd(ses *Session) {
	switch {
	case ses.closeRecorded.Swap(true):
	case cs.Closed():
		ses.Meter.Traffic.Closed[metrics.ClosedShutdown].Add(1)
	default:
		ses.Meter.Traffic.Closed[metrics.ClosedByPeer].Add(1)
	}
}

// RunReaper periodically closes connections that have timed out and reclaims unused memory. It
// returns when s.Ctx is canceled.
func (s *Shared) RunReaper() {
	s.Reclaimer.trimPool()
	for range timeutil.Ticks(s.Ctx.Done(), reapInterval) {
		s.Reclaimer.trimPool()
		s.Messaging.Hub.Shrink()
		s.Reclaimer.reclaimBorrowed()
		s.Buffers.CapacityChanged()
		s.ReapAll(s.NowMs())
		s.Messaging.CheckLeaders()
		s.Stats.Rates.Update(&s.Stats.Counters)
		if s.Stats.InFlight() > s.Stats.CountBlocked() {
			s.Schedule.Touch() // a long request is running in the background
		}
	}
}

// ReapAll closes stalled and slow readers if buffer memory is short, and then calls Reap for every
// connection.
func (s *Shared) ReapAll(now int64) {
	s.Reclaimer.closeStalledReaders(now)
	s.Reclaimer.closeFailedTrials()
	for _, ses := range s.Connections.Open() {
		s.Connections.Reap(ses, now)
	}
}

// Reap closes a connection if it has exceeded a timeout, or frees its buffers if it is idle. now is
// in Unix milliseconds.
func (cs *Connections) Reap(ses *Session, now int64) {
	c := cs.process.Live.Current()
	timedOut := func(since int64, limit time.Duration) bool {
		return since > 0 && limit > 0 && now-since > limit.Milliseconds()
	}
	status := &ses.Status
	if !status.LoggedIn.Load() && !cs.process.Users.Known() {
		status.excusedMs.Store(now - status.OpenedAt) // logins are not possible yet
	}
	if timedOut(status.OutSince.Load(), slowAfterMs*time.Millisecond) {
		ses.setFast(false)
	}
	mayIdle := status.Subscribed.Load() || status.pending.Load() || ses.State.FromNode
	// A client that receives messages may be busy for any length of time, as in Redis. It is limited
	// by MaxUnreadMessages and by closeStalledReaders instead of write-timeout.
	mayStall := status.Subscribed.Load() || ses.Messages.unread()
	switch {
	// Time that the server spends checking a password (hashing) or loading its users is not the
	// client's fault, and excusedMs extends the deadline by that amount.
	case !status.LoggedIn.Load() && !status.hashing.Load() &&
		timedOut(status.OpenedAt+status.excusedMs.Load(), c.HandshakeTimeout):
		cs.Disconnect(ses, metrics.ClosedHandshakeTimeout, "not authenticated in time (handshake-timeout)")
	case status.working.Load(): // the client is waiting for the server, so no timeout applies
		status.LastActive.Store(now)
		cs.process.Schedule.Touch()
	case timedOut(status.frameSince.Load(), c.FrameTimeout):
		cs.Disconnect(ses, metrics.ClosedFrameTimeout, "a command was not fully received in time (frame-timeout)")
	case status.finalError.Load() && timedOut(status.OutSince.Load(), finalErrorTimeout):
		if !ses.Disconnecting.Swap(true) {
			ses.Link.Disconnect() // already counted and logged
		}
	case timedOut(status.OutSince.Load(), c.WriteTimeout) && !mayStall:
		cs.Disconnect(ses, metrics.ClosedWriteTimeout, "replies were not read in time (write-timeout)")
	case timedOut(status.LastActive.Load(), c.IdleTimeout) && !mayIdle:
		cs.Disconnect(ses, metrics.ClosedIdle, "idle (idle-timeout)")
	// Trim only once per idle period.
	case timedOut(status.LastActive.Load(), TrimAfter) && status.trimmed.Load() <= status.LastActive.Load():
		status.trimmed.Store(now)
		ses.Link.Trim()
	}
}

// Disconnect closes a connection and logs the reason. It may be called from goroutines other than
// the driver's.
func (cs *Connections) Disconnect(ses *Session, reason metrics.CloseReason, why string) {
	if ses.Disconnecting.Swap(true) {
		return // the driver will close it soon
	}
	cs.recordClose(ses, reason, errors.New(why))
	// Disconnect on a new goroutine, because the link may lock the session and the caller may
	// already hold that lock, for example when a client publishes to a channel that it subscribes
	// to.
	go ses.Link.Disconnect()
}

package server

import (
	"net"
	"net/netip"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// driverOptions returns the options of a driver. If proxy is set, its sessions serve the whole cluster.
func (s *Server) driverOptions(proxy bool) netloop.Options {
	return netloop.Options{
		Host:         &driverHost{s, proxy},
		Log:          s.local.Log,
		SyncAlways:   s.durability == wire.DurabilityAlways,
		Network:      s.opts.Network,
		TLS:          s.opts.TLS,
		Settings:     s.live,
		Buffers:      s.buffers,
		MaxLingering: s.descriptors.Lingering,
		Logger:       s.logger,
	}
}

// driverHost implements netloop.Host for one port.
type driverHost struct {
	srv   *Server
	proxy bool
}

func (h *driverHost) Accept(conn netloop.Conn, remote, local netip.AddrPort) (netloop.Session, []byte) {
	c := &connection{conn: conn}
	ses, refused := h.srv.admit(remote, local, c)
	if ses == nil {
		h.srv.noteRefusal(remote, refused)
		return nil, h.srv.refusal(refused)
	}
	c.ses = ses
	if h.proxy {
		ses.serveCluster()
	}
	return c, nil
}

func (h *driverHost) Remove(c netloop.Session) {
	ses := c.(*connection).ses
	h.srv.noteEnd(ses)
	h.srv.forget(ses)
}

func (h *driverHost) IdleFor(c netloop.Session) time.Duration {
	return time.Duration(h.srv.nowMs()-c.(*connection).ses.meta.lastActive.Load()) * time.Millisecond
}

func (h *driverHost) Background() (loading, perRequest bool) {
	return !h.srv.local.Ready(), h.srv.local.Clustered() || !h.srv.hasNode()
}

// ServeNode serves a connection on which another node, or this one, forwards requests of its clients. That node has
// checked the clients' rights and counted their connections. It returns at once.
func (s *Server) ServeNode(conn net.Conn) {
	s.serveInternal(conn, netip.AddrPort{}, netip.AddrPort{}, func(ses *Session) {
		ses.login.required, ses.state.FromNode = false, true
		ses.setUser(auth.Everybody())
	})
}

// ServeUser serves a connection inside this process, for a user who has logged in outside of it, for example in the
// console. from is the user's address. Its commands reach the whole cluster. It returns at once.
func (s *Server) ServeUser(conn net.Conn, from netip.AddrPort, user *auth.User) {
	s.serveInternal(conn, from, s.addr, func(ses *Session) {
		ses.counts = &s.unlisted
		if ses.login.required {
			ses.logIn(user)
		}
		if s.opts.Cluster != nil {
			ses.serveCluster()
		}
	})
}

// serveInternal serves a connection to which the limits on the number of connections do not apply.
func (s *Server) serveInternal(conn net.Conn, from, to netip.AddrPort, prepare func(*Session)) {
	s.nodes.Serve(conn, func(conn netloop.Conn) netloop.Session {
		c := &connection{conn: conn}
		c.ses, _ = s.door.Admit(from.Addr(), 0, 0, func() *Session { return s.enter(c, from, to) })
		if c.ses == nil {
			return nil // the server is stopping
		}
		prepare(c.ses)
		return c
	})
}

// connection joins a session and its driver. It implements netloop.Session, and link.
type connection struct {
	ses    *Session
	conn   netloop.Conn
	unsent int // bytes of output that are included in the server's total
}

func (c *connection) deliver(w *wait) { c.conn.Deliver(w) }
func (c *connection) close()          { c.conn.Close() }
func (c *connection) trim()           { c.conn.Do(func() { c.ses.trim() }) }

func (c *connection) HangUp() { c.ses.hangUp() }
func (c *connection) Resume() { c.ses.Resume() }
func (c *connection) Close()  { c.ses.drain() }

func (c *connection) Input(data []byte) {
	s := c.ses
	s.srv.stats.BytesIn.Add(uint64(len(data)))
	s.meta.work.in.Add(int64(len(data)))
	if s.closing && s.meta.outSince.Load() != 0 {
		// Some clients send everything before they read the last replies.
		s.meta.outSince.Store(s.srv.nowMs())
	}
	s.Input(data)
}

func (c *connection) Complete(results []any) {
	c.ses.Complete(results...)
}

func (c *connection) Lend(buf []byte) (taken bool) {
	if c.ses.w.Buf != nil {
		return false
	}
	c.ses.w.Buf = buf
	return true
}

func (c *connection) Output() (out []byte, heldUntil uint64) {
	s := c.ses
	out = s.next()
	if out != nil {
		s.srv.stats.BytesOut.Add(uint64(len(out)))
		s.meta.work.out.Add(int64(len(out)))
	}
	if len(s.gate.held) > 0 {
		heldUntil = s.gate.held[0].pos
	}
	return out, heldUntil
}

func (c *connection) Unsent(u netloop.Unsent) {
	s := c.ses
	s.noteUnsent(u.Bytes)
	if u.Bytes == 0 && c.unsent == 0 {
		return
	}
	s.holdOutput(&c.unsent, u.Bytes)
	s.checkOutput(u.Refused, u.Progress)
	if u.Enforce {
		s.limitOutput(u.Bytes)
	}
}

func (c *connection) State() netloop.State {
	s := c.ses
	var flags netloop.Flags
	if s.closing {
		flags |= netloop.Closing
	}
	if s.abrupt {
		flags |= netloop.Abrupt
	}
	if s.queue.open > 0 {
		flags |= netloop.Pending
	}
	if s.parked {
		flags |= s.pauseFlags()
	}
	if s.muchOutput() {
		flags |= netloop.OutputFull
	}
	return netloop.State{Flags: flags, Buffered: len(s.w.Buf), Held: s.gate.bytes, DependsOn: s.gate.until}
}

// pauseFlags returns the flags of a parked session.
func (s *Session) pauseFlags() netloop.Flags {
	flags := netloop.Paused
	if s.canResume() {
		flags |= netloop.CanResume
	}
	if s.full() {
		flags |= netloop.InputFull
	}
	return flags
}

func (c *connection) Fail(why netloop.Failure, err error) {
	switch why {
	case netloop.FailedHandshake:
		c.ses.fail(metrics.ClosedHandshakeTimeout, err)
	case netloop.FailedWrite:
		c.ses.fail(metrics.ClosedWriteTimeout, err)
	case netloop.FailedOutputLimit:
		c.ses.refuseOutput(&outputError{metrics.ClosedOutputLimit, err.Error()})
	case netloop.FailedBufferLimit:
		c.ses.refuseOutput(&outputError{metrics.ClosedBufferLimit, err.Error()})
	}
}

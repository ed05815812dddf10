package simnet

import (
	"cmp"
	"net"
	"slices"
	"syscall"
	"time"
)

// This file handles the ways in which a connection can end: a normal close, a reset, a machine
// losing power, and a keepalive timeout. The unexported methods must be called with Network.mu
// held.

func (c *conn) Close() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	c.close()
	return nil
}

// CloseWrite shuts down the sending side of the connection.
func (c *conn) CloseWrite() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.gone() {
		return c.opError("close", net.ErrClosed)
	}
	c.out.end()
	return nil
}

// ClosedByPeer reports whether the other end of a simulated connection has been closed, even if this
// end has not been told yet.
func ClosedByPeer(nc net.Conn) bool {
	c := nc.(*conn)
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	return c.peer != nil && c.peer.closed
}

// close closes the process's socket. The kernel still delivers any data that was already written,
// unless there is unread input, in which case it sends a reset instead (RFC 2525, 2.17).
func (c *conn) close() {
	if c.closed {
		return
	}
	c.closed = true
	if c.accepted {
		c.process.open--
	}
	switch {
	// The connection was never established or is already broken, so there is nothing to send.
	case c.peer == nil || c.err != nil:
	case c.in.size > 0:
		c.abort()
	default:
		c.out.end()
	}
	c.release()
	c.wakeAll()
}

// abort breaks the connection and sends a reset to the peer. The reset is not retransmitted if it
// is lost.
func (c *conn) abort() {
	n := c.host.net
	c.fail(syscall.ECONNRESET)
	if !n.loses(c.out.route, 0) {
		n.after(n.latency(c.out.route), func() { c.peer.fail(syscall.ECONNRESET) })
	}
}

// fail marks this end of the connection as broken and discards all unsent and unread data.
func (c *conn) fail(err error) {
	if c.err != nil || c.host.off {
		return
	}
	c.err = err
	if c.peer != nil {
		c.out.queue = nil
		c.in.unread = nil
		c.in.size = 0
		// Resume the blocked sender, so that its next segment triggers a reset.
		if c.in.full {
			c.in.full = false
			c.host.net.after(0, c.in.advance)
		}
	}
	c.release()
	c.wakeAll()
}

// vanish closes the connection silently because its machine has lost power. Segments that have
// already left the machine still arrive.
func (c *conn) vanish() {
	if c.peer != nil {
		now := c.host.net.now()
		c.out.queue = slices.DeleteFunc(c.out.queue, func(g segment) bool { return g.leaves > now })
	}
	c.closed = true
	c.wakeAll()
}

// release removes the connection from its host once it is broken, or closed with all of its data
// delivered.
func (c *conn) release() {
	allSent := c.peer == nil || c.out.ended
	if c.err != nil || (c.closed && allSent) {
		c.host.conns = slices.DeleteFunc(c.host.conns, func(other *conn) bool { return other == c })
	}
}

// Go's default keepalive settings.
const (
	defaultIdle   = 15 * time.Second
	defaultProbes = 9
)

// startKeepAlive fills in the default keepalive settings and schedules the first probe.
func (c *conn) startKeepAlive() {
	k := &c.keepAlive
	if !k.Enable {
		*k = net.KeepAliveConfig{}
	}
	k.Idle = cmp.Or(k.Idle, defaultIdle)
	k.Interval = cmp.Or(k.Interval, defaultIdle)
	k.Count = cmp.Or(k.Count, defaultProbes)
	c.markActive()
	c.host.net.after(k.Idle, c.probe)
}

// markActive records that something has arrived from the peer, which restarts the keepalive timer.
func (c *conn) markActive() { c.lastActive, c.probes = c.host.net.now(), 0 }

// probe sends a keepalive probe if the connection has been idle for long enough, and schedules the
// next check. It breaks the connection if the remote machine no longer recognizes it, or if too
// many probes receive no response.
func (c *conn) probe() {
	n := c.host.net
	k := &c.keepAlive
	if c.err != nil || c.host.off || (c.closed && c.out.ended) {
		return
	}
	idle := n.now() - c.lastActive
	// While data is unacknowledged, retransmissions detect a dead peer, so no probe is needed.
	if (idle < k.Idle && c.probes == 0) || c.unacked() > 0 {
		n.after(max(k.Idle-idle, k.Interval), c.probe)
		return
	}
	reached := !n.loses(c.out.route, 0) && !n.loses(c.in.route, 0) && n.hosts[c.out.route.to] != nil
	switch {
	// The machine responds, but it has rebooted or its end is broken, so the response is a reset.
	case reached && (c.peer.host.off || c.peer.err != nil):
		c.fail(syscall.ECONNRESET)
	case reached:
		c.markActive()
		n.after(k.Idle, c.probe)
	case c.probes == k.Count:
		c.fail(syscall.ETIMEDOUT)
	default:
		c.probes++
		n.after(k.Interval, c.probe)
	}
}

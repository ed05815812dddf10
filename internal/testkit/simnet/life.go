package simnet

import (
	"cmp"
	"net"
	"slices"
	"syscall"
	"time"
)

func (c *conn) Close() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.failure("close", net.ErrClosed)
	}
	c.close()
	return nil
}

// CloseWrite ends the outgoing direction.
func (c *conn) CloseWrite() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.gone() {
		return c.failure("close", net.ErrClosed)
	}
	c.out.end()
	return nil
}

// close ends the connection for the process. The kernel sends what was written. If there is unread
// input, it sends a reset instead (RFC 2525, 2.17). mu is held, as in all functions below.
func (c *conn) close() {
	if c.closed {
		return
	}
	c.closed = true
	if c.accepted {
		c.process.open--
	}
	switch {
	case c.peer == nil || c.err != nil:
	case c.in.size > 0:
		c.abort()
	default:
		c.out.end()
	}
	c.forget()
	c.wakeAll()
}

// abort resets the connection.
func (c *conn) abort() {
	n := c.host.net
	c.fail(syscall.ECONNRESET)
	if !n.loses(c.out.way, 0) {
		n.after(n.latency(c.out.way), func() { c.peer.fail(syscall.ECONNRESET) })
	}
}

// fail breaks the connection on this side. Neither unsent nor unread data survives.
func (c *conn) fail(err error) {
	if c.err != nil || c.host.off {
		return
	}
	c.err = err
	if c.peer != nil {
		c.out.queue = nil
		c.in.unread = nil
		c.in.size = 0
		if c.in.full { // its sender gets a reset
			c.in.full = false
			c.host.net.after(0, c.in.advance)
		}
	}
	c.forget()
	c.wakeAll()
}

// vanish ends the connection on a machine that is switched off. What has left it still arrives.
func (c *conn) vanish() {
	if c.peer != nil {
		now := c.host.net.now()
		c.out.queue = slices.DeleteFunc(c.out.queue, func(g segment) bool { return g.leaves > now })
	}
	c.closed = true
	c.wakeAll()
}

// forget removes the connection from the machine when the kernel has nothing more to do for it.
func (c *conn) forget() {
	allSent := c.peer == nil || c.out.ended
	if c.err != nil || (c.closed && allSent) {
		c.host.conns = slices.DeleteFunc(c.host.conns, func(other *conn) bool { return other == c })
	}
}

// Go's keepalive settings if there are no others.
const (
	usualIdle   = 15 * time.Second
	usualProbes = 9
)

// watch starts the keepalive probes.
func (c *conn) watch() {
	k := &c.keepAlive
	if !k.Enable {
		*k = net.KeepAliveConfig{}
	}
	k.Idle = cmp.Or(k.Idle, usualIdle)
	k.Interval = cmp.Or(k.Interval, usualIdle)
	k.Count = cmp.Or(k.Count, usualProbes)
	c.hear()
	c.host.net.after(k.Idle, c.probe)
}

// hear records that data has arrived from the other side.
func (c *conn) hear() { c.heard, c.probes = c.host.net.now(), 0 }

// probe checks whether the other machine still knows the connection, after a time
// without any data.
func (c *conn) probe() {
	n := c.host.net
	k := &c.keepAlive
	if c.err != nil || c.host.off || (c.closed && c.out.ended) {
		return
	}
	quiet := n.now() - c.heard
	if (quiet < k.Idle && c.probes == 0) || c.unacked() > 0 { // retransmissions find out too
		n.after(max(k.Idle-quiet, k.Interval), c.probe)
		return
	}
	reached := !n.loses(c.out.way, 0) && !n.loses(c.in.way, 0) && n.hosts[c.out.way.to] != nil
	switch {
	case reached && (c.peer.host.off || c.peer.err != nil):
		c.fail(syscall.ECONNRESET)
	case reached:
		c.hear()
		n.after(k.Idle, c.probe)
	case c.probes == k.Count:
		c.fail(syscall.ETIMEDOUT)
	default:
		c.probes++
		n.after(k.Interval, c.probe)
	}
}

package simnet

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"
)

const (
	synTimeout   = time.Second // initial SYN timeout; doubles on each retry
	connectTries = 7           // about two minutes in total, as on Linux
)

// DialContext is like Dial, but has the signature of [net.Dialer.DialContext].
func (p *Process) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return p.Dial(ctx, address, net.KeepAliveConfig{})
}

// Dial implements network.Network. It simulates TCP's three-way handshake, whose steps run as
// network events: sendSYN, receiveSYN, establish and sendFinalACK. Dial blocks until the connection
// is established, is refused or times out, or until ctx is done.
func (p *Process) Dial(ctx context.Context, address string, keepAlive net.KeepAliveConfig) (net.Conn, error) {
	h := p.host
	to, err := h.resolve(address)
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if err == nil {
		err = p.acquire()
	}
	failure := &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
	if err != nil {
		return nil, failure
	}
	local := netip.AddrPortFrom(h.address, h.freePort())
	if to.Addr().IsLoopback() || to.Addr().IsUnspecified() {
		to = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), to.Port())
		local = netip.AddrPortFrom(to.Addr(), local.Port())
	}
	c := p.newConn(local, to, keepAlive)
	// A dialed connection counts toward the socket limit from the start, so close must release its
	// descriptor.
	c.accepted = true
	stop := context.AfterFunc(ctx, func() {
		h.net.mu.Lock()
		defer h.net.mu.Unlock()
		if !c.established {
			c.fail(ctx.Err())
		}
	})
	defer stop()
	c.sendSYN(to, 0)
	for c.connecting() {
		c.readable.Wait()
	}
	if c.established && !c.closed {
		return c, nil
	}
	failure.Err = c.err
	if c.closed {
		failure.Err = net.ErrClosed
	}
	c.close()
	return nil, failure
}

// sendSYN starts the three-way handshake and schedules a retry in case no response arrives. The
// caller must hold Network.mu.
func (c *conn) sendSYN(to netip.AddrPort, try int) {
	n := c.host.net
	r := route{c.host.address, to.Addr()}
	if to.Addr().IsLoopback() {
		r.to = c.host.address
	}
	n.after(n.latency(r), func() {
		if c.connecting() && !n.loses(r, 0) && !n.conditions(r).NoDial {
			c.receiveSYN(r, to)
		}
	})
	n.after(synTimeout<<try, func() {
		switch {
		case !c.connecting():
		case try+1 == connectTries:
			c.fail(syscall.ETIMEDOUT)
		default:
			c.sendSYN(to, try+1)
		}
	})
}

// connecting reports whether the connection is still waiting for a response to its SYN. The caller
// must hold Network.mu.
func (c *conn) connecting() bool { return !c.established && !c.gone() }

// receiveSYN handles the arrival of c's SYN at the destination machine, which either accepts or
// refuses the connection. The SYN is dropped if the machine is off or the listener's backlog is
// full. The caller must hold Network.mu.
func (c *conn) receiveSYN(r route, to netip.AddrPort) {
	n := c.host.net
	h := n.hosts[r.to]
	if h == nil {
		return
	}
	l := h.listener(to)
	if l != nil && len(l.queue) >= backlog {
		return
	}
	back := route{r.to, r.from}
	n.after(n.latency(back), func() {
		switch {
		// Do nothing if the dial has ended or the response is lost. After a loss, sendSYN's timer
		// retries.
		case !c.connecting() || n.loses(back, 0):
		case l == nil || l.closed:
			c.fail(syscall.ECONNREFUSED)
		default:
			c.establish(l, to)
		}
	})
}

// establish creates the server end of the connection and links it to c. The listener can accept
// that end once the final ACK of the handshake arrives. The caller must hold Network.mu.
func (c *conn) establish(l *listener, to netip.AddrPort) {
	server := l.process.newConn(to, c.local, l.keepAlive)
	join(c, server)
	c.established = true
	server.established = true
	c.readable.Broadcast()
	c.startKeepAlive()
	server.startKeepAlive()
	c.sendFinalACK(l, 0)
}

// sendFinalACK sends the final ACK of the handshake, retransmitting it if it is lost. On arrival,
// it adds the server end to the listener's accept queue.
func (c *conn) sendFinalACK(l *listener, try int) {
	n := c.host.net
	r := c.out.route
	n.after(n.latency(r), func() {
		switch {
		case c.peer.err != nil || c.host.off:
		case n.loses(r, 0):
			n.after(retransmitDelay(try), func() { c.sendFinalACK(l, try+1) })
		case l.closed:
			c.peer.abort()
		default:
			l.queue = append(l.queue, c.peer)
			l.ready.Broadcast()
		}
	})
}

package simnet

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
)

// backlog is the maximum number of connections waiting for Accept. The kernel drops further
// connection attempts, which makes the dialers retry.
const backlog = 4096

// listener is a simulated listening socket. It implements net.Listener. The dialing side performs
// the handshake and adds the established connection to queue, from which Accept removes it.
type listener struct {
	process   *Process
	addr      netip.AddrPort
	keepAlive net.KeepAliveConfig

	ready  sync.Cond // uses Network.mu, which guards the fields below
	queue  []*conn
	closed bool
}

// Listen implements network.Network.
func (p *Process) Listen(address string, keepAlive net.KeepAliveConfig) (net.Listener, error) {
	h := p.host
	addr, err := h.resolve(address)
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	switch {
	case err != nil:
	case addr.Addr() != h.address && !addr.Addr().IsLoopback() && !addr.Addr().IsUnspecified():
		err = syscall.EADDRNOTAVAIL
	case addr.Port() != 0 && h.listener(addr) != nil:
		err = syscall.EADDRINUSE
	default:
		err = p.acquire()
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(addr), Err: err}
	}
	if addr.Port() == 0 {
		addr = netip.AddrPortFrom(addr.Addr(), h.freePort())
	}
	l := &listener{process: p, addr: addr, keepAlive: keepAlive, ready: sync.Cond{L: &h.net.mu}}
	h.listeners = append(h.listeners, l)
	return l, nil
}

// resolve parses an IP address and port. An empty host stands for all of the machine's addresses.
func (h *host) resolve(address string) (netip.AddrPort, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	addr, err := netip.ParseAddrPort(net.JoinHostPort(cmp.Or(host, "0.0.0.0"), port))
	if err != nil {
		return addr, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return addr, nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

func (l *listener) Accept() (net.Conn, error) {
	n := l.process.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for !l.closed {
		// Like Linux, allocate the file descriptor before checking for a pending connection.
		if err := l.process.acquire(); err != nil {
			return nil, l.acceptError(err)
		}
		if len(l.queue) > 0 {
			c := l.queue[0]
			l.queue = slices.Delete(l.queue, 0, 1)
			c.accepted = true
			return c, nil
		}
		l.process.open--
		// The descriptor was released on the line above, so a blocked Accept does not count toward
		// the limit.
		l.ready.Wait()
	}
	return nil, l.acceptError(net.ErrClosed)
}

func (l *listener) acceptError(err error) error {
	return &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: err}
}

func (l *listener) Close() error {
	n := l.process.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	l.close()
	return nil
}

// close removes the listener and resets any connections that have not been accepted. The caller
// must hold Network.mu.
func (l *listener) close() {
	l.closed = true
	l.process.open--
	h := l.process.host
	h.listeners = slices.DeleteFunc(h.listeners, func(other *listener) bool { return other == l })
	for _, c := range l.queue {
		c.abort()
	}
	l.queue = nil
	l.ready.Broadcast()
}

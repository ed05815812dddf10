package simnet

import (
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/prakashpandey/vegadb/internal/base/network"
)

// A host represents a machine from power-on to power-off. Rebooting a machine creates a new host.
type host struct {
	net       *Network
	address   netip.Addr
	off       bool
	listeners []*listener
	// conns lists the connections known to the kernel. A closed connection remains until the peer
	// has received all of its data.
	conns    []*conn
	lastPort uint16 // most recently assigned ephemeral port
}

// A Process is a simulated process that owns sockets on one machine. It implements network.Network.
type Process struct {
	host   *host
	exited bool // guarded by Network.mu, like the fields below
	open   int  // number of open sockets
	limit  int  // maximum for open; zero means no limit
}

var _ network.Network = (*Process)(nil)

// Start starts a process on the machine with the given IP address, powering the machine on if
// necessary.
func (n *Network) Start(address string) *Process {
	ip := netip.MustParseAddr(address)
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[ip]
	if h == nil {
		h = &host{net: n, address: ip, lastPort: firstPort}
		n.hosts[ip] = h
	}
	return &Process{host: h}
}

// Kill terminates the process. The kernel closes its sockets, which delivers data that was already
// written and resets connections that have unread input. All later operations by the process fail.
func (p *Process) Kill() {
	n := p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	p.exited = true
	for _, l := range slices.Clone(p.host.listeners) {
		if l.process == p {
			l.close()
		}
	}
	for _, c := range slices.Clone(p.host.conns) {
		if c.process == p {
			c.close()
		}
	}
}

// SetDescriptors limits the number of sockets that the process may have open. Attempts to exceed
// the limit fail with EMFILE. Zero means no limit.
func (p *Process) SetDescriptors(limit int) {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	p.limit = limit
}

// acquire allocates a descriptor for a new socket. The caller must hold Network.mu.
func (p *Process) acquire() error {
	switch {
	case p.exited:
		return net.ErrClosed
	case p.limit > 0 && p.open >= p.limit:
		return syscall.EMFILE
	}
	p.open++
	return nil
}

// PowerOff powers a machine off without notifying its peers. They find out when their own timeouts
// expire, or when they receive a reset after the machine is back on.
func (n *Network) PowerOff(address string) {
	ip := netip.MustParseAddr(address)
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[ip]
	if h == nil {
		return
	}
	h.off = true
	delete(n.hosts, ip)
	for _, l := range slices.Clone(h.listeners) {
		l.process.exited = true
		l.close()
	}
	for _, c := range slices.Clone(h.conns) {
		c.process.exited = true
		c.vanish()
	}
}

// Reset breaks all connections between two machines, as some firewalls and load balancers do. Both
// sides notice immediately.
func (n *Network) Reset(a, b string) {
	from := netip.MustParseAddr(a)
	to := netip.MustParseAddr(b)
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[from]
	if h == nil {
		return
	}
	for _, c := range slices.Clone(h.conns) {
		if c.peer != nil && c.peer.host.address == to {
			c.fail(syscall.ECONNRESET)
			c.peer.fail(syscall.ECONNRESET)
		}
	}
}

// firstPort is the start of the ephemeral port range.
const firstPort = 32768

// freePort returns the next ephemeral port that has no listener. The caller must hold Network.mu.
func (h *host) freePort() uint16 {
	for {
		h.lastPort++
		if h.lastPort < firstPort {
			h.lastPort = firstPort
		}
		if h.listener(netip.AddrPortFrom(h.address, h.lastPort)) == nil {
			return h.lastPort
		}
	}
}

// listener returns the listener that serves the address at, or nil if there is none. The caller
// must hold Network.mu.
func (h *host) listener(at netip.AddrPort) *listener {
	for _, l := range h.listeners {
		anyAddress := l.addr.Addr().IsUnspecified() || at.Addr().IsUnspecified()
		if l.addr == at || (anyAddress && l.addr.Port() == at.Port()) {
			return l
		}
	}
	return nil
}

package simnet

import (
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/prakashpandey/vegadb/internal/base/network"
)

// host is a machine from when it is switched on until it is switched off.
type host struct {
	net       *Network
	address   netip.Addr
	off       bool
	listeners []*listener
	conns     []*conn // those that exist for the kernel: a closed one stays until the other side has its last bytes
	lastPort  uint16  // of those that the machine chooses
}

// Process is a process on a machine, with its sockets. It implements network.Network.
type Process struct {
	host  *host
	ended bool // guarded by Network.mu, like the fields below
	open  int  // sockets
	limit int  // of open; 0: none
}

var _ network.Network = (*Process)(nil)

// Start starts a process on the machine with an IP address. It switches the machine on if it is off.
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

// Kill ends the process. Its kernel closes the sockets: it sends what was written before, and
// resets connections with unread input. Everything that the process tries afterwards fails.
func (p *Process) Kill() {
	n := p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	p.ended = true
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

// SetDescriptors limits the number of sockets that the process may have open; 0: no limit. Above
// the limit, it gets EMFILE.
func (p *Process) SetDescriptors(limit int) {
	p.host.net.mu.Lock()
	defer p.host.net.mu.Unlock()
	p.limit = limit
}

// acquire counts a new socket. mu is held.
func (p *Process) acquire() error {
	switch {
	case p.ended:
		return net.ErrClosed
	case p.limit > 0 && p.open >= p.limit:
		return syscall.EMFILE
	}
	p.open++
	return nil
}

// PowerOff switches a machine off. The other machines are not notified. They detect it by their own
// timeouts, or by a reset if the machine is on again.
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
		l.process.ended = true
		l.close()
	}
	for _, c := range slices.Clone(h.conns) {
		c.process.ended = true
		c.vanish()
	}
}

// Reset breaks all connections between two machines, and both sides notice immediately. Some firewalls
// and load balancers do that.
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

// firstPort is the first port that machines choose for themselves.
const firstPort = 32768

// freePort chooses a port. mu is held.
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

// listener returns the listener for an address of the machine, or nil. mu is held.
func (h *host) listener(at netip.AddrPort) *listener {
	for _, l := range h.listeners {
		anyAddress := l.at.Addr().IsUnspecified() || at.Addr().IsUnspecified()
		if l.at == at || (anyAddress && l.at.Port() == at.Port()) {
			return l
		}
	}
	return nil
}

package simnet

import (
	"net/netip"
	"time"
)

// Path is the state of the network in one direction, from one machine to another. The zero value is
// a perfect network.
type Path struct {
	Latency   time.Duration
	Jitter    time.Duration // maximum of a random addition to the latency
	Bandwidth int64         // bytes per second for all connections together; 0: no limit
	Loss      float64       // part of the segments that are lost and sent again, 0 to 1
	Cut       bool          // nothing arrives
	NoDial    bool          // attempts to connect are dropped, as by a firewall
	// MTU is the size in bytes above which packets vanish, without a message to the sender; 0: no
	// limit. Ethernet's packets have up to 1500 bytes.
	MTU int
}

// route is a direction between two machines.
type route struct{ from, to netip.Addr }

// path is the state of a route.
type path struct {
	own  *Path         // nil: the usual one
	free time.Duration // when the bandwidth lets the next segment leave
}

// SetPath sets the state from one machine to another. It holds also for connections that exist.
func (n *Network) SetPath(from, to string, p Path) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.path(route{netip.MustParseAddr(from), netip.MustParseAddr(to)}).own = &p
}

// SetDefault sets the state of all directions for which SetPath was not called.
func (n *Network) SetDefault(p Path) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.usual = p
}

func (n *Network) path(r route) *path {
	p := n.paths[r]
	if p == nil {
		p = &path{}
		n.paths[r] = p
	}
	return p
}

// loopback is the state inside a machine.
var loopback = Path{Latency: 10 * time.Microsecond}

func (n *Network) state(r route) Path {
	switch own := n.path(r).own; {
	case own != nil:
		return *own
	case r.from == r.to:
		return loopback
	}
	return n.usual
}

// leave returns when size bytes have left the sender, if they are sent now.
func (n *Network) leave(r route, size int) time.Duration {
	p := n.path(r)
	now := n.now()
	if width := n.state(r).Bandwidth; width > 0 {
		p.free = max(p.free, now) + time.Duration(float64(size)/float64(width)*float64(time.Second))
		return p.free
	}
	return now
}

// latency draws how long something takes from one machine to another.
func (n *Network) latency(r route) time.Duration {
	p := n.state(r)
	if p.Jitter > 0 {
		return p.Latency + time.Duration(n.random.Int64N(int64(p.Jitter)))
	}
	return p.Latency
}

const (
	packetHeader = 40   // bytes of the headers of IP and TCP
	packetData   = 1460 // maximum number of bytes of data in a packet
)

// loses draws whether a segment of size bytes is lost on its way.
func (n *Network) loses(r route, size int) bool {
	p := n.state(r)
	tooLarge := p.MTU > 0 && min(size, packetData)+packetHeader > p.MTU
	return p.Cut || tooLarge || (p.Loss > 0 && n.random.Float64() < p.Loss)
}

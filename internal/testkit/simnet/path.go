package simnet

import (
	"net/netip"
	"time"
)

// A Path describes the network conditions in one direction between two machines. The zero value is
// a perfect network, with no delay and no loss.
type Path struct {
	Latency time.Duration
	Jitter  time.Duration // maximum random addition to Latency
	// Bandwidth is in bytes per second and is shared by all connections. Zero means no limit.
	Bandwidth int64
	Loss      float64 // probability of losing a segment, from 0 to 1
	Cut       bool    // drop all traffic
	NoDial    bool    // drop new connections, as a firewall might
	// MTU is the largest packet size, in bytes, that gets through. Larger packets are dropped
	// without notifying the sender. Zero means no limit. A full Ethernet packet is 1500 bytes.
	MTU int
}

// A route identifies one direction between two machines.
type route struct{ from, to netip.Addr }

// path holds the mutable state of a route.
type path struct {
	override *Path         // nil to use the network's default
	freeAt   time.Duration // when the link can send the next segment
}

// SetPath sets the conditions for traffic from one machine to another. It also affects existing
// connections.
func (n *Network) SetPath(from, to string, p Path) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.path(route{netip.MustParseAddr(from), netip.MustParseAddr(to)}).override = &p
}

// SetDefault sets the conditions for every route that has not been configured with SetPath.
func (n *Network) SetDefault(p Path) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.defaultPath = p
}

func (n *Network) path(r route) *path {
	p := n.paths[r]
	if p == nil {
		p = &path{}
		n.paths[r] = p
	}
	return p
}

// loopback describes traffic that stays within one machine.
var loopback = Path{Latency: 10 * time.Microsecond}

// conditions returns the Path that currently applies to r.
func (n *Network) conditions(r route) Path {
	switch override := n.path(r).override; {
	case override != nil:
		return *override
	case r.from == r.to:
		return loopback
	}
	return n.defaultPath
}

// reserveBandwidth reserves the link for size bytes sent now, and returns the time at which they
// will have left the sender.
func (n *Network) reserveBandwidth(r route, size int) time.Duration {
	p := n.path(r)
	now := n.now()
	if bandwidth := n.conditions(r).Bandwidth; bandwidth > 0 {
		p.freeAt = max(p.freeAt, now) + time.Duration(float64(size)/float64(bandwidth)*float64(time.Second))
		return p.freeAt
	}
	return now
}

// latency returns the delay for one transmission along r, including random jitter.
func (n *Network) latency(r route) time.Duration {
	p := n.conditions(r)
	if p.Jitter > 0 {
		return p.Latency + time.Duration(n.random.Int64N(int64(p.Jitter)))
	}
	return p.Latency
}

const (
	packetHeader = 40   // size of the IP and TCP headers, in bytes
	packetData   = 1460 // maximum packet payload, in bytes
)

// loses decides whether a segment of the given size is lost along r.
func (n *Network) loses(r route, size int) bool {
	loss := n.conditions(r).Loss
	return n.blocks(r, size) || (loss > 0 && n.random.Float64() < loss)
}

// blocks reports whether every segment of the given size is lost along r.
func (n *Network) blocks(r route, size int) bool {
	p := n.conditions(r)
	// A segment travels as packets of up to packetData bytes, so compare its largest packet with
	// the MTU.
	tooLarge := p.MTU > 0 && min(size, packetData)+packetHeader > p.MTU
	return p.Cut || tooLarge
}

package simnet

import "net/netip"

// Segment is a part of a connection's stream, as a tap sees it: once when it is written, and again
// if it arrives.
type Segment struct {
	From, To netip.AddrPort
	Data     []byte // must not be changed
	Arrived  bool
}

// Tap calls f for all data on the network, like tcpdump. f must not wait or use the network.
func (n *Network) Tap(f func(Segment)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.tap = f
}

func (s *stream) tap(data []byte, arrived bool) {
	if s.net.tap != nil && data != nil {
		s.net.tap(Segment{s.from.local, s.from.remote, data, arrived})
	}
}

package simnet

import "net/netip"

// A Segment is a chunk of connection data reported to a tap. Each segment is reported once when it
// is written, and again with Arrived set if it is delivered.
type Segment struct {
	From, To netip.AddrPort
	Data     []byte // must not be modified
	Arrived  bool
}

// Tap calls f for all data that crosses the network, much like tcpdump. The function must not block
// or use the network.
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

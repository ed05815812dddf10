package transport

import (
	"bytes"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Stats holds the present state and the counters since the start of the process.
type Stats struct {
	Peers       []PeerStats // sorted by id
	Connections int         // established incoming connections
	Handshakes  int         // incoming connections before the end of the handshake
}

// PeerStats describes one peer. Frames do not include keepalives. Bytes include headers.
type PeerStats struct {
	Node      ring.NodeID
	Addr      string    // last dialled address
	Connected bool      // this node can send frames to the peer
	Since     time.Time // time of the last change of Connected
	Incoming  bool      // the peer can send frames to this node
	Boot      uint64    // identifies the peer's last process that has connected
	Version   uint8     // protocol version in use; 0: not known yet

	QueueBytes                    int
	SentFrames, SentBytes         uint64 // written to the socket
	ReceivedFrames, ReceivedBytes uint64
	Dropped                       uint64 // frames that Send refused, or that were queued when a connection broke

	LastError   string // why there is no connection; "" if there is one, or none is needed
	LastErrorAt time.Time
}

// Stats returns the present values.
func (t *Transport) Stats() Stats {
	t.mu.RLock()
	s := Stats{Connections: t.established, Handshakes: len(t.waiting)}
	peers := make([]*peer, 0, len(t.peers))
	for _, p := range t.peers {
		peers = append(peers, p)
	}
	t.mu.RUnlock()
	for _, p := range peers {
		s.Peers = append(s.Peers, p.stats())
	}
	slices.SortFunc(s.Peers, func(a, b PeerStats) int { return bytes.Compare(a.Node[:], b.Node[:]) })
	return s
}

func (p *peer) stats() PeerStats {
	s := PeerStats{
		Node: p.node, Version: uint8(p.version.Load()), QueueBytes: p.queue.size(), Dropped: p.dropped.Load(),
		SentFrames: p.sentFrames.Load(), SentBytes: p.sentBytes.Load(),
		ReceivedFrames: p.receivedFrames.Load(), ReceivedBytes: p.receivedBytes.Load(),
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s.Addr = p.addr
	s.Connected = p.connected
	s.Since = p.since
	s.Incoming = p.in != nil
	s.Boot = p.boot
	s.LastError, s.LastErrorAt = p.lastErr, p.lastErrAt
	return s
}

// Connected reports whether frames can probably be delivered to a node now.
func (t *Transport) Connected(node ring.NodeID) bool {
	t.mu.RLock()
	p := t.peers[node]
	t.mu.RUnlock()
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.connected
}

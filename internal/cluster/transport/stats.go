package transport

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// This file reports the state of this node's links to other nodes. Messages travel as frames, and
// each direction has its own connection: this node dials a peer to send its queued frames, and the
// peer dials this node to send its own.

// Stats returns the statistics for every peer, sorted by node ID. Frame counts exclude keepalives,
// and byte counts include frame headers.
func (t *Transport) Stats() []stats.Peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	all := make([]stats.Peer, 0, len(t.peers))
	for _, p := range t.peers {
		all = append(all, p.stats())
	}
	slices.SortFunc(all, func(a, b stats.Peer) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// CannotConnect reports whether the last attempt to connect to node failed, or the connection to it
// has since been lost. It returns false if no frame has ever been sent to the node.
func (t *Transport) CannotConnect(node ring.NodeID) bool {
	p := t.knownPeer(node)
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastErr != ""
}

// Answers reports whether node has accepted this node's connection, or has refused the last attempt
// in a way that proves that it is running.
func (t *Transport) Answers(node ring.NodeID) bool {
	p := t.knownPeer(node)
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.connected || p.refused
}

// stats returns p's counters and connection state. Connected and LastError describe the outgoing
// connection, and Incoming reports whether the peer has one open to this node. Dropped counts the
// outgoing frames that were discarded, for example because the queue was full.
func (p *peer) stats() stats.Peer {
	s := stats.Peer{
		ID: p.node.String(), QueueBytes: p.queue.size(), Dropped: p.dropped.Load(),
		SentFrames: p.sentFrames.Load(), SentBytes: p.sentBytes.Load(),
		ReceivedFrames: p.receivedFrames.Load(), ReceivedBytes: p.receivedBytes.Load(),
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s.Addr = p.addr
	s.Connected = p.connected
	s.Incoming = p.in != nil
	s.LastError = p.lastErr
	s.Refused = p.refused
	return s
}

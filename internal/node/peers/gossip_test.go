package peers

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
)

// newGossip returns a Gossip, the component that exchanges status flags such as DiskFull with other
// nodes. Its node has no member list and is not listening, so tests deliver messages by calling
// receive directly. Gossip records what it learns in g.states, which identifies each process of a
// peer by a boot ID.
func newGossip() *Gossip {
	yes := func() bool { return true }
	network := NewNetwork(meta.NodeInfo{}, metagroup.New(nil, nil, nil), NewStates(), yes, yes)
	return NewGossip(GossipConfig{Network: network, Leaders: NewLeaders(ring.NodeID{1}, 2), Own: new(Own)})
}

// In a large cluster, a peer's status can arrive both directly and through a relay node, and
// therefore out of order. Stale information must be ignored, even after a reconnect. Only a restart
// of the peer, which changes the boot ID passed to Connected, resets its sequence numbers.
func TestRelay_OlderFrameDoesNotReplaceNewerFlags(t *testing.T) {
	g := newGossip()
	peer := ring.NodeID{7}
	// frame builds the body of a status message: 16 bits of flags, a sequence number, and an empty
	// address. receive returns false if it ignores the message.
	frame := func(flags byte, sequence uint64) []byte {
		return append(le.AppendUint64([]byte{flags, 0}, sequence), 0)
	}
	g.states.Connected(peer, 1)
	// The peer (boot ID 1) reports DiskFull in frame 5, and then reconnects with the same boot ID.
	g.receive(peer, frame(DiskFull, 5))
	g.states.Connected(peer, 1)
	// Frame 4, which has no flags, arrives late and must be ignored.
	if g.receive(peer, frame(0, 4)) || !g.states.HasFlag(peer, DiskFull) {
		t.Error("a frame with an older sequence number was accepted or cleared DiskFull, want it ignored")
	}
	// The relay names boot ID 2, but direct contact with boot ID 1 takes precedence.
	if g.states.relayed(peer, 2) || !g.states.Alive(peer, 1) {
		t.Error("a relayed boot ID replaced the process that this node hears directly, want it ignored")
	}
	// The peer restarts, so its frame 1 now counts as newer than frame 5.
	g.states.Connected(peer, 2)
	if !g.receive(peer, frame(Declining, 1)) || g.states.HasFlag(peer, DiskFull) {
		t.Error("the first frame after a peer's restart was ignored, want it to replace the old flags")
	}
}

// In a large cluster, one node, the relay, collects the status of all members and tells the others
// which members have fallen silent. This node hears from the peer "near" directly (Connected), and
// from the peer "far" only through the relay (relayed). Both have boot ID 1. The relay's list of
// silent members must affect only far.
func TestRelay_PeerIsSilentOnlyIfNeitherTheRelayNorThisNodeHearsIt(t *testing.T) {
	s := NewStates()
	far := ring.NodeID{1}
	near := ring.NodeID{2}
	view := &meta.State{Members: []meta.Member{{NodeInfo: meta.NodeInfo{ID: far}}, {NodeInfo: meta.NodeInfo{ID: near}}}}
	s.relayed(far, 1)
	s.Connected(near, 1)
	// The relay lists both peers as silent.
	s.recordRelayed(view, []ring.NodeID{far, near})
	if !s.Silent(far) || s.Silent(near) {
		t.Errorf("relay reports both peers silent: Silent(far) = %v, Silent(near) = %v; want true, false",
			s.Silent(far), s.Silent(near))
	}
	// The relay hears both again. far is now alive, but still not in direct contact.
	s.recordRelayed(view, nil)
	if !s.Alive(far, 1) || s.inContact(far) {
		t.Errorf("relay hears the peer: Alive(far) = %v, inContact(far) = %v; want true, false",
			s.Alive(far, 1), s.inContact(far))
	}
}

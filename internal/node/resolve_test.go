package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// TestResolve_PeerIsLookedForWhereItsLaterRunIs: two nodes have moved one after the other, and this one knows of the later
// run of the other only by the meta state. It has heard an earlier run, at another address.
func TestResolve_PeerIsLookedForWhereItsLaterRunIs(t *testing.T) {
	t.Parallel()
	c := startPeers(t, 2, wal.Always)
	c.settled(2)
	n, peer := c.nodes[0], c.ids[1]
	eventually(t, "the meta state knows the peer's run", func() bool { return n.cluster.peers.isAlive(peer, n.meta.view.Load().Member(peer).Boot) })
	c.stop(1) // and nothing is heard any more
	known, was := n.meta.view.Load().Member(peer).PeerAddr, "192.0.2.1:1"
	earlier := &peerContact{boot: n.meta.view.Load().Member(peer).Boot + 1}
	earlier.addr.Store(&was)
	n.cluster.peers.heard.Store(peer, earlier)
	earlier.at.Store(n.cluster.peers.steadyMs())
	if addr, _ := n.cluster.peers.resolve(n.meta.view.Load(), peer); addr != was {
		t.Errorf("a run that is heard, and that the state does not know, is looked for at %s", addr)
	}
	earlier.at.Store(n.cluster.peers.steadyMs() - silentMs)
	seen := map[string]bool{}
	eventually(t, "a silent one is looked for at both addresses", func() bool {
		addr, _ := n.cluster.peers.resolve(n.meta.view.Load(), peer)
		seen[addr] = true
		return seen[known] && seen[was]
	})
}

func TestResolve_NodeAnswersAMemberWhoseJoinItHasMissed(t *testing.T) {
	var s peerStates
	s.init()
	peer := ring.NodeID{7}
	s.connected(peer, 1)
	s.setAddr(peer, "192.0.2.1:1")
	if addr, _ := s.resolve(&meta.State{}, peer); addr != "192.0.2.1:1" {
		t.Errorf("it is looked for at %q", addr)
	}
	if _, ok := s.resolve(&meta.State{Tombstones: []ring.NodeID{peer}}, peer); ok {
		t.Error("a removed node is answered")
	}
}

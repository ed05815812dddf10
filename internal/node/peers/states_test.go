package peers

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestResolve_PeerIsLookedForWhereItsLaterRunIs: two nodes have moved one after the other, and this one knows of the later
// run of the other only by the meta state. It has heard an earlier run, at another address.
func TestResolve_PeerIsLookedForWhereItsLaterRunIs(t *testing.T) {
	t.Parallel()
	s := NewStates()
	peer := ring.NodeID{7}
	known := "192.0.2.2:1"
	was := "192.0.2.1:1"
	view := &meta.State{Members: []meta.Member{{Describe: meta.Describe{ID: peer, Boot: 2, PeerAddr: known}}}}
	s.Connected(peer, 1)
	s.setAddr(peer, was)
	if addr, _ := s.resolve(view, peer); addr != was && !s.Silent(peer) {
		t.Errorf("a run that is heard, and that the state does not know, is looked for at %s", addr)
	}
	s.contactWith(peer).at.Store(s.NowMs() - SilentMs)
	seen := map[string]bool{}
	suite.Eventually(t, "a silent one is looked for at both addresses", func() bool {
		addr, _ := s.resolve(view, peer)
		seen[addr] = true
		return seen[known] && seen[was]
	})
}

func TestResolve_NodeAnswersAMemberWhoseJoinItHasMissed(t *testing.T) {
	s := NewStates()
	peer := ring.NodeID{7}
	s.Connected(peer, 1)
	s.setAddr(peer, "192.0.2.1:1")
	if addr, _ := s.resolve(&meta.State{}, peer); addr != "192.0.2.1:1" {
		t.Errorf("it is looked for at %q", addr)
	}
	if _, ok := s.resolve(&meta.State{Tombstones: []ring.NodeID{peer}}, peer); ok {
		t.Error("a removed node is answered")
	}
}

package peers

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// States.resolve chooses the address at which to dial a peer. Here the peer has restarted at a new
// address. This node knows the new address only from the cluster metadata (the meta state), and has
// received messages from the peer's earlier process at the old address. Once that process falls
// silent, resolve must try both addresses.
func TestResolve_UsesAddressOfLatestProcess(t *testing.T) {
	t.Parallel()
	s := NewStates()
	peer := ring.NodeID{7}
	newAddr := "192.0.2.2:1"
	oldAddr := "192.0.2.1:1"
	view := &meta.State{Members: []meta.Member{{NodeInfo: meta.NodeInfo{ID: peer, Boot: 2, PeerAddr: newAddr}}}}
	s.Connected(peer, 1)
	s.setAddr(peer, oldAddr)
	// The meta state lists boot ID 2, but this node has just heard from boot ID 1. Boot IDs are
	// random and do not show which process is newer, so the one that is sending messages wins.
	if addr, _ := s.resolve(view, peer); addr != oldAddr && !s.Silent(peer) {
		t.Errorf("resolve for a live process unknown to the meta state = %s, want %s", addr, oldAddr)
	}
	// Backdate the last contact to make the peer silent.
	s.contactWith(peer).at.Store(s.NowMs() - SilentMs)
	seen := map[string]bool{}
	suite.Eventually(t, "a silent peer is dialed at both addresses", func() bool {
		addr, _ := s.resolve(view, peer)
		seen[addr] = true
		return seen[newAddr] && seen[oldAddr]
	})
}

// A peer that is not yet in this node's member list is dialed at the address that it reported
// itself, unless it has been removed from the cluster.
func TestResolve_FindsMemberMissingFromMetaState(t *testing.T) {
	s := NewStates()
	peer := ring.NodeID{7}
	s.Connected(peer, 1)
	s.setAddr(peer, "192.0.2.1:1")
	if addr, _ := s.resolve(&meta.State{}, peer); addr != "192.0.2.1:1" {
		t.Errorf("resolve = %q, want 192.0.2.1:1", addr)
	}
	// A tombstone marks the peer as removed.
	if _, ok := s.resolve(&meta.State{Tombstones: []ring.NodeID{peer}}, peer); ok {
		t.Error("resolve returned an address for a removed node, want none")
	}
}

func TestStates_PresumeThatASickPeerIsStillSickAfterARestart(t *testing.T) {
	t.Parallel()
	for _, cause := range []fitness.Cause{0, fitness.Crashes} {
		s := NewStates()
		peer := ring.NodeID{7}
		s.Connected(peer, 1)
		s.setNewer(peer, 1, 0, fitness.Standing{Cause: cause})
		s.Connected(peer, 2)
		s.setNewer(peer, 1, 0, fitness.Standing{})
		s.contactWith(peer).goneAt = -1 // the clock may still read 0
		s.contactWith(peer).settledAt = s.NowMs() + time.Hour.Milliseconds()
		if got := s.presumedSick(peer); got != cause.IsFault() {
			t.Errorf("after a restart with the cause %v: presumedSick = %v", cause, got)
		}
		s.contactWith(peer).settledAt = -1
		if s.presumedSick(peer) {
			t.Errorf("with the cause %v: the peer is still presumed sick after it has settled", cause)
		}
	}
}

package members

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// This file tests how nodes form a cluster. Every node is started with a list of peer addresses,
// called seeds. The first seed creates the cluster, but only once all other seeds have confirmed
// that they are new and have the same list. Otherwise two clusters could be created.
//
// bubble.Test runs a test with a fake clock and a simulated network. The helpers create nodes at
// different stages of startup:
//   - startSearch(t, addr, seeds) starts a new node that is still looking for its cluster.
//   - listen(t, addr, cluster, seeds...) starts a node that has a data directory but does not have
//     the cluster's state yet. A zero cluster ID gives it a cluster ID of its own.
//   - foundCluster makes such a node the only member of a new cluster, and askToJoin sends its join
//     request.
//   - startPair returns a cluster's founder and a second node that the founder has admitted.

// This test puts the second of two seeds (the addresses in --join) through several states, and
// checks that the first seed would create a cluster only when the second is a new node with the
// same list.
func TestBootstrap_ConditionsThatPreventCreatingACluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addrs := freeAddrs(t, 2)
		first := startSearch(t, addrs[0], addrs)
		// mustWait checks that the first seed neither finds a cluster nor gives up, and that
		// wantErr is its reason for waiting.
		mustWait := func(state, wantErr string) {
			t.Helper()
			info, err := first.querySeeds(t.Context())
			if seedErr := errors.Join(first.seedErrs...); info != nil || err != nil ||
				seedErr == nil || !strings.Contains(seedErr.Error(), wantErr) {
				t.Errorf("%s: querySeeds = %v, %v with seed errors %v; want nil, nil and a seed "+
					"error containing %q",
					state, info, err, seedErr, wantErr)
			}
		}
		mustWait("the other seed is unreachable", "refused")

		// With the list reversed, each node would consider itself the first seed.
		other := startSearch(t, addrs[1], []string{addrs[1], addrs[0]})
		mustWait("the other seed has a different list", "different list of seeds")
		other.transport.Close()

		// With identical lists, no seed error remains, which allows the first seed to create the
		// cluster.
		second := startSearch(t, addrs[1], addrs)
		if info, err := first.querySeeds(t.Context()); info != nil || err != nil ||
			errors.Join(first.seedErrs...) != nil || first.ownIndex != 0 || second.ownIndex != 1 {
			t.Errorf("all seeds are new: querySeeds = %v, %v with seed errors %v; want no cluster and no errors",
				info, err, first.seedErrs)
		}
		second.transport.Close()

		// A node with a data directory may belong to a cluster, so the first seed must wait until
		// it has started.
		member := listen(t, addrs[1], ring.NodeID{})
		mustWait("the other seed has data and is starting", "still starting")
		foundCluster(t, member)
		if info, err := first.querySeeds(t.Context()); err != nil || info == nil || info.Cluster != member.Dir.Cluster {
			t.Errorf("the other seed belongs to a cluster: querySeeds = %v, %v; want that cluster", info, err)
		}
	})
}

func TestBootstrap_RejectsTwoSeedsThatAreTheSameNode(t *testing.T) {
	addrs := freeAddrs(t, 2)
	_, port, _ := net.SplitHostPort(addrs[1])
	// The third seed is another name for the second.
	seeds := []string{addrs[0], addrs[1], "localhost:" + port}
	first := startSearch(t, addrs[0], seeds)
	startSearch(t, addrs[1], seeds)
	if _, err := first.querySeeds(t.Context()); err != nil || first.seedErrs[2] == nil ||
		!strings.Contains(first.seedErrs[2].Error(), "are the same node") {
		t.Errorf("querySeeds error = %v, seed errors = %v; want no error, and the third seed rejected as a duplicate",
			err, first.seedErrs)
	}
}

func TestBootstrap_NodeJoinsAlthoughItsFirstSeedIsStillNew(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		seeds := freeAddrs(t, 3)
		// Seed 2 already has a cluster, and seed 0 is still searching. Seed 1 must skip seed 0 and
		// join seed 2.
		founder := foundCluster(t, listen(t, seeds[2], ring.NodeID{}))
		startSearch(t, seeds[0], seeds)
		var want datadir.Want
		if _, err := newSearch(t, seeds[1], seeds).Find(false, &want); err != nil ||
			want.Cluster != founder.Dir.Cluster {
			t.Fatalf("Find: %+v, error %v; want the founder's cluster", want, err)
		}
		joiner := listen(t, seeds[1], want.Cluster, seeds...)
		if reply, err := askToJoin(t, joiner, joiner.Network.Describe()); err != nil || reply == nil || len(reply.Peers) != 2 {
			t.Fatalf("askToJoin = %+v, %v; want a reply with 2 peers", reply, err)
		}
		if !founder.Dir.HadPeers() {
			t.Error("the founder's HadPeers() = false, want true")
		}
	})
}

func TestBootstrap_SilentSeedsDoNotDelayAJoin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addrs := freeAddrs(t, 5)
		seeds := addrs[:4]
		for _, addr := range seeds[:3] {
			silent, err := bubble.Network(t).Listen(addr, net.KeepAliveConfig{})
			if err != nil {
				t.Fatal(err)
			}
			defer silent.Close()
		}
		founder := foundCluster(t, listen(t, seeds[3], ring.NodeID{}))
		began := time.Now()
		var want datadir.Want
		if _, err := newSearch(t, addrs[4], seeds).Find(false, &want); err != nil || want.Cluster != founder.Dir.Cluster {
			t.Fatalf("Find: %+v, error %v; want the founder's cluster", want, err)
		}
		joiner := listen(t, addrs[4], want.Cluster, seeds...)
		reply, err := askToJoin(t, joiner, joiner.Network.Describe())
		if took := time.Since(began); reply == nil || took < seedHeadStart || took > 3*seedHeadStart {
			t.Errorf("askToJoin = %+v, %v after %v; want a reply after two head starts", reply, err, took)
		}
	})
}

// TestBootstrap_NodeRestartedWhileJoiningRetries sends join requests from a new process of a node
// whose previous process still appears to be alive. From another address the request is rejected
// outright. From the same address it may be retried maxConflicts times.
func TestBootstrap_NodeRestartedWhileJoiningRetries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		founder, joiner := startPair(t)
		rejoinAt := func(addr string) error {
			next := joiner.Network.Describe()
			founder.Peers.Connected(next.ID, next.Boot) // a message from the previous process arrives
			// A different boot number identifies a new process of the same node.
			next.Boot += 2
			next.PeerAddr = addr
			_, err := askToJoin(t, joiner, next)
			return err
		}
		if rejoinAt("127.0.0.1:1") == nil {
			t.Error("a node with the same ID at another address was not rejected")
		}
		for i := range maxConflicts + 1 {
			if err := rejoinAt(joiner.Network.PeerAddr()); (err != nil) != (i == maxConflicts) {
				t.Errorf("attempt %d: error = %v, want an error only on attempt %d", i, err, maxConflicts)
			}
		}
	})
}

// TestBootstrap_NodeKeepsAnnouncingAfterRejectionByAnUnrelatedNode replaces a member with a new
// node at the same address. That node's rejection must not make the founder conclude that it was
// removed from the cluster.
func TestBootstrap_NodeKeepsAnnouncingAfterRejectionByAnUnrelatedNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		founder, joiner := startPair(t)
		addr := joiner.Network.PeerAddr()
		joiner.Network.Close()
		startSearch(t, addr, []string{addr})
		// In an odd round, announce calls another member instead of proposing locally.
		if founder.announce(t.Context(), founder.Network.Describe(), 1) {
			t.Error("announce = true after a rejection by an unrelated node, want false so that it is retried")
		}
	})
}

// TestClaim_NodeRejectsWritesUntilTheClaimExpires simulates a claim, a connection from another
// cluster that expects its own member at this address. The claim must last for exactly
// claimDuration.
func TestClaim_NodeRejectsWritesUntilTheClaimExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := listen(t, freeAddrs(t, 1)[0], ring.NodeID{})
		// Cluster 8 expects its node 9 at this address.
		m.WrongCluster(ring.NodeID{8}, ring.NodeID{9})
		time.Sleep(claimDuration) // on the simulated clock
		if m.expireClaim(); !m.Own.AddressClaimed.Load() || !strings.Contains(m.Detached(), "--join") {
			t.Errorf("before the claim expires: Detached() = %q, want a claimed address and a mention of --join",
				m.Detached())
		}
		time.Sleep(time.Millisecond)
		if m.expireClaim(); m.Own.AddressClaimed.Load() || m.Detached() != "" {
			t.Errorf("after the claim expires: Detached() = %q, want an empty string and no claim", m.Detached())
		}
	})
}

package node

import (
	"encoding/json"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/testkit/bubble"
	"github.com/prakashpandey/vegadb/testkit/suite"
)

// freeAddrs returns addresses on the loopback that nobody listens on.
func freeAddrs(t *testing.T, n int) []string {
	t.Helper()
	var addrs []string
	for range n {
		l, err := bubble.Listen(t, "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs
}

// seeded is a node with an empty disk at a fixed peer address.
func seeded(t *testing.T, addr string, seeds []string) Options {
	o := peerOptions(t, vfs.NewMem(), wal.Always, seeds...)
	o.Cluster.PeerAddr = addr
	return o
}

// Machines with peers begin with one partition, however many CPUs they have.
func TestBootstrap_NodesWithOneListOfSeedsBeginOneCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cpus := []int{64, 16, 2}
		addrs := freeAddrs(t, len(cpus))
		nodes := make([]*Node, len(addrs))
		var all sync.WaitGroup
		for i, addr := range addrs {
			all.Go(func() {
				o := seeded(t, addr, addrs)
				o.Partitions, o.CPUs = 0, cpus[i]
				n, err := Open(o)
				if err != nil {
					t.Errorf("node %d: %v", i, err)
					return
				}
				nodes[i] = n
				n.Advertise(addr, "", "")
				if err := n.Load(t.Context()); err != nil {
					t.Errorf("node %d: %v", i, err)
				}
			})
		}
		all.Wait()
		for i, n := range nodes {
			if n == nil {
				continue
			}
			defer n.Close()
			if n.clusterID != nodes[0].clusterID {
				t.Errorf("node %d is in cluster %s, the first one in %s", i, n.clusterID, nodes[0].clusterID)
			}
			if len(n.Present()) != 1 {
				t.Errorf("node %d has %d partitions", i, len(n.Present()))
			}
		}
	})
}

// startSearch begins the search of a new node that waits for others.
func startSearch(t *testing.T, addr string, seeds []string) *seedSearch {
	t.Helper()
	n := &Node{opts: withDefaults(seeded(t, addr, seeds))}
	n.logger = n.opts.Logger
	s, err := newSearch(&n.opts, false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.transport.Close() })
	return s
}

func TestBootstrap_WhatKeepsANodeFromBeginningACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addrs := freeAddrs(t, 2)
		first := startSearch(t, addrs[0], addrs)
		mustWait := func(when, why string) {
			t.Helper()
			info, err := first.querySeeds(t.Context())
			if waits := errors.Join(first.failed...); info != nil || err != nil || waits == nil || !strings.Contains(waits.Error(), why) {
				t.Errorf("%s: %v, %v; it waits because of %v", when, info, err, waits)
			}
		}
		mustWait("the other seed does not answer", "refused")

		other := startSearch(t, addrs[1], []string{addrs[1], addrs[0]})
		mustWait("the other seed has another list", "another list of seeds")
		other.transport.Close()

		second := startSearch(t, addrs[1], addrs)
		if info, err := first.querySeeds(t.Context()); info != nil || err != nil || errors.Join(first.failed...) != nil || first.own != 0 || second.own != 1 {
			t.Errorf("all are new: %v, %v, %v", info, err, first.failed)
		}
		second.transport.Close()

		member, err := Open(seeded(t, addrs[1], nil))
		if err != nil {
			t.Fatal(err)
		}
		defer member.Close()
		mustWait("the other seed has data and is starting", "still starting")
		member.Advertise(addrs[1], "", "")
		if err := member.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
		if info, err := first.querySeeds(t.Context()); err != nil || info == nil || info.Cluster.String() != member.clusterID {
			t.Errorf("the other seed belongs to a cluster: %v, %v", info, err)
		}
	})
}

func TestBootstrap_NameForSeveralNodesIsNoSeed(t *testing.T) {
	addrs := freeAddrs(t, 2)
	_, port, _ := net.SplitHostPort(addrs[1])
	seeds := []string{addrs[0], addrs[1], "localhost:" + port}
	first := startSearch(t, addrs[0], seeds)
	startSearch(t, addrs[1], seeds)
	if _, err := first.querySeeds(t.Context()); err != nil || first.failed[2] == nil || !strings.Contains(first.failed[2].Error(), "are the same node") {
		t.Errorf("%v, %v", err, first.failed)
	}
}

// Issue: the first node, started without seeds, came back with an empty disk and served a second cluster.
func TestBootstrap_LoneNodeAtTheAddressOfAnotherClustersNodeTakesNoWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.settled(3)
		lost := c.ids[0]
		c.stop(0)
		c.opts[0].FS = vfs.NewMem()
		c.start(0)
		n := c.nodes[0]
		if why := n.Detached(); !strings.Contains(why, lost.String()[:8]) || !strings.Contains(why, "--join") {
			t.Errorf("it is ready, or says %q", why)
		}
		if _, err := n.Submit(n.partitions[0], n.Now(), nil, nil); !errors.Is(err, partition.ErrAddressClaimed) {
			t.Errorf("a write: %v", err)
		}
		n.cluster.claim.Store(&claim{at: n.cluster.peers.NowMs() - claimDuration.Milliseconds() - 1})
		c.nodes[1].Close()
		c.nodes[2].Close()
		suite.Eventually(t, "the node serves when nobody claims its address any more", func() bool { return n.Detached() == "" })
	})
}

func TestBootstrap_NodeJoinsAlthoughItsFirstSeedIsStillNew(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		member := startPeers(t, 1, wal.Always).nodes[0]
		addrs := freeAddrs(t, 2)
		seeds := append(addrs, member.PeerAddr())
		startSearch(t, addrs[0], seeds)
		n, err := Open(seeded(t, addrs[1], seeds))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		n.Advertise(addrs[1], "", "")
		if err := n.Load(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestBootstrap_NodeThatIsRestartedWhileItJoinsAsksAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		joiner := c.nodes[1].cluster
		ask := func(s *membership, addr string) error {
			next := joiner.network.Describe()
			next.Boot, next.PeerAddr = next.Boot+2, addr
			body, _ := json.Marshal(meta.Join{Node: next})
			suite.Eventually(t, "the earlier run is heard", func() bool { return c.nodes[0].cluster.peers.Alive(joiner.self, joiner.network.Describe().Boot) })
			_, err := s.requestJoin(t.Context(), body)
			return err
		}
		s := &membership{cluster: joiner}
		if ask(s, "127.0.0.1:1") == nil {
			t.Error("a copy at another address is not refused")
		}
		for i := range maxConflicts + 1 {
			if err := ask(s, joiner.network.PeerAddr()); (err != nil) != (i == maxConflicts) {
				t.Errorf("attempt %d: %v", i, err)
			}
		}
	})
}

func TestBootstrap_NodeKeepsAnnouncingItselfAfterAStrangerHasRefusedIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		addr := c.nodes[1].PeerAddr()
		c.stop(1)
		startSearch(t, addr, []string{addr})
		if n := c.nodes[0]; n.members.announce(n.cluster.network.Describe(), 1) {
			t.Error("it takes the refusal for its removal")
		}
	})
}

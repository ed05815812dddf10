package members

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/metatest"
)

// This file builds nodes at each stage of startup for the membership tests: a new node that is
// searching for its cluster among its seeds, the addresses in --join (startSearch), a node with a
// data directory (listen), and a cluster member (foundCluster, startPair).
//
// The nodes use an in-memory disk, and package bubble provides their network, which is simulated
// inside bubble.Test. They do not store any keys. Their only Raft group is the meta group, whose
// state (the meta state) is the cluster's configuration, including its list of members.

var discard = slog.New(slog.DiscardHandler)

// freeAddrs returns n unused loopback addresses.
func freeAddrs(t *testing.T, n int) []string {
	t.Helper()
	var addrs []string
	for range n {
		l, err := bubble.Listen(t, "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		// Keep all listeners open until the end, so that the addresses are distinct.
		defer l.Close()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs
}

// startSearch sets up the search of a new node, so that it replies to queries from other nodes. It
// does not query the seeds.
func startSearch(t *testing.T, addr string, seeds []string) *seedSearch {
	t.Helper()
	s, err := newSearch(t, addr, seeds).start(false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.transport.Close() })
	return s
}

// newSearch returns the Search of a node with the peer address addr that was started with the given
// seeds in --join.
func newSearch(t *testing.T, addr string, seeds []string) Search {
	return Search{
		Seeds: seeds, Addr: addr, Rand: rand.Reader,
		Transport: transport.Options{Listen: addr, Network: bubble.Network(t), Logger: discard},
	}
}

// listen returns a member that listens on addr and has no meta state yet. Pass a zero cluster ID
// for a node that will create its own cluster.
func listen(t *testing.T, addr string, cluster ring.NodeID, seeds ...string) *Member {
	t.Helper()
	dir, err := datadir.Open(vfs.NewMem(), "data", datadir.Want{Partitions: 1, Cluster: cluster, Rand: rand.Reader, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	alwaysTrue := func() bool { return true }
	alwaysFalse := func() bool { return false }
	c := Config{Seeds: seeds, SyncLog: func(context.Context) error { return nil }}
	c.Local = peers.Local{
		Dir: dir, Loop: raftgroup.NewLoop(raftgroup.Options{}), Peers: peers.NewStates(), Own: new(peers.Own),
		Leaders: peers.NewLeaders(dir.Node, 2), Logger: discard,
		Schedule: timeutil.NewSchedule(func() time.Duration { return time.Since(began) }),
	}
	c.Meta = metagroup.New(c.Loop, rand.Reader, nowMs)
	c.Network = peers.NewNetwork(meta.NodeInfo{ID: dir.Node, Boot: 1, Addr: "client-" + addr, Capacity: 1},
		c.Meta, c.Peers, alwaysTrue, alwaysFalse)
	c.Gossip = peers.NewGossip(peers.GossipConfig{
		Network: c.Network, Loop: c.Loop, Leaders: c.Leaders, Own: c.Own, NoProbes: true,
	})
	m := New(c)
	err = c.Network.Listen(transport.Options{Cluster: dir.Cluster, Listen: addr, Network: bubble.Network(t), Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Network.Close() })
	return m
}

// foundCluster makes m the only member of a new cluster, and returns m.
func foundCluster(t *testing.T, m *Member) *Member {
	self := meta.Member{NodeInfo: m.Network.Describe()}
	// The cluster has 1 partition and a replication factor of 3.
	metatest.RunAlone(t, m.Loop, m.Meta, meta.Bootstrap(m.Dir.Cluster, self, 1, 3))
	return m
}

// askToJoin makes m send one round of join requests to its seeds, describing itself as d.
func askToJoin(t *testing.T, m *Member, d meta.NodeInfo) (*joinReply, error) {
	body, _ := json.Marshal(meta.Join{Cluster: m.Dir.Cluster, Partitions: 1, Node: d})
	return m.requestJoin(t.Context(), body)
}

// startPair returns the founder of a cluster and a second node that the founder has admitted.
func startPair(t *testing.T) (founder, joiner *Member) {
	addrs := freeAddrs(t, 2)
	founder = foundCluster(t, listen(t, addrs[0], ring.NodeID{}))
	joiner = listen(t, addrs[1], founder.Dir.Cluster, addrs[0])
	if reply, err := askToJoin(t, joiner, joiner.Network.Describe()); err != nil || reply == nil {
		t.Fatalf("askToJoin = %+v, %v; want a reply", reply, err)
	}
	return founder, joiner
}

func nowMs() int64 { return time.Now().UnixMilli() }

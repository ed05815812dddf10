package session

import (
	"cmp"
	"net"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file builds the view of the cluster's nodes and partitions that is reported to a client. The
// view depends on the port that the client connected to: it shows the real nodes, a single server,
// or a Redis Cluster.

// Topology returns the cluster topology as it should be presented to this session's client. If a
// node does not know its own address, Topology substitutes the address that the client connected
// to.
func (s *Session) Topology() (t *wire.Topology, version uint64) {
	if s.Status.Proxied.Load() || s.OnTLSPort {
		return s.proxyTopology(), 0
	}
	t, version = s.Shared.Local.Topology()
	unknown := func(n wire.TopologyNode) bool { return n.Address == "" }
	if !slices.ContainsFunc(t.Nodes, unknown) {
		return t, version
	}
	shown := *t
	shown.Nodes = slices.Clone(t.Nodes)
	for i, n := range t.Nodes {
		shown.Nodes[i].Address = cmp.Or(n.Address, s.LocalAddr.String())
	}
	return &shown, version
}

// proxyTopology returns the topology for a client that sees the cluster as a single server. It
// consists of one node, at the address that the client connected to, which leads all partitions.
func (s *Session) proxyTopology() *wire.Topology {
	id, clusterID := s.Shared.Identity()
	if s.UsesProxy() {
		if v := s.Shared.Cluster.View(); v != nil {
			clusterID = v.ClusterID
		}
	}
	slots := s.Backend.Slots()
	t := &wire.Topology{
		Epoch: 1, ClusterID: clusterID, Nodes: []wire.TopologyNode{{ID: id, Address: s.LocalAddr.String()}},
		Partitions: make([]wire.TopologyPartition, slots.Len()), Firsts: slots.Firsts(),
	}
	if count := s.Shared.Databases.Count(); count > database.Low {
		t.Databases = uint32(count)
	}
	for p := range t.Partitions {
		// Nodes are identified by their index, so the only replica is node 0. The zero Leader
		// refers to the same node.
		t.Partitions[p].Replicas = []uint16{0}
	}
	return t
}

// RedisTopology returns the topology presented on the Redis Cluster port, in which each node's
// address is its Redis Cluster port.
//
// Nodes without that port are omitted, because their other ports reject cluster commands. Their
// partitions still need a master, so in that case the first running node is presented as the master
// of all slots, and it forwards the requests.
func (s *Session) RedisTopology() *wire.Topology {
	t, _ := s.Shared.Local.Topology()
	if len(t.Nodes) == 0 || t.Nodes[0].Address == "" { // a standalone node
		t = s.proxyTopology()
		t.Nodes[0].Address = cmp.Or(s.Shared.Live.Current().AdvertiseRedisClusterAddr, s.AdvertisedPort())
		return t
	}
	shown := *t
	shown.Nodes = slices.DeleteFunc(slices.Clone(t.Nodes), hasNoRedisClusterPort)
	allSlots := wire.TopologyPartition{Leader: wire.NoLeader}
	for i, n := range shown.Nodes {
		shown.Nodes[i].Address = n.RedisClusterAddress
		allSlots.Replicas = append(allSlots.Replicas, uint16(i))
	}
	if len(shown.Nodes) < len(t.Nodes) {
		if first := slices.IndexFunc(shown.Nodes, isRunning); first >= 0 {
			allSlots.Leader = uint16(first)
		}
		shown.Partitions = []wire.TopologyPartition{allSlots}
		shown.Firsts = nil
	}
	return &shown
}

func hasNoRedisClusterPort(n wire.TopologyNode) bool { return n.RedisClusterAddress == "" }

func isRunning(n wire.TopologyNode) bool { return n.State != wire.StateDown }

// canRedirect reports whether every node has a Redis Cluster port that a MOVED reply could point
// to.
func (s *Session) canRedirect() bool {
	if t, version := s.Shared.Local.Topology(); version != s.portsCheckedAt {
		s.portsCheckedAt = version
		s.portMissing = len(t.Nodes) > 1 && slices.ContainsFunc(t.Nodes, hasNoRedisClusterPort)
	}
	return !s.portMissing
}

// AdvertisedPort returns the address to advertise for the port that the client connected to. Its
// host comes from advertise-addr if that is set, which is needed behind NAT, where the node sees a
// different address than its clients do.
func (s *Session) AdvertisedPort() string {
	addr := s.LocalAddr.String()
	if host, _, err := net.SplitHostPort(s.Shared.Live.Current().AdvertiseAddr); err == nil {
		_, port, _ := net.SplitHostPort(addr)
		addr = net.JoinHostPort(host, port)
	}
	return addr
}

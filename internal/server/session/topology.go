package session

import (
	"cmp"
	"net"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Topology returns the topology for this session's client. If a node does not know its own address, the
// topology contains the address that the client has used.
func (s *Session) Topology() (t *wire.Topology, version uint64) {
	if s.Status.Proxied.Load() {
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

// proxyTopology returns the topology for clients that see one server: one node that leads all partitions,
// at the address that the client has used.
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
	for p := range t.Partitions {
		t.Partitions[p].Replicas = []uint16{0}
	}
	return t
}

// RedisTopology returns what the commands of Redis Cluster show.
//
// The client port shows one shard. Its master is the leader of the first partition, so all nodes agree. The
// other nodes are listed as replicas, so that a client has their addresses when the master fails.
func (s *Session) RedisTopology() *wire.Topology {
	t, _ := s.Shared.Local.Topology()
	if len(t.Nodes) == 0 || t.Nodes[0].Address == "" { // a router or a single node
		t = s.proxyTopology()
		s.advertise(&t.Nodes[0])
	}
	shown := *t
	shown.Nodes = slices.Clone(t.Nodes)
	all := wire.TopologyPartition{Leader: t.Partitions[0].Leader}
	for i, n := range t.Nodes {
		if s.RedisCluster {
			shown.Nodes[i].Address = cmp.Or(n.RedisClusterAddress, n.Address)
		}
		if n.State != wire.StateDown {
			all.Replicas = append(all.Replicas, uint16(i))
		}
	}
	if !s.RedisCluster {
		shown.Partitions = []wire.TopologyPartition{all}
		shown.Firsts = nil
	}
	return &shown
}

// advertise replaces the address that the client has used with those in the settings. Behind NAT, a node
// sees another address than its clients.
func (s *Session) advertise(own *wire.TopologyNode) {
	c := s.Shared.Live.Current()
	if host, _, err := net.SplitHostPort(c.AdvertiseAddr); err == nil {
		_, port, _ := net.SplitHostPort(own.Address)
		own.Address = c.AdvertiseAddr
		own.RedisClusterAddress = net.JoinHostPort(host, port) // it is shown only at that port
	}
	own.RedisClusterAddress = cmp.Or(c.AdvertiseRedisClusterAddr, own.RedisClusterAddress)
}

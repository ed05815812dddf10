package server

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// clusterHandlers answer as a Redis Cluster does, and refuse as a single Redis server does
// (see clusterMode).
func clusterHandlers() map[string]handler {
	handlers := map[string]handler{
		"asking":            func(s *respSession, _ *command.Spec, _ [][]byte) { s.w.OK() },
		"readonly":          func(s *respSession, _ *command.Spec, _ [][]byte) { s.fromReplicas = true; s.w.OK() },
		"readwrite":         func(s *respSession, _ *command.Spec, _ [][]byte) { s.fromReplicas = false; s.w.OK() },
		"cluster|keyslot":   handleQuestion,
		"cluster|myid":      func(s *respSession, _ *command.Spec, _ [][]byte) { s.w.BulkString(s.srv.myRedisID()) },
		"cluster|myshardid": handleClusterMyShardID,
		"cluster|info":      handleClusterInfo, "cluster|nodes": handleClusterNodes,
		"cluster|slots": handleClusterSlots, "cluster|shards": handleClusterShards,
		"cluster|links": handleClusterLinks, "cluster|replicas": handleClusterReplicas, "cluster|slaves": handleClusterReplicas,
		"cluster|countkeysinslot": handleOnBackend, "cluster|getkeysinslot": handleOnBackend,
	}
	for name, h := range handlers {
		handlers[name] = func(s *respSession, spec *command.Spec, args [][]byte) {
			if !s.clusterMode() && s.srv.hasNode() { // a router answers cluster clients as the only node
				s.w.Errorf("ERR", "This instance has cluster support disabled")
				return
			}
			h(s, spec, args)
		}
	}
	return handlers
}

// redisID converts a node's id to the form of Redis Cluster: 40 hexadecimal digits.
func redisID(id string) string { return id + "00000000" }

func (s *Server) myRedisID() string {
	id, _ := s.identity()
	return redisID(id)
}

// portOf returns the port of an address, or 0.
func portOf(addr string) int64 {
	_, text := request.SplitAddress(addr)
	port, _ := strconv.ParseUint(text, 10, 16)
	return int64(port)
}

func handleClusterInfo(s *respSession, _ *command.Spec, _ [][]byte) {
	t, _ := s.topology()
	leaderless, failed := 0, 0 // number of slots
	table := slotsOf(t)
	for p := range t.Partitions {
		first, last := table.Range(p)
		slots := int(last) - int(first) + 1
		switch leader := t.Partitions[p].Leader; {
		case leader == wire.NoLeader:
			leaderless += slots
		case t.Nodes[leader].State == wire.StateDown:
			failed += slots
		}
	}
	state := "ok"
	if leaderless+failed > 0 {
		state = "fail"
	}
	var b infoText
	b.Field("cluster_state", state)
	b.Field("cluster_slots_assigned", ring.Slots)
	b.Field("cluster_slots_ok", ring.Slots-leaderless-failed)
	b.Field("cluster_slots_pfail", leaderless)
	b.Field("cluster_slots_fail", failed)
	b.Field("cluster_known_nodes", len(t.Nodes))
	b.Field("cluster_size", len(shardsOf(t).shards))
	b.Field("cluster_current_epoch", t.Epoch)
	b.Field("cluster_my_epoch", t.Epoch)
	s.w.Verbatim("txt", b.String())
}

// nodeLine returns a node's line in CLUSTER NODES.
func (s *respSession) nodeLine(t *wire.Topology, m *shardMap, n uint16) string {
	node := &t.Nodes[n]
	var flags []string
	if id, _ := s.srv.identity(); id == node.ID {
		flags = append(flags, "myself")
	}
	master, link := "-", "connected"
	if of := m.masterOf(n); of == n {
		flags = append(flags, "master")
	} else {
		flags = append(flags, "slave")
		master = redisID(t.Nodes[of].ID)
	}
	if node.State == wire.StateDown {
		flags = append(flags, "fail")
		link = "disconnected"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s@%d %s %s 0 0 %d %s", redisID(node.ID), request.RedisAddress(node.Address), portOf(node.Address), strings.Join(flags, ","), master, t.Epoch, link)
	for _, r := range m.rangesOf(n) {
		if r.first == r.last {
			fmt.Fprintf(&b, " %d", r.first)
		} else {
			fmt.Fprintf(&b, " %d-%d", r.first, r.last)
		}
	}
	return b.String()
}

func handleClusterNodes(s *respSession, _ *command.Spec, _ [][]byte) {
	t, _ := s.topology()
	m := shardsOf(t)
	var b strings.Builder
	for n := range t.Nodes {
		b.WriteString(s.nodeLine(t, m, uint16(n)))
		b.WriteByte('\n')
	}
	s.w.Verbatim("txt", b.String())
}

// handleClusterMyShardID returns the id of the shard's master as the id of the shard.
func handleClusterMyShardID(s *respSession, _ *command.Spec, _ [][]byte) {
	t, _ := s.topology()
	id, _ := s.srv.identity()
	if me := slices.IndexFunc(t.Nodes, func(n wire.TopologyNode) bool { return n.ID == id }); me >= 0 {
		id = t.Nodes[shardsOf(t).masterOf(uint16(me))].ID
	}
	s.w.BulkString(redisID(id))
}

// handleClusterReplicas lists the replicas of a master.
func handleClusterReplicas(s *respSession, _ *command.Spec, args [][]byte) {
	t, _ := s.topology()
	at := slices.IndexFunc(t.Nodes, func(n wire.TopologyNode) bool { return redisID(n.ID) == string(args[2]) })
	if at < 0 {
		s.w.Errorf("ERR", "Unknown node %.100s", args[2])
		return
	}
	m := shardsOf(t)
	if m.masterOf(uint16(at)) != uint16(at) {
		s.w.Errorf("ERR", "The specified node is not a master")
		return
	}
	var replicas []uint16
	if i, ok := m.of[uint16(at)]; ok {
		replicas = m.shards[i].replicas
	}
	s.w.Array(len(replicas))
	for _, n := range replicas {
		s.w.BulkString(s.nodeLine(t, m, n))
	}
}

func handleClusterSlots(s *respSession, _ *command.Spec, _ [][]byte) {
	t, _ := s.topology()
	shards := shardsOf(t).shards
	ranges := 0
	for i := range shards {
		ranges += len(shards[i].ranges)
	}
	s.w.Array(ranges)
	for i := range shards {
		nodes := shards[i].nodes()
		for _, r := range shards[i].ranges {
			s.w.Array(2 + len(nodes))
			s.w.Int(int64(r.first))
			s.w.Int(int64(r.last))
			for _, n := range nodes {
				s.writeSlotNode(&t.Nodes[n])
			}
		}
	}
}

func (s *respSession) writeSlotNode(n *wire.TopologyNode) {
	host, _ := request.SplitAddress(n.Address)
	s.w.Array(4)
	s.w.BulkString(host)
	s.w.Int(portOf(n.Address))
	s.w.BulkString(redisID(n.ID))
	s.w.Array(0)
}

func handleClusterShards(s *respSession, _ *command.Spec, _ [][]byte) {
	t, _ := s.topology()
	shards := shardsOf(t).shards
	s.w.Array(len(shards))
	for i := range shards {
		shard := &shards[i]
		s.w.Map(2)
		s.w.BulkString("slots")
		s.w.Array(2 * len(shard.ranges))
		for _, r := range shard.ranges {
			s.w.Int(int64(r.first))
			s.w.Int(int64(r.last))
		}
		s.w.BulkString("nodes")
		nodes := shard.nodes()
		s.w.Array(len(nodes))
		for i, n := range nodes {
			s.writeShardNode(&t.Nodes[n], i == 0)
		}
	}
}

func (s *respSession) writeShardNode(n *wire.TopologyNode, master bool) {
	host, _ := request.SplitAddress(n.Address)
	role, health, port := "replica", "online", "port"
	if master {
		role = "master"
	}
	switch n.State {
	case wire.StateDown:
		health = "failed"
	case wire.StateJoining:
		health = "loading"
	}
	if s.srv.opts.TLS != nil {
		port = "tls-port"
	}
	s.w.Map(7)
	s.w.BulkString("id")
	s.w.BulkString(redisID(n.ID))
	s.w.BulkString(port)
	s.w.Int(portOf(n.Address))
	for _, field := range [...][2]string{{"ip", host}, {"endpoint", host}, {"role", role}} {
		s.w.BulkString(field[0])
		s.w.BulkString(field[1])
	}
	s.w.BulkString("replication-offset")
	s.w.Int(0)
	s.w.BulkString("health")
	s.w.BulkString(health)
}

// handleClusterLinks lists the peers from which this node receives messages. Redis's statistics about each
// link are missing.
func handleClusterLinks(s *respSession, _ *command.Spec, _ [][]byte) {
	t, _ := s.topology()
	me, _ := s.srv.identity()
	peers := slices.DeleteFunc(slices.Clone(t.Nodes), func(n wire.TopologyNode) bool { return n.ID == me || n.State == wire.StateDown })
	slices.SortFunc(peers, func(a, b wire.TopologyNode) int { return cmp.Compare(a.ID, b.ID) })
	s.w.Array(len(peers))
	for _, n := range peers {
		s.w.Map(3)
		for _, field := range [...][2]string{{"direction", "to"}, {"node", redisID(n.ID)}, {"events", "rw"}} {
			s.w.BulkString(field[0])
			s.w.BulkString(field[1])
		}
	}
}

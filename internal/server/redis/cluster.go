package redis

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
		"asking":          func(s *frontEnd, _ *command.Spec, _ [][]byte) { s.conn.Out.OK() },
		"readonly":        func(s *frontEnd, _ *command.Spec, _ [][]byte) { s.fromReplicas = true; s.conn.Out.OK() },
		"readwrite":       func(s *frontEnd, _ *command.Spec, _ [][]byte) { s.fromReplicas = false; s.conn.Out.OK() },
		"cluster|keyslot": handleQuestion,
		"cluster|myid": func(s *frontEnd, _ *command.Spec, _ [][]byte) {
			s.conn.Out.BulkString(s.service.MyRedisID())
		},
		"cluster|myshardid":       handleClusterMyShardID,
		"cluster|info":            handleClusterInfo,
		"cluster|nodes":           handleClusterNodes,
		"cluster|slots":           handleClusterSlots,
		"cluster|shards":          handleClusterShards,
		"cluster|links":           handleClusterLinks,
		"cluster|replicas":        handleClusterReplicas,
		"cluster|slaves":          handleClusterReplicas,
		"cluster|countkeysinslot": handleOnBackend,
		"cluster|getkeysinslot":   handleOnBackend,
	}
	for name, h := range handlers {
		handlers[name] = func(s *frontEnd, spec *command.Spec, args [][]byte) {
			if !s.clusterMode() && s.shared.HasNode() { // a router answers cluster clients as the only node
				s.conn.Out.Errorf("ERR", "This instance has cluster support disabled")
				return
			}
			h(s, spec, args)
		}
	}
	return handlers
}

// redisID converts a node's id to the form of Redis Cluster: 40 hexadecimal digits.
func redisID(id string) string { return id + "00000000" }

func (s *Service) MyRedisID() string {
	id, _ := s.Identity()
	return redisID(id)
}

// portOf returns the port of an address, or 0.
func portOf(addr string) int64 {
	_, text := request.SplitAddress(addr)
	port, _ := strconv.ParseUint(text, 10, 16)
	return int64(port)
}

func handleClusterInfo(s *frontEnd, _ *command.Spec, _ [][]byte) {
	t, _ := s.conn.Topology()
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
	s.conn.Out.Verbatim("txt", b.String())
}

// nodeLine returns a node's line in CLUSTER NODES.
func nodeLine(s *frontEnd, t *wire.Topology, m *shardMap, n uint16) string {
	node := &t.Nodes[n]
	var flags []string
	if id, _ := s.shared.Identity(); id == node.ID {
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
	fmt.Fprintf(&b, "%s %s@%d %s %s 0 0 %d %s", redisID(node.ID), request.RedisAddress(node.Address),
		portOf(node.Address), strings.Join(flags, ","), master, t.Epoch, link)
	for _, r := range m.rangesOf(n) {
		if r.first == r.last {
			fmt.Fprintf(&b, " %d", r.first)
		} else {
			fmt.Fprintf(&b, " %d-%d", r.first, r.last)
		}
	}
	return b.String()
}

func handleClusterNodes(s *frontEnd, _ *command.Spec, _ [][]byte) {
	t, _ := s.conn.Topology()
	m := shardsOf(t)
	var b strings.Builder
	for n := range t.Nodes {
		b.WriteString(nodeLine(s, t, m, uint16(n)))
		b.WriteByte('\n')
	}
	s.conn.Out.Verbatim("txt", b.String())
}

// handleClusterMyShardID returns the id of the shard's master as the id of the shard.
func handleClusterMyShardID(s *frontEnd, _ *command.Spec, _ [][]byte) {
	t, _ := s.conn.Topology()
	id, _ := s.shared.Identity()
	if me := slices.IndexFunc(t.Nodes, func(n wire.TopologyNode) bool { return n.ID == id }); me >= 0 {
		id = t.Nodes[shardsOf(t).masterOf(uint16(me))].ID
	}
	s.conn.Out.BulkString(redisID(id))
}

// handleClusterReplicas lists the replicas of a master.
func handleClusterReplicas(s *frontEnd, _ *command.Spec, args [][]byte) {
	t, _ := s.conn.Topology()
	at := slices.IndexFunc(t.Nodes, func(n wire.TopologyNode) bool { return redisID(n.ID) == string(args[2]) })
	if at < 0 {
		s.conn.Out.Errorf("ERR", "Unknown node %.100s", args[2])
		return
	}
	m := shardsOf(t)
	if m.masterOf(uint16(at)) != uint16(at) {
		s.conn.Out.Errorf("ERR", "The specified node is not a master")
		return
	}
	var replicas []uint16
	if i, ok := m.of[uint16(at)]; ok {
		replicas = m.shards[i].replicas
	}
	s.conn.Out.Array(len(replicas))
	for _, n := range replicas {
		s.conn.Out.BulkString(nodeLine(s, t, m, n))
	}
}

func handleClusterSlots(s *frontEnd, _ *command.Spec, _ [][]byte) {
	t, _ := s.conn.Topology()
	shards := shardsOf(t).shards
	ranges := 0
	for i := range shards {
		ranges += len(shards[i].ranges)
	}
	s.conn.Out.Array(ranges)
	for i := range shards {
		nodes := shards[i].nodes()
		for _, r := range shards[i].ranges {
			s.conn.Out.Array(2 + len(nodes))
			s.conn.Out.Int(int64(r.first))
			s.conn.Out.Int(int64(r.last))
			for _, n := range nodes {
				writeSlotNode(s, &t.Nodes[n])
			}
		}
	}
}

func writeSlotNode(s *frontEnd, n *wire.TopologyNode) {
	host, _ := request.SplitAddress(n.Address)
	s.conn.Out.Array(4)
	s.conn.Out.BulkString(host)
	s.conn.Out.Int(portOf(n.Address))
	s.conn.Out.BulkString(redisID(n.ID))
	s.conn.Out.Array(0)
}

func handleClusterShards(s *frontEnd, _ *command.Spec, _ [][]byte) {
	t, _ := s.conn.Topology()
	shards := shardsOf(t).shards
	s.conn.Out.Array(len(shards))
	for i := range shards {
		shard := &shards[i]
		s.conn.Out.Map(2)
		s.conn.Out.BulkString("slots")
		s.conn.Out.Array(2 * len(shard.ranges))
		for _, r := range shard.ranges {
			s.conn.Out.Int(int64(r.first))
			s.conn.Out.Int(int64(r.last))
		}
		s.conn.Out.BulkString("nodes")
		nodes := shard.nodes()
		s.conn.Out.Array(len(nodes))
		for i, n := range nodes {
			writeShardNode(s, &t.Nodes[n], i == 0)
		}
	}
}

func writeShardNode(s *frontEnd, n *wire.TopologyNode, master bool) {
	host, _ := request.SplitAddress(n.Address)
	role := "replica"
	health := "online"
	port := "port"
	if master {
		role = "master"
	}
	switch n.State {
	case wire.StateDown:
		health = "failed"
	case wire.StateJoining:
		health = "loading"
	}
	if s.shared.Options.TLS != nil {
		port = "tls-port"
	}
	s.conn.Out.Map(7)
	s.conn.Out.BulkString("id")
	s.conn.Out.BulkString(redisID(n.ID))
	s.conn.Out.BulkString(port)
	s.conn.Out.Int(portOf(n.Address))
	for _, field := range [...][2]string{{"ip", host}, {"endpoint", host}, {"role", role}} {
		s.conn.Out.BulkString(field[0])
		s.conn.Out.BulkString(field[1])
	}
	s.conn.Out.BulkString("replication-offset")
	s.conn.Out.Int(0)
	s.conn.Out.BulkString("health")
	s.conn.Out.BulkString(health)
}

// handleClusterLinks lists the peers from which this node receives messages. Redis's statistics about each
// link are missing.
func handleClusterLinks(s *frontEnd, _ *command.Spec, _ [][]byte) {
	t, _ := s.conn.Topology()
	me, _ := s.shared.Identity()
	peers := slices.DeleteFunc(slices.Clone(t.Nodes), func(n wire.TopologyNode) bool {
		return n.ID == me || n.State == wire.StateDown
	})
	slices.SortFunc(peers, func(a, b wire.TopologyNode) int { return cmp.Compare(a.ID, b.ID) })
	s.conn.Out.Array(len(peers))
	for _, n := range peers {
		s.conn.Out.Map(3)
		for _, field := range [...][2]string{{"direction", "to"}, {"node", redisID(n.ID)}, {"events", "rw"}} {
			s.conn.Out.BulkString(field[0])
			s.conn.Out.BulkString(field[1])
		}
	}
}

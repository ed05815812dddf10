package redis

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file maps VegaDB's topology onto the shards of Redis Cluster, for the replies to CLUSTER
// SLOTS, SHARDS, NODES and related commands.
//
// In Redis Cluster, a shard consists of a master, its slots and its replicas. Each node belongs to
// exactly one shard, and clients rely on that. If CLUSTER SLOTS or SHARDS lists a node as both a
// master and a replica, go-redis and redis-py skip some masters during a scan and miss keys, and
// rueidis loses track of slots.
//
// In VegaDB, each partition has its own leader and replicas, so a node can lead some partitions
// while following in others. The replies therefore present a simplified picture:
//
//   - A node that leads any partitions is the master of a single shard, which contains all the
//     slots that it leads. It is never listed as a replica.
//   - A node that leads no partitions is listed as a replica of the first shard whose data it holds
//     in full. If there is no such shard, it is listed as a master without slots.

// A slotRange is an inclusive range of slots.
type slotRange struct{ first, last uint16 }

// A shard is a master with its slots and replicas. Nodes are identified by their index in the
// topology.
type shard struct {
	master   uint16
	replicas []uint16    // nodes that lead nothing and replicate every range
	ranges   []slotRange // in ascending order, with adjacent ranges merged
}

// nodes returns the master followed by the replicas.
func (s *shard) nodes() []uint16 { return append([]uint16{s.master}, s.replicas...) }

// A shardMap is a topology expressed as Redis Cluster shards.
type shardMap struct {
	shards []shard        // sorted by first slot
	byNode map[uint16]int // index in shards, for each node that belongs to a shard
}

// slotsOf returns the slot table of a topology that this process produced.
func slotsOf(t *wire.Topology) *ring.Table {
	table, err := ring.FromFirsts(len(t.Partitions), t.Firsts)
	if err != nil { // the topology has no partitions
		return ring.Even(1)
	}
	return table
}

// shardsOf groups the partitions of a topology into shards, following the rules at the top of this
// file.
func shardsOf(t *wire.Topology) *shardMap {
	m := &shardMap{byNode: map[uint16]int{}}
	slots := slotsOf(t)
	for slot := 0; slot < ring.Slots && len(t.Partitions) > 0; {
		// Iterate by slot, because after a split the partitions are no longer in slot order.
		i := slots.OfSlot(uint16(slot))
		first, last := slots.Range(i)
		if p := &t.Partitions[i]; p.Leader != wire.NoLeader || len(p.Replicas) > 0 {
			m.add(p, shownLeader(t, p), slotRange{first, last})
		}
		slot = int(last) + 1
	}
	// Remove each candidate replica that is a master or already belongs to an earlier shard.
	for i := range m.shards {
		s := &m.shards[i]
		s.replicas = slices.DeleteFunc(s.replicas, func(n uint16) bool {
			_, placed := m.byNode[n]
			if !placed {
				m.byNode[n] = i
			}
			return placed
		})
	}
	return m
}

// shownLeader returns the node to present as a partition's master. This is normally the leader. If
// the leader is unknown or down, it is a running replica, which will soon know the new leader. If
// all replicas are down, shownLeader still returns one of them, as Redis does, because some clients
// wait a long time before they refresh a slot that has no node.
func shownLeader(t *wire.Topology, p *wire.TopologyPartition) uint16 {
	candidates := p.Replicas
	if p.Leader != wire.NoLeader {
		candidates = append([]uint16{p.Leader}, p.Replicas...)
	}
	running := slices.IndexFunc(candidates, func(n uint16) bool { return t.Nodes[n].State != wire.StateDown })
	return candidates[max(running, 0)]
}

// add adds a partition's slots to the given master's shard, creating the shard if necessary. It
// also narrows the shard's replicas to the nodes that replicate this partition too.
func (m *shardMap) add(p *wire.TopologyPartition, master uint16, r slotRange) {
	i, known := m.byNode[master]
	if !known {
		i = len(m.shards)
		m.byNode[master] = i
		m.shards = append(m.shards, shard{master: master, replicas: slices.Sorted(slices.Values(p.Replicas))})
	}
	s := &m.shards[i]
	s.replicas = slices.DeleteFunc(s.replicas, func(n uint16) bool { return !slices.Contains(p.Replicas, n) })
	if last := len(s.ranges) - 1; last >= 0 && s.ranges[last].last+1 == r.first {
		s.ranges[last].last = r.last
	} else {
		s.ranges = append(s.ranges, r)
	}
}

// masterOf returns the master of node n's shard, or n itself if it does not belong to a shard.
func (m *shardMap) masterOf(n uint16) uint16 {
	if i, ok := m.byNode[n]; ok {
		return m.shards[i].master
	}
	return n
}

// rangesOf returns the slot ranges for which node n is the master.
func (m *shardMap) rangesOf(n uint16) []slotRange {
	if i, ok := m.byNode[n]; ok && m.shards[i].master == n {
		return m.shards[i].ranges
	}
	return nil
}

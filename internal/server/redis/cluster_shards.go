package redis

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A clusterView shows a topology in the form of Redis Cluster: the replies to CLUSTER SLOTS, SHARDS,
// NODES and their relatives. It has no state.
//
// In Redis Cluster, a shard is a master, its slots, and its replicas. A
// node belongs to one shard, and clients rely on that. If CLUSTER SLOTS or SHARDS lists a node as both
// master and replica, go-redis and redis-py skip some masters in a scan and miss keys, and rueidis forgets
// slots.
//
// In VegaDB, each partition has its own leader and replicas. So a node can lead some partitions and follow
// in others. The replies to CLUSTER are therefore simplified:
//
//   - A node that leads partitions is the master of one shard with all slots that it leads. It is never
//     listed as a replica.
//   - A node that leads nothing is listed as a replica of the first shard for which it has all data. If
//     there is none, it is a master without slots.

// slotRange is a range of slots, including both ends.
type slotRange struct{ first, last uint16 }

// shard is a leader with its slots and replicas. Nodes are indexes into the nodes of the topology.
type shard struct {
	master   uint16
	replicas []uint16    // nodes that lead nothing and have a replica of all ranges
	ranges   []slotRange // ascending; adjacent ranges are merged
}

// nodes returns the master and then the replicas.
func (s *shard) nodes() []uint16 { return append([]uint16{s.master}, s.replicas...) }

// shardMap is a topology in the form of Redis Cluster.
type shardMap struct {
	shards []shard        // sorted by their first slots
	of     map[uint16]int // node → its shard, if it has one
}

// slotsOf returns the table of a topology of this process.
func slotsOf(t *wire.Topology) *ring.Table {
	table, err := ring.FromFirsts(len(t.Partitions), t.Firsts)
	if err != nil { // without any partition
		return ring.Even(1)
	}
	return table
}

func shardsOf(t *wire.Topology) *shardMap {
	m := &shardMap{of: map[uint16]int{}}
	slots := slotsOf(t)
	for slot := 0; slot < ring.Slots && len(t.Partitions) > 0; {
		// partitions that were split off are not in the order of their slots
		i := slots.OfSlot(uint16(slot))
		first, last := slots.Range(i)
		if p := &t.Partitions[i]; p.Leader != wire.NoLeader || len(p.Replicas) > 0 {
			m.add(p, shownLeader(t, p), slotRange{first, last})
		}
		slot = int(last) + 1
	}
	for i := range m.shards {
		s := &m.shards[i]
		s.replicas = slices.DeleteFunc(s.replicas, func(n uint16) bool {
			_, placed := m.of[n]
			if !placed {
				m.of[n] = i
			}
			return placed
		})
	}
	return m
}

// shownLeader returns the leader of a partition. If that is unknown or down, it returns a running replica, which will
// soon know the new leader. Without any node for a slot, some clients would not ask again for a long time. So if all
// replicas are down, it still returns one, as Redis does.
func shownLeader(t *wire.Topology, p *wire.TopologyPartition) uint16 {
	candidates := p.Replicas
	if p.Leader != wire.NoLeader {
		candidates = append([]uint16{p.Leader}, p.Replicas...)
	}
	running := slices.IndexFunc(candidates, func(n uint16) bool { return t.Nodes[n].State != wire.StateDown })
	return candidates[max(running, 0)]
}

// add adds a partition's slots to the shard of a master.
func (m *shardMap) add(p *wire.TopologyPartition, master uint16, r slotRange) {
	i, known := m.of[master]
	if !known {
		i = len(m.shards)
		m.of[master] = i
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

// masterOf returns the master of a node's shard, or the node itself if it has none.
func (m *shardMap) masterOf(n uint16) uint16 {
	if i, ok := m.of[n]; ok {
		return m.shards[i].master
	}
	return n
}

// rangesOf returns the slots that a node leads.
func (m *shardMap) rangesOf(n uint16) []slotRange {
	if i, ok := m.of[n]; ok && m.shards[i].master == n {
		return m.shards[i].ranges
	}
	return nil
}

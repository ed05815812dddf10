//go:build integration || long

package redis

import (
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"pgregory.net/rapid"
)

// CLUSTER SHARDS presents the partitions as Redis Cluster shards. This test generates random
// topologies and checks that every slot belongs to exactly one shard, that the shard's master is
// the slot's leader (or its first replica, if there is no leader), and that no node appears in two
// shards.
func TestClusterShards_CoverEachSlotOnceAndShareNoNodes(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		// Generate a cluster in which each partition has one to three replicas, and is led by one
		// of them or by none. Nodes are identified by their index in topology.Nodes.
		nodes := rapid.IntRange(1, 7).Draw(t, "nodes")
		node := rapid.Uint16Range(0, uint16(nodes-1))
		topology := wire.Topology{Nodes: make([]wire.TopologyNode, nodes), Partitions: make([]wire.TopologyPartition, rapid.IntRange(1, 100).Draw(t, "partitions"))}
		for i := range topology.Partitions {
			p := &topology.Partitions[i]
			p.Replicas = rapid.SliceOfNDistinct(node, 1, min(nodes, 3), rapid.ID).Draw(t, "replicas")
			p.Leader = rapid.SampledFrom(append(slices.Clone(p.Replicas), wire.NoLeader)).Draw(t, "leader")
		}
		// Assign the slots. Firsts[i] is the first slot of partition i, which extends to the start
		// of the next partition in slot order. The partitions start 100 slots apart, in random
		// order.
		for first := range len(topology.Partitions) {
			topology.Firsts = append(topology.Firsts, uint16(first*100))
		}
		topology.Firsts = rapid.Permutation(topology.Firsts).Draw(t, "firsts")
		var covered [ring.Slots]bool
		seenNodes := map[uint16]bool{}
		slots := slotsOf(&topology)
		for _, s := range shardsOf(&topology).shards {
			// As in Redis Cluster, a node may belong to only one shard, even though it may hold
			// replicas of many partitions.
			for _, n := range s.nodes() {
				if seenNodes[n] {
					t.Fatalf("node %d is in two shards", n)
				}
				seenNodes[n] = true
			}
			for _, r := range s.ranges {
				for slot := int(r.first); slot <= int(r.last); slot++ {
					p := &topology.Partitions[slots.OfSlot(uint16(slot))]
					// No earlier shard may have claimed the slot, and the master must be the
					// partition's leader or, if there is none, its first replica.
					if covered[slot] || (p.Leader != s.master && (p.Leader != wire.NoLeader || p.Replicas[0] != s.master)) {
						t.Fatalf("slot %d of partition %+v: shard master = %d, already covered = %v; want "+
							"one shard, whose master is the leader", slot, p, s.master, covered[slot])
					}
					// Every replica that the shard lists must really hold the slot's data.
					for _, n := range s.replicas {
						if !slices.Contains(p.Replicas, n) {
							t.Fatalf("slot %d of partition %+v: the shard lists node %d, which "+
								"is not a replica", slot, p, n)
						}
					}
					covered[slot] = true
				}
			}
		}
		// Together, the shards must cover all slots.
		if slot := slices.Index(covered[:], false); slot >= 0 {
			t.Fatalf("slot %d is not covered by any shard", slot)
		}
	})
}

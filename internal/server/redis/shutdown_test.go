package redis

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestShutdownSafe_LearnersDoNotCountTowardQuorum(t *testing.T) {
	topology := &wire.Topology{
		Nodes:      []wire.TopologyNode{{ID: "first"}, {ID: "second"}, {ID: "learner"}},
		Partitions: []wire.TopologyPartition{{Replicas: []uint16{0, 1, 2}, Learners: []uint16{2}}},
	}
	for node, want := range map[string]int{"first": 1, "second": 1, "learner": 0} {
		if got := partitionsNeeding(topology, node); got != want {
			t.Errorf("partitionsNeeding(%q) = %d, want %d", node, got, want)
		}
	}
}

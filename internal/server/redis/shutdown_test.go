//go:build integration || long

package redis

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// partitionsNeeding counts the partitions that would lose their majority if a node shut down. The
// partition here has two voters and one non-voting learner, so it needs both voters but not the
// learner.
func TestShutdownSafe_LearnersDoNotCountTowardQuorum(t *testing.T) {
	topology := &wire.Topology{
		Nodes: []wire.TopologyNode{{ID: "first"}, {ID: "second"}, {ID: "learner"}},
		// The numbers are indexes into Nodes. Replicas includes the learners.
		Partitions: []wire.TopologyPartition{{Replicas: []uint16{0, 1, 2}, Learners: []uint16{2}}},
	}
	// The table maps the node that shuts down to the number of partitions that lose their majority.
	// SHUTDOWN SAFE fails unless that number is 0.
	for node, want := range map[string]int{"first": 1, "second": 1, "learner": 0} {
		if got := partitionsNeeding(topology, node); got != want {
			t.Errorf("partitionsNeeding(%q) = %d, want %d", node, got, want)
		}
	}
}

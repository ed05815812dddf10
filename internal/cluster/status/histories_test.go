package status

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A replica that is recovering from a power failure makes the cluster degraded and its node not
// ready. If the recovery has to wait for a node that is down, the cluster is unavailable, but the
// recovering node reports ready so that it can serve other partitions.
func TestPowerLoss_RecoveringReplicaDelaysHealthAndReadiness(t *testing.T) {
	ids := []string{"a", "b", "c"}
	st := &wire.ClusterStatus{Node: "a", Replicas: 3, Partitions: []wire.PartitionStatus{{Leader: "c", Voters: ids}}}
	st.Meta.Leader = "b"
	st.Meta.Voters = ids
	p := &st.Partitions[0]
	for _, id := range ids {
		st.Nodes = append(st.Nodes, wire.NodeStatus{ID: id, PeerAddr: id, State: wire.NodeActive, Replicas: 1})
		p.Replicas = append(p.Replicas, wire.ReplicaStatus{Node: id, Role: wire.ReplicaVoter})
	}
	check := func(when string, verdict Verdict, ready bool) {
		t.Helper()
		health := Evaluate(st)
		if why := New(st).WhyNotReady(false); health.Verdict != verdict || (why == "") != ready {
			t.Errorf("%s: status = %q, WhyNotReady() = %q; want verdict %v and ready = %v",
				when, health.Line(), why, verdict, ready)
		}
	}
	check("before the power failure", Healthy, true)
	// Node a, the reporting node, restarts and may have lost the end of partition 0's log.
	st.Nodes[0].Recovering = []int{0}
	check("while recovering", Degraded, false)
	// The leader, c, goes down, and a cannot recover partition 0 without c's log.
	st.Nodes[2].State = wire.NodeDown
	st.Nodes[0].WaitsFor = map[string][]int{"c": {0}}
	check("waiting for a missing node", Unavailable, true) // ready, to serve other partitions
}

package status

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Two transaction batches are pending, each waiting for a partition whose node is down. Only the
// batch that is at least five seconds old is reported, along with the partition that it is waiting
// for.
func TestJudge_ReportsThePartitionThatBlocksATransaction(t *testing.T) {
	st := &wire.ClusterStatus{Replicas: 1, Meta: wire.MetaStatus{Leader: "a"},
		Nodes: []wire.NodeStatus{{ID: "a", State: wire.NodeActive}, {ID: "b", State: wire.NodeDown}}}
	for i, node := range []string{"a", "a", "b", "b"} {
		st.Partitions = append(st.Partitions, wire.PartitionStatus{
			Number: i, Leader: node, Replicas: []wire.ReplicaStatus{{Node: node, Role: wire.ReplicaVoter}},
		})
	}
	// Partitions 2 and 3 are on node b, which is down, so the report already has other reasons.
	baseline := len(Evaluate(st).Findings)
	st.Transactions = &wire.TransactionStatus{Pending: []wire.PendingStatus{
		// This batch has locked its keys in partition 1, and has waited 12.3 s for partition 2.
		{ID: "2.7", AgeMs: 12_300, Participants: []int{1, 2}, Locked: []int{1}},
		// This batch is 1 ms younger than OldBatch, so it must not be reported.
		{ID: "3.1", AgeMs: 4999, Participants: []int{0, 3}, Locked: []int{0}},
	}}
	const want = "a transaction has locked keys for 12 s in partition 1: it is waiting for partition 2"
	if h := Evaluate(st); len(h.Findings) != baseline+1 || !strings.Contains(h.Line(), want) {
		t.Errorf("the status is %q, want %d findings including %q", h.Line(), baseline+1, want)
	}
}

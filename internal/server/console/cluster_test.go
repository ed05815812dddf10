package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

var nodeA, nodeB, nodeGone = strings.Repeat("a1", 16), strings.Repeat("b2", 16), strings.Repeat("c3", 16)

// twoNodes returns the status of a cluster with two active nodes and one removed node. The first
// active node leads all of the partitions.
func twoNodes(partitions int) *wire.ClusterStatus {
	st := &wire.ClusterStatus{ClusterID: "c0ffee", Node: nodeA, Replicas: 2, Meta: wire.MetaStatus{Leader: nodeB}, Nodes: []wire.NodeStatus{
		{ID: nodeGone, State: wire.NodeRemoved},
		{ID: nodeA, Addr: "10.0.0.1:8342", AdminAddr: "10.0.0.1:8343", State: wire.NodeActive, Version: "1"},
		{ID: nodeB, Addr: "10.0.0.2:8342", AdminAddr: "0.0.0.0:8343", State: wire.NodeActive, Version: "2"},
	}}
	for i := range partitions {
		st.Partitions = append(st.Partitions, wire.PartitionStatus{Number: i, Leader: nodeA, Target: []string{nodeA, nodeB},
			Replicas: []wire.ReplicaStatus{{Node: nodeA, Role: wire.ReplicaVoter}, {Node: nodeB, Role: wire.ReplicaVoter, State: "replicate"}}})
	}
	return st
}

func TestCluster_MapRefersToNodesByIndex(t *testing.T) {
	st := twoNodes(3)
	// Partition 0 is healthy, partition 1 has no leader, and partition 2 has a learner. The removed
	// node is not listed, so nodeA has index 0 and nodeB has index 1.
	st.Partitions[1].Leader = ""
	st.Partitions[2].Replicas[1].Role = wire.ReplicaLearner
	c := describe(status.New(st))
	// nodeB has no link, because other machines cannot use its admin address, 0.0.0.0.
	if len(c.Nodes) != 2 || !c.Nodes[0].Self || !c.Nodes[1].Leads || c.Nodes[0].Link != "//10.0.0.1:8343/" || c.Nodes[1].Link != "" {
		t.Errorf("Nodes = %+v, want this node with a link, followed by the meta group leader without a link", c.Nodes)
	}
	if p := c.Partitions[0]; p.Leader != 0 || fmt.Sprint(p.Replicas) != "[0 1]" || p.Text != "" {
		t.Errorf("partition 0 = %+v, want leader 0, replicas [0 1] and no text", p)
	}
	if p := c.Partitions[1]; p.Leader != -1 || p.Verdict != int(status.Unavailable) {
		t.Errorf("partition 1 = %+v, want an unavailable partition without a leader", p)
	}
	if p := c.Partitions[2]; fmt.Sprint(p.Replicas, p.Learners) != "[0] [1]" {
		t.Errorf("partition 2 = %+v, want replica 0 and learner 1", p)
	}
	// The one difference between the nodes is their version, "1" and "2".
	if c.Verdict != "unavailable" || len(c.Findings) == 0 || len(c.Differences) != 1 || c.Differences[0].Values[nodeB] != "2" {
		t.Errorf("describe() = %+v, want the verdict unavailable with reasons, and one differing setting", c)
	}
}

// The console lists a limited number of partitions and moves. An unhealthy partition must be listed
// even if its number is beyond that limit.
func TestCluster_LargeClustersShowTheirProblemsFirst(t *testing.T) {
	st := twoNodes(maxPartitions + 100)
	st.Partitions[maxPartitions+50].Leader = ""
	for range maxMoves + 5 {
		st.Moves = append(st.Moves, wire.MoveStatus{Partition: 0, From: nodeA, To: nodeB})
	}
	st.MovesWaiting = 7
	c := describe(status.New(st))
	// MovesMore counts the 5 moves over the limit and the 7 that have not started.
	if len(c.Partitions) != maxPartitions || c.Total != maxPartitions+100 || len(c.Moves) != maxMoves ||
		c.MovesMore != 12 {
		t.Fatalf("describe() lists %d of %d partitions and %d moves plus %d more, want %d of %d partitions "+
			"and %d moves plus 12 more",
			len(c.Partitions), c.Total, len(c.Moves), c.MovesMore, maxPartitions, maxPartitions+100, maxMoves)
	}
	for _, p := range c.Partitions {
		if p.Number == maxPartitions+50 {
			return
		}
	}
	t.Error("describe() omits the partition without a leader, want it listed")
}

// Every admin operation that changes the cluster must have the texts for a confirmation dialog.
func TestCluster_EveryChangeHasAConfirmationText(t *testing.T) {
	v := status.New(twoNodes(3))
	partition := 1
	for _, op := range wire.AdminOps() {
		r := &wire.AdminRequest{Op: op}
		switch op {
		case wire.AdminDrain, wire.AdminUndrain, wire.AdminAvoid, wire.AdminRemove:
			r.Node = nodeA
		case wire.AdminTransfer, wire.AdminReplace:
			r.Node = nodeA
			r.Partition = &partition
		case wire.AdminSplit:
			r.Partition = &partition
		case wire.AdminSettings:
			r.Key = "replicas"
			r.Value = "5"
		case wire.AdminUsers:
			r.Document = "user ann"
		case wire.AdminStandby, wire.AdminRestore:
			r.Value = "on"
		// These operations do not need a confirmation dialog.
		case wire.AdminStatus, wire.AdminSlow, wire.AdminTop, wire.AdminConfirm:
			continue
		}
		question, button, text := explain(v, r)
		if r.Reads() || text == "" || button == "" || !strings.HasSuffix(question, "?") {
			t.Errorf("explain(%s) = %q, %q, %q, want a question, a button label and an explanation",
				op, question, button, text)
		}
	}
}

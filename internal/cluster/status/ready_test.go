package status

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// healthyStatus returns the status of a healthy cluster with three nodes (a, b and c) and two
// partitions, as reported by node c. Each test case modifies it to create one problem.
func healthyStatus() *wire.ClusterStatus {
	ids := func() []string { return []string{"a", "b", "c"} }
	st := &wire.ClusterStatus{Node: "c", Replicas: 3, MinReplicas: 2, Meta: wire.MetaStatus{Leader: "a", Voters: ids()}}
	for _, id := range ids() {
		st.Nodes = append(st.Nodes,
			wire.NodeStatus{ID: id, Name: id, PeerAddr: id + ":1", State: wire.NodeActive, Replicas: 2})
	}
	for number := range 2 {
		p := wire.PartitionStatus{Number: number, Leader: "a", Commit: 9, Voters: ids(), Target: ids()}
		for _, id := range ids() {
			p.Replicas = append(p.Replicas, wire.ReplicaStatus{Node: id, Role: wire.ReplicaVoter, State: "replicate"})
		}
		st.Partitions = append(st.Partitions, p)
	}
	return st
}

// addEmptyNode adds a joining node d that has no replicas, and makes d the reporting node instead
// of c.
func addEmptyNode(st *wire.ClusterStatus, peerAddr string) {
	st.Node = "d"
	st.Nodes = append(st.Nodes, wire.NodeStatus{ID: "d", Name: "d", PeerAddr: peerAddr, State: wire.NodeJoining})
}

func TestJudge_HealthyMeansTheClusterSurvivesLosingANode(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(st *wire.ClusterStatus)
		want   string // prefix of the status line
	}{
		{"three nodes", func(*wire.ClusterStatus) {}, "healthy"},
		{"two replicas configured", func(st *wire.ClusterStatus) { st.Replicas = 2 },
			"healthy, but cannot survive the loss of a node"},
		{"two replicas and a warning", func(st *wire.ClusterStatus) {
			st.Replicas = 2
			st.Nodes[0].Fitness = &wire.Fitness{Cause: "disk", Fault: true, Held: true}
		}, "healthy, but needs attention and cannot survive the loss of a node"},
		// A draining node is not eligible to hold replicas, which leaves only two nodes.
		{"a node is draining", func(st *wire.ClusterStatus) { st.Nodes[2].State = wire.NodeDraining },
			"healthy, but cannot survive the loss of a node"},
		{"forming", func(st *wire.ClusterStatus) { st.Forming = 3 },
			"unavailable: the new cluster does not accept writes until 3"},
		{"fewer voters than the minimum", func(st *wire.ClusterStatus) {
			st.Partitions[1].Replicas = st.Partitions[1].Replicas[:1]
		},
			"unavailable: 1 partition with fewer voters than min-replicas"},
		{"the third voter is not confirmed yet",
			func(st *wire.ClusterStatus) { st.Partitions[0].Voters = []string{"a", "b"} },
			"degraded: 1 partition with fewer live replicas"},
		{"the meta group has two voters", func(st *wire.ClusterStatus) { st.Meta.Voters = []string{"a", "b"} },
			"degraded: the meta group has fewer live voters"},
		{"a removed node votes in the meta group", func(st *wire.ClusterStatus) { st.Meta.Voters[2] = "gone" },
			"degraded: the meta group has fewer live voters"},
		{"a disk is full", func(st *wire.ClusterStatus) { st.Nodes[1].DiskFails = true },
			"degraded: the disk of node b"},
		{"a link is broken", func(st *wire.ClusterStatus) {
			st.Nodes[0].Unreachable = []string{"b"}
			st.Nodes[1].Unreachable = []string{"a"}
		}, "degraded: the link between a and b is broken"},
	} {
		st := healthyStatus()
		c.change(st)
		h := Evaluate(st)
		if got := h.Line(); !strings.HasPrefix(got, c.want) || (c.want == "healthy" && got != c.want) ||
			len(h.Findings) > 1 {
			t.Errorf("%s: Line() = %q, want prefix %q and at most one reason", c.name, got, c.want)
		}
	}
}

func TestWhyNotReady_ReportsWhatTheNodeIsWaitingFor(t *testing.T) {
	// markDown marks a node as down and as never seen by the reporting node.
	markDown := func(st *wire.ClusterStatus, node int) {
		st.Nodes[node].State = wire.NodeDown
		st.Nodes[node].LastSeenMsAgo = -1
	}
	for _, c := range []struct {
		name   string
		change func(st *wire.ClusterStatus)
		want   string // substring of the reason, or empty if the node is ready
	}{
		{"caught up", func(*wire.ClusterStatus) {}, ""},
		{"another node is down", func(st *wire.ClusterStatus) { markDown(st, 1) }, ""},
		{"restarted during a long move", func(st *wire.ClusterStatus) { st.MovesWaiting = 5 }, ""},
		// Forming is the number of nodes that a new cluster is waiting for.
		{"the cluster is forming", func(st *wire.ClusterStatus) { st.Forming = 3 }, "does not accept writes"},
		{"needs a snapshot", func(st *wire.ClusterStatus) { st.Partitions[1].Replicas[2].State = "snapshot" },
			"catching up with partition 1"},
		{"loading a snapshot", func(st *wire.ClusterStatus) { st.Nodes[2].Loading = []wire.LoadStatus{{Partition: 1}} },
			"catching up with partition 1"},
		{"corrupt replica", func(st *wire.ClusterStatus) { st.Nodes[2].Corrupt = []int{0} },
			"catching up with partition 0"},
		{"corrupt replica is being rebuilt", func(st *wire.ClusterStatus) {
			st.Partitions[0].Voters = []string{"a", "b"}
			st.Partitions[0].Replicas[2].Role = wire.ReplicaLearner
		}, "catching up with partition 0"},
		{"a partition has no majority", func(st *wire.ClusterStatus) {
			st.Partitions[1].Leader = ""
			// x and y are not members, so they count as down. Node c is ready because waiting would
			// not help this partition.
			st.Partitions[1].Replicas[0].Node = "x"
			st.Partitions[1].Replicas[1].Node = "y"
		}, ""},
		{"empty node at the address of a dead member", func(st *wire.ClusterStatus) {
			st.Nodes[2].State = wire.NodeDown
			// d reuses c's peer address, so it is assumed to be c's replacement.
			addEmptyNode(st, "c:1")
		}, "has not taken over from node c"},
		{"empty node that joined after a member died", func(st *wire.ClusterStatus) {
			// d has its own address, but is new and has never seen c, so it is also assumed to be a
			// replacement.
			markDown(st, 2)
			addEmptyNode(st, "d:1")
		}, "has not taken over from node c"},
		{"new node with pending moves", func(st *wire.ClusterStatus) {
			addEmptyNode(st, "d:1")
			st.MovesWaiting = 1
		}, "its share"},
		{"new node that is assigned no replicas", func(st *wire.ClusterStatus) { addEmptyNode(st, "d:1") }, ""},
	} {
		st := healthyStatus()
		c.change(st)
		got := New(st).WhyNotReady(false)
		if !strings.Contains(got, c.want) || (c.want == "") != (got == "") {
			t.Errorf("%s: WhyNotReady() = %q, want %q", c.name, got, c.want)
		}
	}
}

// The status waits for a starting node to build a search index only if the build has not stalled
// and a node that has finished starting already has the complete index.
func TestAwaitedIndex_RequiresProgressAndACompleteIndexElsewhere(t *testing.T) {
	for _, c := range []struct {
		own, other             string
		otherStarts, isAwaited bool
	}{
		// own is the index's state on the starting node a (empty if a has not read the definition
		// yet), and other is its state on node b. otherStarts means that b is still starting too.
		{own: wire.IndexBuilding, other: wire.IndexComplete, isAwaited: true},
		{other: wire.IndexComplete, isAwaited: true},
		{own: wire.IndexBuilding, other: wire.IndexComplete, otherStarts: true},
		{own: wire.IndexBuilding, other: wire.IndexBuilding},
		{own: wire.IndexStalled, other: wire.IndexComplete},
		{own: wire.IndexComplete, other: wire.IndexComplete},
	} {
		st := &wire.ClusterStatus{Replicas: 3, Nodes: []wire.NodeStatus{
			{ID: "a", Starting: true},
			{ID: "b", Replicas: 1, Starting: c.otherStarts, Indexes: map[string]string{"0/i": c.other}},
		}}
		if c.own != "" {
			st.Nodes[0].Indexes = map[string]string{"0/i": c.own}
		}
		if health := Evaluate(st); health.Indexing != c.isAwaited {
			t.Errorf("%+v: Indexing = %v, want %v (status %q)", c, health.Indexing, c.isAwaited, health.Line())
		}
	}
}

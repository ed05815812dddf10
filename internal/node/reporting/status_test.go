package reporting

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// These tests build a cluster status from hand-written node reports and meta group state (the
// cluster's membership and replica placement), without running any nodes.

var self, second, third = ring.NodeID{1}, ring.NodeID{2}, ring.NodeID{3}

// threeNodes returns an observer for the first node of a three-node cluster, in which every node
// has a replica of both partitions. The node has not heard from its peers yet.
func threeNodes() observer {
	// Create cluster 9 with 2 partitions and a replication factor of 3.
	view := meta.Bootstrap(ring.NodeID{9}, meta.Member{NodeInfo: meta.NodeInfo{ID: self, Name: "db1"}}, 2, 3)
	view.Members = append(view.Members, meta.Member{NodeInfo: meta.NodeInfo{ID: second, Name: "db2"}},
		meta.Member{NodeInfo: meta.NodeInfo{ID: third, Name: "db3"}})
	replicas := []meta.Replica{{Node: self, ID: 1}, {Node: second, ID: 2}, {Node: third, ID: 3}}
	for i := range view.Placements {
		view.Placements[i] = meta.Placement{Target: replicas, Actual: replicas, NextID: 4}
	}
	return observer{view, peers.NewLeaders(self, 4), peers.NewStates()}
}

// leaderReport returns the report of a node that leads the given partitions in the given term.
func leaderReport(node ring.NodeID, term uint64, partitions ...int) Report {
	r := Report{Node: wire.NodeStatus{Replicas: 2}}
	for _, p := range partitions {
		r.Partitions = append(r.Partitions, wire.PartitionStatus{
			Number: p, Leader: node.String(), Term: term, Replicas: []wire.ReplicaStatus{{Node: node.String()}},
		})
	}
	return r
}

// This node claims partitions 0 and 1 in term 4, and the second node claims partition 1 in term 5.
func TestMerge_PrefersTheLeaderWithTheHigherTerm(t *testing.T) {
	s := threeNodes().merge(reports{self: leaderReport(self, 4, 0, 1), second: leaderReport(second, 5, 1)}, nil)
	if s.Partitions[0].Leader != self.String() || s.Partitions[1].Leader != second.String() {
		t.Errorf("the partitions are %+v, want this node to lead 0 and the second node to lead 1", s.Partitions)
	}
	if s.Partitions[1].Slots != [2]int{ring.Slots / 2, ring.Slots - 1} || len(s.Partitions[1].Target) != 3 {
		t.Errorf("partition 1 is %+v, want the upper half of the slots and 3 target nodes", s.Partitions[1])
	}
}

// Only the first node responds, so partition 1 and the third node must be described from local
// knowledge. A third partition is waiting to be split off from partition 1, and must not be listed
// yet.
func TestMerge_DescribesSilentNodesFromTheMetaState(t *testing.T) {
	o := threeNodes()
	// Raft group 2 replicates partition 1.
	o.leaders.Set(2, 7, third)
	o.view.Placements = append(o.view.Placements,
		meta.Placement{Target: o.view.Placements[1].Target, From: &meta.SplitFrom{Partition: 1, At: ring.Slots - 100}})
	s := o.merge(reports{self: leaderReport(self, 4, 0)}, nil)
	// Splitting holds the number of the partition that is being split off.
	if p := s.Partitions[1]; p.Leader != third.String() || p.Term != 7 || len(p.Replicas) != 3 || p.Splitting != 2 {
		t.Errorf("partition 1 is %+v, want the third node as leader in term 7, 3 replicas and Splitting 2", p)
	}
	if n := s.Nodes[2]; n.State != wire.NodeDown || n.Replicas != 2 || n.LastSeenMsAgo != -1 {
		t.Errorf("the third node is %+v, want it down and never seen, with 2 replicas", n)
	}
	if len(s.Partitions) != 2 || s.Nodes[0].State != wire.NodeActive || s.Nodes[0].Meta != "voter" {
		t.Errorf("got %d partitions and first node %+v, want 2 partitions and an active meta group voter",
			len(s.Partitions), s.Nodes[0])
	}
}

func TestMerge_ArchiveIsCompleteOnlyIfAllLeadersReportComplete(t *testing.T) {
	o := threeNodes()
	o.view.Settings = []meta.Setting{{Key: metagroup.SettingArchive, Value: "/archive"}}
	a := leaderReport(self, 1, 0)
	b := leaderReport(second, 1, 1)
	a.Archive = &wire.ArchiveStatus{Place: "/archive", Complete: true, LagMs: 10}
	// The leader of partition 1 has not finished uploading, so its lag and error determine the
	// result.
	b.Archive = &wire.ArchiveStatus{Place: "/archive", LagMs: 30, Error: "no space"}
	if s := o.merge(reports{self: a, second: b}, nil).Archive; s.Complete || s.LagMs != 30 || s.Error != "node db2: no space" {
		t.Errorf("the archive status is %+v, want it incomplete, with the lag and the error of db2", s)
	}
	// Now both leaders report a complete upload.
	b.Archive = a.Archive
	if s := o.merge(reports{self: a, second: b}, nil).Archive; !s.Complete {
		t.Errorf("the archive status is %+v, want it complete", s)
	}
}

// The peers connect one at a time. Both partitions gain a majority with the first peer, and stop
// being degraded with the second.
func TestAddMembers_CountsDegradedAndLeaderlessPartitions(t *testing.T) {
	o := threeNodes()
	topology := wire.Topology{Nodes: []wire.TopologyNode{{ID: o.view.Members[0].ID.String()}}}
	topology.Partitions = slices.Grow(topology.Partitions, 1)[:1] // the first node leads partition 0
	// In each row, member number heard connects (0 is this node), and the other columns are the
	// expected partition counts. Partition 1 is missing from the topology, so it always counts as
	// leaderless.
	for _, c := range []struct{ heard, degraded, withoutMajority int }{{0, 2, 2}, {1, 2, 0}, {2, 0, 0}} {
		o.peers.Connected(o.view.Members[c.heard].ID, 0)
		var s stats.Cluster
		o.addMembers(&s, &topology)
		p := s.Partitions
		if p.Degraded != c.degraded || p.WithoutMajority != c.withoutMajority || p.WithoutLeader != 1 || s.Members[0].Leads != 1 {
			t.Errorf("with %d peers up: partition counts = %+v, want %d degraded, %d without a majority, 1 "+
				"without a leader and 1 led by this node",
				c.heard, p, c.degraded, c.withoutMajority)
		}
	}
}

func TestDescribeGroup_ReportsReplicationStateOfEachReplica(t *testing.T) {
	st := &raftgroup.Status{Replica: 1, Last: 9, Conf: raftgroup.Among(
		raftgroup.Replica{ID: 1, Node: self, Role: raftgroup.Voter},
		raftgroup.Replica{ID: 2, Node: second, Role: raftgroup.Voter},
		raftgroup.Replica{ID: 3, Node: third, Role: raftgroup.Learner})}
	var s wire.PartitionStatus
	// Replica 1 is the leader, so its Match is its last log index. Replica 2 is one entry behind,
	// and replica 3 is receiving a snapshot.
	describeGroup(&s, st, map[uint64]raftgroup.Progress{2: {Match: 8, CaughtUp: true}, 3: {Snapshot: true}})
	want := []wire.ReplicaStatus{
		{Node: self.String(), ID: 1, Role: wire.ReplicaVoter, Match: 9},
		{Node: second.String(), ID: 2, Role: wire.ReplicaVoter, Match: 8, State: "replicate"},
		{Node: third.String(), ID: 3, Role: wire.ReplicaLearner, State: "snapshot"},
	}
	if !slices.Equal(s.Replicas, want) {
		t.Errorf("the replicas are %+v, want %+v", s.Replicas, want)
	}
}

func TestUnusable_ListsOnlyRecoveryFeaturesInUse(t *testing.T) {
	// The change log is healthy (0), there is no archive (omitted), and the standby has a problem
	// (1).
	got := unusable(&stats.ChangeLog{}, nil, &wire.StandbyStatus{Problem: "the source is gone"})
	if !maps.Equal(got, map[string]int64{"undo": 0, "standby": 1}) {
		t.Errorf("unusable() = %v, want map[standby:1 undo:0]", got)
	}
}

func TestChangeLogStatus_ReportsAGapWithoutABaseSnapshot(t *testing.T) {
	// The only partition has records up to index 5, but no base snapshot to apply them to.
	gap := changelog.Span{Last: 5, Since: changelog.NoBaseSnapshot}
	partitions := []wire.PartitionStatus{{Replicas: []wire.ReplicaStatus{{Node: self.String()}}}}
	all := reports{self: {ChangeLog: []changelog.Span{gap}}}
	if s := changeLogStatus(partitions, all); !strings.Contains(s.Problem, "lost records") || len(s.WithoutBase) != 1 {
		t.Errorf("changeLogStatus() = %+v, want lost records and 1 partition in WithoutBase", s)
	}
	if s := changeLogStatus(partitions, reports{self: {}}); s != nil {
		t.Errorf("changeLogStatus() without a change log = %+v, want nil", s)
	}

	// A replica that does not respond may have the missing snapshot, so the disks are not to blame.
	partitions[0].Replicas = append(partitions[0].Replicas, wire.ReplicaStatus{Node: "down"})
	if s := changeLogStatus(partitions, all); !strings.Contains(s.Problem, "Bring back its other replicas") {
		t.Errorf("changeLogStatus() while a replica is down = %+v, want the advice to bring it back", s)
	}
}

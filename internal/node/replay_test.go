//go:build integration || long

package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file tests the consistency checks that follow log replay, using hand-built log records
// instead of a running node. All of a node's Raft groups share one log. Group 0 is the meta group,
// and group 1 is partition 0. A replica leaves evidence on disk in the form of a hard state record
// (its ID, term and vote), so a missing record can reveal that part of the log was lost.

var recoveredID = ring.NodeID{7}

// recoveredFrom returns the recovery state of a group that has no snapshot and has replayed the
// given log records.
func recoveredFrom(t *testing.T, number uint32, records ...wal.Record) *datadir.GroupRecovery {
	t.Helper()
	g := datadir.RecoverGroup(&snapshot.Loaded{Group: number}, 0, number == 0)
	g.Reset = func() {}
	g.Apply = func(raftgroup.Entry) error { return nil }
	for i := range records {
		if err := g.Add(&records[i]); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

// stateRecord returns a Raft hard state record for the replica with the given ID in the given
// group.
func stateRecord(number uint32, id uint64) wal.Record {
	return raftgroup.StateRecord(number, raftgroup.HardState{Replica: id, Term: 1})
}

// reportedView returns a cluster state in which partition 0 has reported a Raft configuration at
// index 4. The cluster has ID 9, one member, one partition and a target of three replicas.
func reportedView() *meta.State {
	st := meta.Bootstrap(ring.NodeID{9}, meta.Member{NodeInfo: meta.NodeInfo{ID: recoveredID}}, 1, 3)
	st.Placements[0].ActualIndex = 4
	return st
}

// Each case describes what a node finds on disk. CheckGroups must fail if that evidence shows that
// Raft state has been lost. A GoneRecord records the removal of a replica.
//
// In a recoveredNode, Joined means that the node joined an existing cluster instead of founding
// one, and HadPeers that its directory records having had other members. The resulting status
// indicates whether the partition runs without Raft (statusStandalone), runs under Raft
// (statusRaft), has no replica on this node (statusAbsent) or is quarantined (statusCorrupt).
func TestReplay_DetectsMissingReplicaState(t *testing.T) {
	const lost = "the log has no record of its replica of the meta group"
	for _, c := range []struct {
		name     string
		node     recoveredNode
		meta     []wal.Record
		records  []wal.Record        // records of partition 0
		replicas []raftgroup.Replica // replicas listed in its snapshot
		wantErr  string              // expected error text, or "" for none
		// wantStatus is the expected status of partition 0. In the rows, stateRecord(1, 3) is the
		// hard state of replica 3 in group 1, and GoneRecord(1, 3) removes that replica. For
		// example, "a member" has a hard state in both groups, so it passes and partition 0 runs
		// under Raft.
		wantStatus replicaStatus
	}{
		{"a new node", recoveredNode{}, nil, nil, nil, "", statusStandalone},
		{"a node that has joined but received nothing yet",
			recoveredNode{Joined: true}, nil, nil, nil, "", statusAbsent},
		{
			"a member", recoveredNode{Joined: true, HadPeers: true}, []wal.Record{stateRecord(0, 3)},
			[]wal.Record{stateRecord(1, 3)}, nil, "", statusRaft,
		},
		{"a node whose replica was removed", recoveredNode{Joined: true}, []wal.Record{stateRecord(0, 3)},
			[]wal.Record{stateRecord(1, 3), raftgroup.GoneRecord(1, 3)}, nil, "", statusAbsent},
		{
			"a founder whose replica was removed", recoveredNode{HadPeers: true}, []wal.Record{stateRecord(0, 1)},
			[]wal.Record{stateRecord(1, 1), raftgroup.GoneRecord(1, 1)}, nil, "", statusAbsent,
		},
		{"a partition with peers, and no meta group", recoveredNode{}, nil, []wal.Record{stateRecord(1, 3)}, nil, lost, statusRaft},
		{"a removed replica, and no meta group", recoveredNode{}, nil, []wal.Record{raftgroup.GoneRecord(1, 3)}, nil, lost, statusAbsent},
		{
			"a node that had peers, with an empty log", recoveredNode{HadPeers: true}, nil, nil,
			nil, lost, statusStandalone,
		},
		{
			"the cluster has recorded a configuration", recoveredNode{HadPeers: true, View: reportedView()},
			[]wal.Record{stateRecord(0, 1)}, nil, nil,
			"the cluster has recorded its configuration at index 4", statusStandalone,
		},
		{"a snapshot of a later replica than the removed one", recoveredNode{Joined: true}, []wal.Record{stateRecord(0, 3)}, []wal.Record{raftgroup.GoneRecord(1, 3)},
			[]raftgroup.Replica{{ID: 5, Node: recoveredID, Role: raftgroup.Voter}}, "its snapshot contains replica 5", statusAbsent},
		{"a node with a quarantined replica", recoveredNode{Joined: true, Corrupt: func(uint32) bool { return true }},
			[]wal.Record{stateRecord(0, 3)}, nil, nil, "", statusCorrupt},
		{"a corrupt replica, and no meta group", recoveredNode{Joined: true, Corrupt: func(uint32) bool {
			return true
		}}, nil, nil, nil, lost, statusCorrupt},
		{"a snapshot of the removed replica", recoveredNode{Joined: true}, []wal.Record{stateRecord(0, 3)},
			[]wal.Record{raftgroup.GoneRecord(1, 3)},
			[]raftgroup.Replica{{ID: 3, Node: recoveredID, Role: raftgroup.Voter}}, "", statusAbsent},
	} {
		c.node.ID = recoveredID
		c.node.Configuration = func(uint32) *raftgroup.Configuration { return raftgroup.Among(c.replicas...) }
		groups := []*datadir.GroupRecovery{recoveredFrom(t, 0, c.meta...), recoveredFrom(t, 1, c.records...)}
		err := c.node.CheckGroups(groups)
		if err == nil != (c.wantErr == "") || (err != nil && !strings.Contains(err.Error(), c.wantErr)) {
			t.Errorf("%s: CheckGroups() = %v, want %q", c.name, err, c.wantErr)
		}
		if got := c.node.StatusOf(groups[1]); got != c.wantStatus {
			t.Errorf("%s: StatusOf() = %d, want %d", c.name, got, c.wantStatus)
		}
	}
}

func TestReplay_ResetsStateBeforeReplayingANewerReplica(t *testing.T) {
	var events []string
	g := datadir.RecoverGroup(&snapshot.Loaded{Group: 1}, 0, false)
	// The event "void" stands for a call to Reset, which discards the state of the removed replica.
	g.Reset = func() { events = append(events, "void") }
	g.Apply = func(e raftgroup.Entry) error { events = append(events, "apply"); return nil }
	// In group 1, replica 3 is created and removed, and then replica 4 takes its place.
	for _, rec := range []wal.Record{stateRecord(1, 3), raftgroup.GoneRecord(1, 3), stateRecord(1, 4)} {
		if err := g.Add(&rec); err != nil {
			t.Fatal(err)
		}
	}
	if len(events) == 0 || events[0] != "void" {
		t.Errorf(`events = %v, want "void" first`, events)
	}
}

// A group is complete only if recovery reaches two indexes that the group is known to have reached
// before: its low watermark (mark), which the data directory records, and the MustReach index that
// loading its snapshots reports. Ending below either means that entries were lost.
func TestReplay_MustReachTheHighestKnownIndex(t *testing.T) {
	for _, c := range []struct {
		loaded   snapshot.Loaded
		mark     uint64
		complete bool
	}{
		// There are no log records, so recovery ends at the snapshot's index. A snapshot at index 5
		// satisfies a watermark of 5, but neither a watermark nor a MustReach of 6.
		{snapshot.Loaded{Group: 1}, 0, true},
		{snapshot.Loaded{Group: 1, Meta: snapshot.Meta{Index: 5, Term: 1}}, 5, true},
		{snapshot.Loaded{Group: 1, Meta: snapshot.Meta{Index: 5, Term: 1}}, 6, false},
		{snapshot.Loaded{Group: 1, Meta: snapshot.Meta{Index: 5, Term: 1}, MustReach: 6}, 0, false},
	} {
		err := finishRecovery([]*datadir.GroupRecovery{
			recoveredFrom(t, 0), datadir.RecoverGroup(&c.loaded, c.mark, false),
		}, noQuarantine)
		if err == nil != c.complete {
			t.Errorf("snapshot %+v, low watermark %d: finishRecovery() = %v, want success=%v",
				c.loaded, c.mark, err, c.complete)
		}
	}
	// All incomplete groups must be reported, not only the first.
	first := datadir.RecoverGroup(&snapshot.Loaded{Group: 1, MustReach: 1}, 0, false)
	second := datadir.RecoverGroup(&snapshot.Loaded{Group: 2, MustReach: 1}, 0, false)
	err := finishRecovery([]*datadir.GroupRecovery{first, second}, noQuarantine)
	if joined, ok := err.(interface{ Unwrap() []error }); !ok || len(joined.Unwrap()) != 2 {
		t.Errorf("finishRecovery() = %v, want one error for each of the two incomplete groups", err)
	}
}

func noQuarantine(_ int, cause error) error { return cause }

func TestReplay_PartitionIsQuarantinedOnlyIfTheMetaGroupIsComplete(t *testing.T) {
	incomplete := func(number uint32) *datadir.GroupRecovery {
		return datadir.RecoverGroup(&snapshot.Loaded{Group: number, MustReach: 1}, 0, false)
	}
	// The callback returns nil if it has quarantined the partition, or an error if it cannot.
	quarantine := func(int, error) error { return nil }
	if err := finishRecovery([]*datadir.GroupRecovery{recoveredFrom(t, 0), incomplete(1)}, quarantine); err != nil {
		t.Errorf("finishRecovery() = %v, want nil because the partition can be quarantined", err)
	}
	if err := finishRecovery([]*datadir.GroupRecovery{incomplete(0), incomplete(1)}, quarantine); err == nil {
		t.Error("finishRecovery succeeded with an incomplete meta group, want an error")
	}
	reject := func(int, error) error { return errors.New("nobody else has it") }
	if err := finishRecovery([]*datadir.GroupRecovery{recoveredFrom(t, 0), incomplete(1)}, reject); err == nil ||
		!strings.Contains(err.Error(), "nobody else has it") {
		t.Errorf("finishRecovery() = %v, want the callback's error", err)
	}
}

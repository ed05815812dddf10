package replicas

import (
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

var self, second, third = ring.NodeID{1}, ring.NodeID{2}, ring.NodeID{3}

// fakeSplits is a Splits that counts the vote requests it receives.
type fakeSplits struct {
	copying bool
	votes   int
}

func (*fakeSplits) Begin(*partition.Partition, *fork.Fork)   {}
func (*fakeSplits) Maintain(int, *meta.Placement, time.Time) {}
func (f *fakeSplits) KeepVote(*raftgroup.Message)            { f.votes++ }
func (f *fakeSplits) Copying() bool                          { return f.copying }

// newSupervisor returns the Supervisor of a node whose meta state contains the given placements,
// but which has no partition replicas. The Raft loop is not running, so tests may call the
// Supervisor's methods directly.
func newSupervisor(t *testing.T, placements []meta.Placement) *Supervisor {
	loop := raftgroup.NewLoop(raftgroup.Options{})
	clock := &monoclock.Clock{Wall: time.Now, Start: time.Now()}
	group := metagroup.New(loop, nil, clock.Now)
	group.Bootstrap(&meta.State{Placements: placements}, raftgroup.Alone(self))
	set := partition.NewSet(partition.Config{
		Commands: types.Table(), Memory: store.NewMemory(0), Clock: clock, Standby: new(standby.State),
		Raft: true, Founding: 1, MaxPartitions: len(placements), Leaders: peers.NewLeaders(self, len(placements)+1),
	})
	set.SetLoop(loop)
	t.Cleanup(set.CloseTables)
	dir := new(datadir.Dir)
	dir.Node = self
	return &Supervisor{
		Config: Config{Local: peers.Local{Dir: dir, Loop: loop, Meta: group}, Partitions: set, Lost: NewLost()},
		Splits: new(fakeSplits),
		Fatal:  func(doing string, err error) { t.Errorf("fatal error: cannot %s: %v", doing, err) },
	}
}

// The cluster has 900 partitions, and none has a replica on this node. A maintenance pass normally
// visits only local groups. During a split, or while a replica is corrupt, it must visit all 901
// groups, including the meta group.
func TestMaintain_VisitsRemoteGroupsOnlyWhenNeeded(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*Supervisor, *meta.State)
		visits int
	}{
		// Each row holds a name, a change to the idle node, and the number of groups to visit.
		{"idle", func(*Supervisor, *meta.State) {}, 0},
		{"a split", func(_ *Supervisor, v *meta.State) { v.Placements[899].From = new(meta.SplitFrom) }, 901},
		{"copying for a split", func(s *Supervisor, _ *meta.State) { s.Splits = &fakeSplits{copying: true} }, 901},
		{"damage", func(s *Supervisor, _ *meta.State) { s.Lost.setCorrupt(7, new(corruptReplica)) }, 901},
	} {
		view := &meta.State{Placements: make([]meta.Placement, 900)}
		s := newSupervisor(t, view.Placements)
		c.change(s, view)
		if got := len(s.groupsToMaintain(view)); got != c.visits {
			t.Errorf("%s: groupsToMaintain returned %d groups, want %d", c.name, got, c.visits)
		}
	}
}

// The placement assigns replica ID 5 to this node. A Raft message for the group must create that
// replica, unless the message is a vote request, is addressed to another ID, or concerns a replica
// that was removed or is corrupt.
func TestUnknownGroup_CreatesOnlyNewAssignedReplicas(t *testing.T) {
	for _, c := range []struct {
		name    string
		kind    raftpb.MessageType
		to      uint64
		prepare func(*Lost)
		created bool
	}{
		// The columns are the name, the message type, the addressed replica ID, a setup function,
		// and whether a replica must be created. SetGone(1, 5) marks replica 5 of group 1 as
		// removed.
		{"a replica assigned to this node", raftpb.MsgHeartbeat, 5, func(*Lost) {}, true},
		{"a vote request", raftpb.MsgVote, 5, func(*Lost) {}, false},
		{"another node's replica", raftpb.MsgHeartbeat, 4, func(*Lost) {}, false},
		{"a removed replica", raftpb.MsgHeartbeat, 5, func(l *Lost) { l.SetGone(1, 5) }, false},
		{"a corrupt replica", raftpb.MsgHeartbeat, 5, func(l *Lost) { l.setCorrupt(1, new(corruptReplica)) }, false},
	} {
		s := newSupervisor(t, []meta.Placement{{Target: []meta.Replica{{ID: 4, Node: second}, {ID: 5, Node: self}}, NextID: 6}})
		c.prepare(s.Lost)
		s.UnknownGroup(&raftgroup.Message{Group: 1, Raft: &raftpb.Message{Type: c.kind.Enum(), To: &c.to}})
		if _, exists := s.Loop.Host().Has(1); exists != c.created ||
			(s.Partitions.OfGroup(1).Mode() == partition.ModeRaft) != c.created {
			t.Errorf("%s: replica created = %v, want %v with a matching partition mode", c.name, exists, c.created)
		}
		if votes := s.Splits.(*fakeSplits).votes; (votes == 1) != (c.kind == raftpb.MsgVote) {
			t.Errorf("%s: KeepVote was called %d times, want once for a vote request and never otherwise",
				c.name, votes)
		}
	}
}

// A corrupt replica can be replaced only if the other voters form a majority. Group 1 has three
// voters, group 2 has two, and group 3 does not exist. The empty string means that the replica is
// replaceable.
func TestQuarantine_RequiresMajorityOfOtherVoters(t *testing.T) {
	voters := []meta.Replica{{ID: 1, Node: self}, {ID: 2, Node: second}, {ID: 3, Node: third}}
	s := newSupervisor(t, []meta.Placement{{Actual: voters}, {Actual: voters[:2]}})
	r := Remover{Config: s.Config}
	for group, want := range map[uint32]string{1: "", 2: "no majority", 3: "cannot locate"} {
		if got := r.checkReplaceable(group); !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("checkReplaceable(%d) = %q, want %q", group, got, want)
		}
	}
}

func TestLost_RecordsOmitGroupsWithRunningReplica(t *testing.T) {
	l := NewLost()
	hard := raftgroup.HardState{Replica: 9, Term: 3}
	l.SetGone(1, 4) // replaced by a running replica
	l.SetGone(2, 4)
	l.SetGone(3, 4) // replaced by a corrupt replica
	l.setCorrupt(3, &corruptReplica{hard: hard})
	// Replica 4 was removed from groups 1, 2 and 3. Only group 2 needs a removal record, because in
	// the others a newer replica's own record supersedes it.
	want := []wal.Record{raftgroup.StateRecord(3, hard), raftgroup.GoneRecord(2, 4)}
	if got := l.Records(func(group uint32) bool { return group == 1 }); !reflect.DeepEqual(got, want) {
		t.Errorf("Records() = %v, want %v", got, want)
	}
}

func TestReceiveCorrupt_AcceptsOnlyWellFormedFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSupervisor(t, make([]meta.Placement, 1))
		s.Peers = peers.NewStates()
		s.Mover = new(Mover)
		// The frame reports that replica 7 of group 1 is corrupt.
		frame := le.AppendUint64([]byte{1, 0, 0, 0}, 7)
		s.Peers.Connected(second, 1)
		s.Peers.Connected(third, 1)
		s.ReceiveCorrupt(second, frame)
		// The third node sends the same frame, but one byte short.
		s.ReceiveCorrupt(third, frame[1:])
		time.Sleep(peers.CorruptionReportDelay) // advances the simulated clock
		if !s.Peers.IsCorrupt(1, raftgroup.Replica{ID: 7, Node: second}) ||
			s.Peers.IsCorrupt(1, raftgroup.Replica{ID: 7, Node: third}) {
			t.Error("the well-formed frame was ignored or the truncated frame was accepted")
		}
	})
}

func TestSchedule_ChangeTriggersEarlyPassAfterMinInterval(t *testing.T) {
	var s schedule
	now := time.Now()
	if !s.begin(now, 1) || s.begin(now.Add(reconfig.Every-1), 1) {
		t.Error("without a change, want an immediate first pass and no second pass before reconfig.Every")
	}
	// Signal a change. The second argument of begin is the number of partitions, which scales the
	// minimum interval.
	s.soon.Store(true)
	if now = now.Add(minPassInterval); s.begin(now, 100) || !s.begin(now, 1) {
		t.Error("minPassInterval after a change, want a pass with 1 partition but not yet with 100")
	}
}

package replicas

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
)

// Splits is the part of the node that splits partitions. All methods are called on the loop.
type Splits interface {
	// Begin is called when a partition has applied a split.
	Begin(parent *partition.Partition, f *fork.Fork)
	// Maintain does the next step of the split that makes the partition into.
	Maintain(into int, pl *meta.Placement, now time.Time)
	// KeepVote gets a request for a vote in a group without a replica here, which a split may be about to make.
	KeepVote(m *raftgroup.Message)
	// Copying reports whether keys are being copied for a split.
	Copying() bool
}

// Config has the dependencies that the Supervisor, the Mover and the Remover have in common.
type Config struct {
	peers.Local
	Partitions *partition.Set
	Lost       *Lost
	// Go runs a task on a new goroutine. Its context ends when the node stops.
	Go func(task func(context.Context))
}

// Supervisor creates and removes this node's replicas, and does their periodic work. Except for Refusal and
// NoSpace, which package partition has, it implements raftgroup.Supervisor and raftgroup.DiskMonitor. Set its
// exported fields before use. All methods except for Wake and ReceiveDamaged run on the loop.
type Supervisor struct {
	Config
	Mover   *Mover
	Remover *Remover
	Splits  Splits

	// OfferSnapshot is called in each pass for each replica that a split has made. If the group has no leader,
	// it sends a snapshot to the replicas that have missed the split.
	OfferSnapshot func(st *raftgroup.Status, now time.Time)
	// OfferCatchUp is called in each pass for each partition that this node leads. It sends a snapshot to
	// followers that have memory for the current data, but not for the entries that lead there.
	OfferCatchUp func(st *raftgroup.Status)
	// Estimator is for AdmitEntries.
	Estimator *command.Estimator
	// Fatal reports an error after which the process must end.
	Fatal func(doing string, err error)

	backlogs  map[uint32][]backlog      // by group, in the order of the log
	parents   map[uint32]parentProgress // by child: see awaitsParent
	view      *meta.State               // at the last pass
	splitting bool                      // view has a split that has not happened yet
}

// Wake asks for a pass over the groups soon, for example because the meta state has changed.
func (s *Supervisor) Wake() {
	s.Mover.schedule.soon.Store(true)
	s.Loop.Wake()
}

// Changed makes a group's new role, leader or configuration known to requests and to the peers.
func (s *Supervisor) Changed(group uint32) {
	st, ok := s.Loop.Host().Status(group)
	if !ok {
		return
	}
	if group > 0 {
		s.Partitions.OfGroup(group).Raft().SetStatus(&st)
	}
	s.Wake()
	s.Gossip.GroupChanged(&st)
	s.Loop.Host().Redirect(group)
}

// Maintain is called in each iteration of the loop. It reports this node's state to the peers. When a pass is due, it
// also does the periodic work of all groups: splits, moves, leader transfers, and the removal of replicas.
func (s *Supervisor) Maintain() {
	s.Gossip.Maintain()
	s.releaseBacklogs()
	s.reportMemory()
	now := time.Now()
	if !s.Mover.schedule.begin(now, len(s.Partitions.Present())) {
		return
	}
	view := s.Meta.View()
	if view == nil || !s.Partitions.Ready() {
		return
	}
	s.checkImpeded()
	s.checkProgress()
	s.maintainGroups(view, now)
}

// maintainGroups is one pass over the groups.
func (s *Supervisor) maintainGroups(view *meta.State, now time.Time) {
	others := s.Mover.peerView()
	var reports []meta.GroupReport
	moving := false
	for _, group := range s.groupsToMaintain(view) {
		pl := view.Group(uint64(group))
		splitOff := pl.From != nil
		if splitOff {
			s.Splits.Maintain(int(group)-1, pl, now)
		}
		st, here := s.Loop.Host().Status(group)
		if !here {
			s.Remover.removeDamaged(group, pl) // the replica of the meta group is never in quarantine
			continue
		}
		if splitOff && !st.Halted {
			s.OfferSnapshot(&st, now)
		}
		if st.Leads && group > 0 {
			s.OfferCatchUp(&st)
		}
		s.excuseVoters(&st, pl, view)
		// A partition without Actual is new, and the meta state does not have its replicas yet.
		placementKnown := s.Meta.Current() && len(pl.Actual) > 0
		switch {
		case st.Halted:
			s.keepHalted(&st)
		case st.Leads:
			moving = moving || !pl.Converged()
			if r := s.Mover.advanceMove(&st, pl, others, now); r != nil {
				reports = append(reports, *r)
			}
		case group > 0 && placementKnown && s.Remover.RemoveUnwanted(&st, pl):
			s.Gossip.ReloadLeaders()
		}
	}
	if len(reports) > 0 {
		s.Mover.report(reports)
	}
	if moving {
		s.Mover.schedule.soon.Store(true) // poll, because no event reports that a replica has caught up
	}
}

// excuseVoters keeps a replica from waiting after a power cut for voters that will never answer.
func (s *Supervisor) excuseVoters(st *raftgroup.Status, pl *meta.Placement, view *meta.State) {
	// A replica that has missed a change of members may know only former voters. It needs none of them: that change
	// has made all earlier entries durable on a majority, and the replica has synced all later ones.
	missedChange := pl.ActualIndex > st.Conf.Index
	for _, voter := range st.Awaited {
		if missedChange || view.Tombstoned(voter.Node) || s.Peers.IsDamaged(st.Group, voter) {
			s.Loop.Host().StopWaiting(st.Group, voter.ID)
		}
	}
}

// keepHalted stops the reads of a halted replica. The first time, it also reports the replica, and marks it in
// the data directory, which protects its files.
func (s *Supervisor) keepHalted(st *raftgroup.Status) {
	if st.Group > 0 {
		s.Partitions.OfGroup(st.Group).Raft().SetStatus(st)
	}
	if s.Dir.IsHalted(st.Group) {
		return
	}
	s.Logger.Error("a replica has halted, because its committed entries contradict its leader's: "+
		"it may have the only copy of acknowledged writes, so do not delete this data directory",
		"group", st.Group, "commit", st.Commit, "see", "docs/recovery.md#a-replica-has-halted")
	if err := s.Dir.MarkHalted(st.Group); err != nil {
		s.Logger.Error("cannot record that a replica has halted: copy the data directory before a restart", "err", err)
	}
}

// groupsToMaintain returns the groups with a replica on this node, which are few in a large cluster. It
// returns all groups while one without a replica can need work: a split or a damaged replica.
func (s *Supervisor) groupsToMaintain(view *meta.State) (groups []uint32) {
	if view != s.view {
		s.view = view
		s.splitting = slices.ContainsFunc(view.Placements, func(pl meta.Placement) bool { return pl.AwaitsSplit() })
	}
	all := s.Partitions.Partitions()
	last := uint32(min(len(view.Placements), len(all)))
	add := func(group uint32) {
		if group <= last { // the meta state here may not have a new partition yet
			groups = append(groups, group)
		}
	}
	if !s.splitting && !s.Splits.Copying() && len(s.Lost.DamagedGroups()) == 0 {
		s.Loop.Host().Groups(add)
		return groups
	}
	for group := range last + 1 {
		add(group)
	}
	return groups
}

// UnknownGroup creates an empty replica when a group first contacts this node, if the
// group's placement includes this node. On the loop.
func (s *Supervisor) UnknownGroup(m *raftgroup.Message) {
	view := s.Meta.View()
	to := m.Raft.GetTo()
	if m.Group == 0 || int(m.Group) > len(s.Partitions.Partitions()) || view == nil {
		return
	}
	if m.Raft.GetType() == raftpb.MsgVote || m.Raft.GetType() == raftpb.MsgPreVote {
		s.Splits.KeepVote(m)
		return
	}
	p := s.Partitions.OfGroup(m.Group)
	pl := view.Group(uint64(m.Group))
	vacant := p.Mode() == partition.ModeAbsent && !s.Lost.IsDamaged(m.Group)
	if pl == nil || !vacant || !reconfig.ShouldCreate(pl, s.Dir.Node, to, s.Lost.GoneUpTo(m.Group)) {
		return
	}
	if pl.From != nil && s.awaitsParent(m.Group, pl.From.Partition, to) {
		return
	}
	p.Open()
	if err := p.StartRaft(raftgroup.RaftConfig{Hard: raftgroup.HardState{Replica: to}}, s.Splits.Begin); err != nil {
		s.Fatal("create a replica", err)
	}
}

// parentProgress is the applied index of a partition, and the time at which it was first seen.
type parentProgress struct {
	applied uint64
	since   int64 // ms
}

// awaitsParent reports whether this node has missed the split that created a group, and is about to reach it in the
// parent's log. The split then creates the replica with this id, which saves a snapshot. The wait ends if the parent
// stops advancing, because the parent may itself be waiting for a majority of the child.
func (s *Supervisor) awaitsParent(child uint32, number int, id uint64) bool {
	st, ok := s.Loop.Host().Status(partition.GroupID(number))
	if !ok || st.Replica != id || st.Installing {
		return false
	}
	last, known := s.parents[child]
	if !known || last.applied != st.Applied {
		last = parentProgress{st.Applied, s.Loop.NowMs()}
		if s.parents == nil {
			s.parents = map[uint32]parentProgress{}
		}
		s.parents[child] = last
	}
	parent := s.Partitions.OfGroup(st.Group)
	isSplit := false
	if !parent.Stalled() { // otherwise the lock would block the loop
		parent.Locked(func(g *statemachine.Group) {
			isSplit = slices.ContainsFunc(g.Splits(), func(at command.Split) bool { return at.Into == int(child)-1 })
		})
	}
	return !isSplit && s.Loop.NowMs()-last.since < raftgroup.StuckMs
}

// ReceiveDamaged processes a frame of Remover.BroadcastDamaged.
func (s *Supervisor) ReceiveDamaged(from ring.NodeID, b []byte) {
	if len(b)%damagedBytes != 0 || len(b) > damagedBytes*len(s.Partitions.Partitions()) {
		return
	}
	replicas := make(map[uint32]uint64, len(b)/damagedBytes)
	for ; len(b) > 0; b = b[damagedBytes:] {
		replicas[le.Uint32(b)] = le.Uint64(b[4:])
	}
	s.Peers.SetDamaged(from, replicas)
	s.Wake()
}

var le = binary.LittleEndian

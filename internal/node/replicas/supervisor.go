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

// Splits is the component that splits partitions. All of its methods are called on the Raft loop.
type Splits interface {
	// Begin is called when a partition has applied a split entry.
	Begin(parent *partition.Partition, f *fork.Fork)
	// Maintain performs the next step of the split that creates the partition numbered into.
	Maintain(into int, pl *meta.Placement, now time.Time)
	// KeepVote is given vote requests for groups that have no replica on this node, since a split
	// may be about to create one.
	KeepVote(m *raftgroup.Message)
	// Copying reports whether keys are being copied for a split.
	Copying() bool
}

// Config holds the dependencies shared by the Supervisor, the Mover and the Remover.
type Config struct {
	peers.Local
	Partitions *partition.Set
	Lost       *Lost
	// Go runs task on a new goroutine, with a context that is canceled when the node stops.
	Go func(task func(context.Context))
}

// Supervisor creates and removes this node's replicas and performs their periodic maintenance. Its
// goal is to make each Raft group match its placement, the assignment of replicas to nodes in the
// cluster's metadata (the meta state). Group 0 is the meta group, which replicates that state, and
// partition n is group n+1.
//
// Supervisor implements raftgroup.Supervisor and raftgroup.DiskMonitor, except for the methods
// RoutingError and NoSpace, which package partition provides. Its exported fields must be set
// before use. All methods other than Wake and ReceiveCorrupt must run on the Raft loop.
type Supervisor struct {
	Config
	Mover   *Mover
	Remover *Remover
	Splits  Splits

	// OfferSnapshot is called on every pass for each replica of a partition that was created by a
	// split. If the group has no leader, it sends a snapshot to the replicas that missed the split.
	OfferSnapshot func(st *raftgroup.Status, now time.Time)
	// OfferCatchUp is called on every pass for each partition that this node leads. It sends a
	// snapshot to followers that have enough memory for the current data, but not enough to apply
	// the intervening entries.
	OfferCatchUp func(st *raftgroup.Status)
	// Estimator is used by AdmitEntries to predict how much memory a write needs.
	Estimator *command.Estimator
	// Fatal reports an unrecoverable error, after which the process must exit.
	Fatal func(doing string, err error)

	reservations map[uint32][]reservation  // by group, in log order
	parents      map[uint32]parentProgress // by child group; see awaitsParent
	view         *meta.State               // the meta state at the last pass
	splitting    bool                      // whether view contains a pending split
}

// Wake requests an early pass over the groups, for example because the meta state has changed.
func (s *Supervisor) Wake() {
	s.Mover.schedule.soon.Store(true)
	s.Loop.Wake()
}

// Changed publishes a change in a group's role, leader or configuration to the request path and to
// the peers.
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

// Maintain is called on every iteration of the Raft loop, and reports this node's state to the
// peers. When a pass is due, it also performs the periodic work for all groups: splits, replica
// moves, leadership transfers and replica removal.
func (s *Supervisor) Maintain() {
	s.Gossip.Maintain()
	s.releaseReservations()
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

// maintainGroups makes one maintenance pass over the groups.
func (s *Supervisor) maintainGroups(view *meta.State, now time.Time) {
	peerView := s.Mover.peerView()
	var reports []meta.GroupReport
	moving := false
	for _, group := range s.groupsToMaintain(view) {
		pl := view.Group(uint64(group))
		fromSplit := pl.From != nil
		if fromSplit {
			// Maintain takes a partition number, which is the group ID minus 1.
			s.Splits.Maintain(int(group)-1, pl, now)
		}
		st, exists := s.Loop.Host().Status(group)
		if !exists {
			s.Remover.removeCorrupt(group, pl) // the meta group's replica is never quarantined
			continue
		}
		if fromSplit && !st.Halted {
			s.OfferSnapshot(&st, now)
		}
		if st.Leads && group > 0 {
			s.OfferCatchUp(&st)
		}
		s.skipLostVoters(&st, pl, view)
		// An empty Actual means that the partition is new and its replicas are not recorded in the
		// meta state yet.
		placementKnown := s.Meta.Current() && len(pl.Actual) > 0
		switch {
		case st.Halted:
			s.handleHalted(&st)
		case st.Leads:
			moving = moving || !pl.Converged()
			if r := s.Mover.advanceMove(&st, pl, peerView, now); r != nil {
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
		s.Mover.schedule.soon.Store(true) // poll, since no event signals that a replica has caught up
	}
}

// skipLostVoters tells a replica that is recovering from a power failure to stop waiting for voters
// that will never respond.
func (s *Supervisor) skipLostVoters(st *raftgroup.Status, pl *meta.Placement, view *meta.State) {
	// A replica that missed a membership change may know only former voters. It does not need to
	// hear from any of them, because the change made all earlier entries durable on a majority, and
	// the replica has synced all later entries.
	missedChange := pl.ActualIndex > st.Conf.Index
	for _, voter := range st.Awaited {
		if missedChange || view.Tombstoned(voter.Node) || s.Peers.IsCorrupt(st.Group, voter) {
			s.Loop.Host().StopWaiting(st.Group, voter.ID)
		}
	}
}

// handleHalted handles a replica that has halted because its committed entries contradict its
// leader's. It stops the replica from serving reads. The first time, it also logs an error and
// records the halt in the data directory, which protects the replica's files from deletion.
func (s *Supervisor) handleHalted(st *raftgroup.Status) {
	if st.Group > 0 {
		s.Partitions.OfGroup(st.Group).Raft().SetStatus(st)
	}
	if s.Dir.IsHalted(st.Group) {
		return
	}
	s.Logger.Error("a replica has halted because its committed entries contradict its leader's; it may "+
		"hold the only copy of acknowledged writes, so do not delete this data directory",
		"group", st.Group, "commit", st.Commit, "see", "docs/recovery.md#a-replica-has-halted")
	if err := s.Dir.MarkHalted(st.Group); err != nil {
		s.Logger.Error("cannot record that a replica has halted; back up the data directory "+
			"before restarting", "err", err)
	}
}

// groupsToMaintain returns the groups that a pass must visit. Normally these are only the groups
// with a replica on this node, which in a large cluster is a small fraction. During a split or
// while a replica is quarantined, groups without a running replica may need work too, so it returns
// all groups.
func (s *Supervisor) groupsToMaintain(view *meta.State) (groups []uint32) {
	if view != s.view {
		s.view = view
		s.splitting = slices.ContainsFunc(view.Placements, func(pl meta.Placement) bool { return pl.AwaitsSplit() })
	}
	all := s.Partitions.Partitions()
	last := uint32(min(len(view.Placements), len(all)))
	add := func(group uint32) {
		if group <= last { // the local meta state may not list a new partition yet
			groups = append(groups, group)
		}
	}
	if !s.splitting && !s.Splits.Copying() && len(s.Lost.CorruptGroups()) == 0 {
		s.Loop.Host().Groups(add)
		return groups
	}
	for group := range last + 1 {
		add(group)
	}
	return groups
}

// UnknownGroup handles a message for a group that has no replica on this node. If the group's
// placement includes this node, it creates an empty replica. It must run on the Raft loop.
func (s *Supervisor) UnknownGroup(m *raftgroup.Message) {
	view := s.Meta.View()
	// to is the replica ID that the sender expects to find on this node.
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
	vacant := p.Mode() == partition.ModeAbsent && !s.Lost.IsCorrupt(m.Group)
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

// parentProgress records a parent partition's applied index and when that index was first observed.
type parentProgress struct {
	applied uint64
	since   int64 // in ms, on the Raft loop's clock
}

// awaitsParent reports whether creating the child group's replica should be postponed, because this
// node's replica of the parent partition has not yet applied the split and is still catching up.
// Applying the split will create the replica with the given ID, which avoids a snapshot transfer.
// The wait ends if the parent stops making progress, because the parent may itself be waiting for
// the child to reach a majority.
func (s *Supervisor) awaitsParent(child uint32, parentNumber int, id uint64) bool {
	st, ok := s.Loop.Host().Status(partition.GroupID(parentNumber))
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
	if !parent.Stalled() { // locking a stalled partition would block the loop
		parent.Locked(func(g *statemachine.Group) {
			isSplit = slices.ContainsFunc(g.Splits(), func(at command.Split) bool { return at.Into == int(child)-1 })
		})
	}
	return !isSplit && s.Loop.NowMs()-last.since < raftgroup.StuckMs
}

// ReceiveCorrupt handles a frame sent by Remover.BroadcastCorrupt.
func (s *Supervisor) ReceiveCorrupt(from ring.NodeID, b []byte) {
	if len(b)%corruptEntryBytes != 0 || len(b) > corruptEntryBytes*len(s.Partitions.Partitions()) {
		return
	}
	replicas := make(map[uint32]uint64, len(b)/corruptEntryBytes)
	for ; len(b) > 0; b = b[corruptEntryBytes:] {
		replicas[le.Uint32(b)] = le.Uint64(b[4:])
	}
	s.Peers.SetCorrupt(from, replicas)
	s.Wake()
}

var le = binary.LittleEndian

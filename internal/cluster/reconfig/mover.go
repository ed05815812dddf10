package reconfig

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Mover manages the configurations of the groups of which one node is the leader.
type Mover struct {
	// LearnerTimeout is how long a learner may be silent while its node is alive.
	LearnerTimeout time.Duration
	// KeepLeaders is like PinLeader for all groups, without an end.
	KeepLeaders bool

	steps            map[uint32]*step
	moves, transfers spacing // spacing of rebalancing moves and of leader transfers
}

// step records the last changes that this node has made to a group.
type step struct {
	conf        uint64 // index of the configuration before the change
	at          time.Time
	transferred time.Time // time of the last leader transfer; see PinLeader
	reported    uint64    // index of the last reported configuration
	changed     time.Time // time of that report
	// silent is the id of a learner that should become a voter but has not answered from the time since on.
	silent uint64
	since  time.Time
}

const (
	// Every is how often the caller should call Drive for a group without changes.
	Every = 100 * time.Millisecond
	// stepTimeout is how long a change of the configuration may take before it is tried again.
	stepTimeout = 2 * time.Second
	// TransferInterval is the time between two attempts to transfer the leadership to the preferred leader.
	TransferInterval = 3 * time.Second
	// transferDelay is how long a group keeps its configuration before the leadership goes to the
	// preferred leader. A group often gets several new replicas one after the other, and a new
	// leader would begin with an election.
	transferDelay = time.Second
	// emptyTransferDelay replaces it for a partition without keys, so that a new cluster converges soon.
	emptyTransferDelay = Every
)

// metaGroup is the number of the group of all nodes. It is small, and a new node waits for its replica of it.
const metaGroup = 0

// New returns a Mover for a node in a cluster with that many partitions.
func New(partitions int) *Mover {
	return &Mover{
		LearnerTimeout: defaultLearnerTimeout,
		steps:          make(map[uint32]*step),
		moves:          newSpacing(movesSpread, partitions, maxMoveInterval),
		transfers:      newSpacing(transfersSpread, partitions, maxTransferInterval),
	}
}

// stepOf returns the record of a group, which is empty at first.
func (m *Mover) stepOf(group uint32) *step {
	if m.steps[group] == nil {
		m.steps[group] = new(step)
	}
	return m.steps[group]
}

// View is the node's information in addition to a group's status and placement.
type View struct {
	// Progress calls f for every other replica of a group of which this node is the leader; see
	// raftgroup.Host.
	Progress func(group uint32, f func(raftgroup.Progress))
	// Declines is set if this node should lead no group. PeerDeclines reports the same for another node.
	Declines     bool
	PeerDeclines func(node ring.NodeID) bool
	// CanReconfigure is set if a node that declines may still move the replicas of a group that no
	// other node can lead instead.
	CanReconfigure bool
	// Heard reports whether a message from a node has arrived within the last few seconds.
	Heard func(node ring.NodeID) bool
	// Damaged reports whether the node of a replica has reported this replica as damaged. nil: there is
	// none.
	Damaged func(group uint32, r raftgroup.Replica) bool
	// Empty reports whether a group is a partition without keys. nil: none is.
	Empty func(group uint32) bool
	// HasReservedSplit reports whether a group is a partition with a reserved split. nil: none is.
	HasReservedSplit func(group uint32) bool
}

// progress returns the state of a group's replicas by their id. The leader's own replica is only Active.
func (v *View) progress(st *raftgroup.Status) map[uint64]raftgroup.Progress {
	all := map[uint64]raftgroup.Progress{st.Replica: {Active: true}}
	v.Progress(st.Group, func(p raftgroup.Progress) { all[p.ID] = p })
	return all
}

// Action is the next step. The zero Action means that there is nothing to do.
type Action struct {
	Report   *meta.GroupReport // send it to the meta group, which does not have this configuration yet
	Change   *raftgroup.Change // propose it
	Transfer uint64            // transfer the leadership to the replica with this id
	Lost     uint64            // learner that Change removes although its node is alive
	Damaged  uint64            // replica that Change removes because its node has reported it as damaged
}

// Drive returns the next step for a group of which this node is the leader.
func (m *Mover) Drive(st *raftgroup.Status, pl *meta.Placement, v *View, now time.Time) Action {
	if v.Declines {
		if a := m.nextTransfer(st, pl, v, now); a.Transfer != 0 || !v.CanReconfigure {
			return a
		}
	}
	if st.Transferring || st.Conf.Joint() || !st.Sealed {
		return Action{}
	}
	s := m.stepOf(st.Group)
	if st.Conf.Index != pl.ActualIndex {
		// Wait until the meta state on this node contains the last step. Otherwise the target may be older
		// than that step.
		if st.Conf.Index < pl.ActualIndex || st.Conf.Index == s.reported {
			return Action{}
		}
		s.reported = st.Conf.Index
		s.changed = now
		return Action{
			Report: &meta.GroupReport{Group: uint64(st.Group), Index: st.Conf.Index, Replicas: actual(st.Conf)},
		}
	}
	if (st.Conf.Index == s.conf && now.Sub(s.at) < stepTimeout) || pl.Revision < st.Conf.Revision {
		return Action{}
	}
	if id := damaged(st, v); id != 0 {
		s.conf = st.Conf.Index
		s.at = now
		return Action{Change: &raftgroup.Change{Remove: []uint64{id}, Revision: pl.Revision}, Damaged: id}
	}
	if mayReplace(st, pl.Replace, v) {
		if pl.Replace == st.Replica { // a leader cannot remove itself
			declining := *v
			declining.Declines = true
			return m.nextTransfer(st, pl, &declining, now)
		}
		s.conf = st.Conf.Index
		s.at = now
		return Action{Change: &raftgroup.Change{Remove: []uint64{pl.Replace}, Revision: pl.Revision}}
	}
	change, lost, wait := m.next(st, pl, v, now)
	switch {
	case st.Group != metaGroup && len(change.Add) > 0 && isRebalancing(st, pl, v) && !m.moves.take(now):
		return Action{}
	case len(change.Add)+len(change.Promote)+len(change.Demote)+len(change.Remove) > 0:
		s.conf = st.Conf.Index
		s.at = now
		change.Revision = pl.Revision
		return Action{Change: &change, Lost: lost}
	case wait:
		return Action{}
	}
	return m.nextTransfer(st, pl, v, now)
}

// NotReported records that a report may not have reached the meta group. Drive will return it again.
func (m *Mover) NotReported(group uint32) {
	m.stepOf(group).reported = 0
}

// PinLeader prevents a transfer to the preferred leader until the given time.
func (m *Mover) PinLeader(group uint32, until time.Time) {
	m.stepOf(group).transferred = until
}

// actual converts a configuration to the format of the meta state.
func actual(c *raftgroup.Configuration) []meta.Replica {
	var all []meta.Replica
	for _, r := range c.Replicas() {
		role := meta.Voter
		if r.Role == raftgroup.Learner {
			role = meta.Learner
		}
		all = append(all, meta.Replica{Node: r.Node, ID: r.ID, Role: role})
	}
	return all
}

// next returns the next change from a group's configuration towards its target. lost is a learner
// that the change removes. wait means that replicas must catch up first.
func (m *Mover) next(
	st *raftgroup.Status, pl *meta.Placement, v *View, now time.Time,
) (c raftgroup.Change, lost uint64, wait bool) {
	have := st.Conf.Replicas()
	for _, r := range have {
		if r.Role == raftgroup.Learner && blocksSplit(st.Group, r.Node, v) {
			return raftgroup.Change{Remove: []uint64{r.ID}}, 0, false
		}
	}
	for _, t := range pl.Target {
		missing := !slices.ContainsFunc(have, func(r raftgroup.Replica) bool { return r.ID == t.ID })
		if missing && !blocksSplit(st.Group, t.Node, v) {
			c.Add = append(c.Add, raftgroup.Replica{ID: t.ID, Node: t.Node})
		}
	}
	if len(c.Add) > 0 {
		return c, 0, false
	}
	progress := v.progress(st)
	if id := m.lostLearner(st, pl, v, progress, now); id != 0 {
		return raftgroup.Change{Remove: []uint64{id}}, id, false
	}
	voters := 0
	alive := 0
	for _, t := range pl.Target {
		if t.Role == meta.Voter {
			voters++
			if progress[t.ID].Active {
				alive++
			}
		}
	}
	if alive <= voters/2 { // the change could not be committed
		return raftgroup.Change{}, 0, true
	}
	for _, r := range have {
		t := find(pl.Target, r.ID)
		switch {
		case t == nil:
			if r.ID != st.Replica {
				c.Remove = append(c.Remove, r.ID)
			}
		case t.Role == meta.Voter && r.Role == raftgroup.Learner:
			if !progress[r.ID].CaughtUp {
				return raftgroup.Change{}, 0, true
			}
			c.Promote = append(c.Promote, r.ID)
		case t.Role == meta.Learner && r.Role == raftgroup.Voter && r.ID != st.Replica:
			c.Demote = append(c.Demote, r.ID)
		}
	}
	return c, 0, false
}

// blocksSplit reports whether a learner on a node would stop a split for as long as the node is away.
// A group with a learner does not split, and its target does not change before the split has ended.
// Such a learner replaces a damaged replica.
func blocksSplit(group uint32, node ring.NodeID, v *View) bool {
	return v.HasReservedSplit != nil && !v.Heard(node) && v.HasReservedSplit(group)
}

// isRebalancing reports whether a move can wait without a risk: the group has the desired number of voters, and
// all are active.
func isRebalancing(st *raftgroup.Status, pl *meta.Placement, v *View) bool {
	progress := v.progress(st)
	voters := 0
	for _, r := range st.Conf.Replicas() {
		if r.Role == raftgroup.Learner {
			continue
		}
		if !progress[r.ID].Active {
			return false
		}
		voters++
	}
	for _, t := range pl.Target {
		if t.Role == meta.Voter {
			voters--
		}
	}
	return voters >= 0
}

// nextTransfer returns a leader transfer if there should be one: to the preferred replica, away
// from a replica that will be removed, or away from a node that declines leadership.
func (m *Mover) nextTransfer(st *raftgroup.Status, pl *meta.Placement, v *View, now time.Time) Action {
	s := m.stepOf(st.Group)
	mine := slices.IndexFunc(pl.Target, func(r meta.Replica) bool { return r.ID == st.Replica && r.Role == meta.Voter })
	pinned := s.transferred.After(now) && mine >= 0 // see PinLeader; does not apply to a replica that will be removed
	empty := mine > 0 && v.Empty != nil && v.Empty(st.Group)
	delay := transferDelay
	if empty {
		delay = emptyTransferDelay
	}
	pinned = pinned || (mine >= 0 && (m.KeepLeaders || now.Sub(s.changed) < delay))
	if (pinned || (!s.transferred.After(now) && now.Sub(s.transferred) < TransferInterval)) && !v.Declines {
		return Action{}
	}
	if !v.Declines && (mine == 0 || (mine > 0 && st.Group == metaGroup)) {
		return Action{}
	}
	progress := v.progress(st)
	for i, t := range pl.Target {
		if i == mine && !v.Declines {
			return Action{} // the more preferred replicas are not ready
		}
		if progress[t.ID].CaughtUp && !progress[t.ID].Learner && !v.PeerDeclines(t.Node) {
			if !v.Declines && !empty && !m.transfers.take(now) {
				return Action{}
			}
			s.transferred = now
			return Action{Transfer: t.ID}
		}
	}
	return Action{}
}

// Unwanted reports whether node self should drop its replica with status st, because the group has
// removed it. The meta state decides this, because the group may never inform the removed replica.
// The meta state must be newer than the node's start; an older one may not contain a replica that
// was added since.
func Unwanted(st *raftgroup.Status, pl *meta.Placement, self ring.NodeID) bool {
	mine := func(r meta.Replica) bool { return r.Node == self && r.ID == st.Replica }
	return !slices.ContainsFunc(pl.Target, mine) && !slices.ContainsFunc(pl.Actual, mine) && !st.Installing
}

// ShouldCreate reports whether node self should create an empty replica with this id when its group sends the
// first message. gone is the highest id of a dropped replica of the group on this node.
func ShouldCreate(pl *meta.Placement, self ring.NodeID, id, gone uint64) bool {
	return id > gone &&
		slices.ContainsFunc(pl.Target, func(r meta.Replica) bool { return r.Node == self && r.ID == id })
}

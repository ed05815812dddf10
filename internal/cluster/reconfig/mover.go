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

	groups           map[uint32]*history
	moves, transfers spacing // spacing of rebalancing moves and of leader transfers
}

// history records what this node has last done to a group, so that it does not repeat a step too soon.
type history struct {
	proposedFrom uint64 // index of the configuration that the last proposed change started from
	proposedAt   time.Time
	reported     uint64 // index of the last reported configuration
	reportedAt   time.Time
	// transferredAt is the time of the last leader transfer. While it is in the future, the leader is pinned.
	transferredAt time.Time

	silentLearner uint64 // see lostLearner; 0: none
	silentSince   time.Time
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
		groups:         make(map[uint32]*history),
		moves:          newSpacing(movesSpread, partitions, maxMoveInterval),
		transfers:      newSpacing(transfersSpread, partitions, maxTransferInterval),
	}
}

// historyOf returns the history of a group, which is empty at first.
func (m *Mover) historyOf(group uint32) *history {
	if m.groups[group] == nil {
		m.groups[group] = new(history)
	}
	return m.groups[group]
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

// Action is the next step. The zero Action means that there is nothing to do.
type Action struct {
	Report   *meta.GroupReport // send it to the meta group, which does not have this configuration yet
	Change   *raftgroup.Change // propose it
	Transfer uint64            // transfer the leadership to the replica with this id
	Lost     uint64            // learner that Change removes although its node is alive
	Damaged  uint64            // replica that Change removes because its node has reported it as damaged
}

// driver has the facts from which one call of Drive chooses the next step of a group.
type driver struct {
	*Mover
	*history
	st  *raftgroup.Status
	pl  *meta.Placement
	v   *View
	now time.Time
	// progress has the state of the group's replicas by their id. The leader's own replica is only Active.
	progress map[uint64]raftgroup.Progress
}

// Drive returns the next step for a group of which this node is the leader.
func (m *Mover) Drive(st *raftgroup.Status, pl *meta.Placement, v *View, now time.Time) Action {
	progress := map[uint64]raftgroup.Progress{st.Replica: {Active: true}}
	v.Progress(st.Group, func(p raftgroup.Progress) { progress[p.ID] = p })
	d := driver{m, m.historyOf(st.Group), st, pl, v, now, progress}

	if v.Declines {
		if a := d.giveUpLeadership(); a.Transfer != 0 || !v.CanReconfigure {
			return a
		}
	}
	if st.Transferring || st.Conf.Joint() || !st.Sealed {
		return Action{} // the last step has not ended yet
	}
	if st.Conf.Index != pl.ActualIndex {
		// Wait until the meta state on this node contains the last step. Otherwise the target may be older
		// than that step.
		return d.report()
	}
	changeInFlight := st.Conf.Index == d.proposedFrom && now.Sub(d.proposedAt) < stepTimeout
	targetIsOutdated := pl.Revision < st.Conf.Revision
	if changeInFlight || targetIsOutdated {
		return Action{}
	}
	return d.nextStep()
}

// NotReported records that a report may not have reached the meta group. Drive will return it again.
func (m *Mover) NotReported(group uint32) {
	m.historyOf(group).reported = 0
}

// PinLeader prevents a transfer to the preferred leader until the given time.
func (m *Mover) PinLeader(group uint32, until time.Time) {
	m.historyOf(group).transferredAt = until
}

// report reports the group's configuration, once, if it is newer than the one in the meta state.
func (d *driver) report() Action {
	conf := d.st.Conf
	if conf.Index < d.pl.ActualIndex || conf.Index == d.reported {
		return Action{}
	}
	d.reported = conf.Index
	d.reportedAt = d.now

	report := &meta.GroupReport{Group: uint64(d.st.Group), Index: conf.Index}
	for _, r := range conf.Replicas() {
		role := meta.Voter
		if r.Role == raftgroup.Learner {
			role = meta.Learner
		}
		report.Replicas = append(report.Replicas, meta.Replica{Node: r.Node, ID: r.ID, Role: role})
	}
	return Action{Report: report}
}

// nextStep returns the most urgent step from the group's configuration towards its target.
func (d *driver) nextStep() Action {
	// Replicas that must go are removed first, without waiting for their replacements.
	if id := d.damaged(); id != 0 {
		return Action{Change: d.remove(id), Damaged: id}
	}
	if id := d.pl.Replace; d.mayReplace(id) {
		if id == d.st.Replica { // a leader cannot remove itself
			return d.giveUpLeadership()
		}
		return Action{Change: d.remove(id)}
	}
	for _, r := range d.st.Conf.Replicas() {
		if r.Role == raftgroup.Learner && d.blocksSplit(r.Node) {
			return Action{Change: d.remove(r.ID)}
		}
	}

	// New replicas start as learners.
	if missing := d.missingReplicas(); len(missing) > 0 {
		if d.isRebalancing() && !d.moves.take(d.now) {
			return Action{}
		}
		return Action{Change: d.propose(raftgroup.Change{Add: missing})}
	}
	if id := d.lostLearner(); id != 0 {
		return Action{Change: d.remove(id), Lost: id}
	}

	// When the learners have caught up, one change gives all replicas their roles. The leadership moves last.
	change, ready := d.changeOfRoles()
	switch {
	case !ready:
		return Action{}
	case len(change.Promote)+len(change.Demote)+len(change.Remove) > 0:
		return Action{Change: d.propose(change)}
	}
	return d.transferToPreferred()
}

// propose records that a change is about to be proposed, and completes it.
func (d *driver) propose(c raftgroup.Change) *raftgroup.Change {
	d.proposedFrom = d.st.Conf.Index
	d.proposedAt = d.now
	c.Revision = d.pl.Revision
	return &c
}

func (d *driver) remove(id uint64) *raftgroup.Change {
	return d.propose(raftgroup.Change{Remove: []uint64{id}})
}

// missingReplicas returns the replicas of the target that the group should add now.
func (d *driver) missingReplicas() (missing []raftgroup.Replica) {
	for _, t := range d.pl.Target {
		if !d.st.Conf.Has(t.ID) && !d.blocksSplit(t.Node) {
			missing = append(missing, raftgroup.Replica{ID: t.ID, Node: t.Node})
		}
	}
	return missing
}

// changeOfRoles returns the change that promotes, demotes and removes replicas as the target requires. It leaves
// the leader's own replica to the next leader. ready is false while the group must wait for some replicas.
func (d *driver) changeOfRoles() (c raftgroup.Change, ready bool) {
	if voters, active := d.targetVoters(); active <= voters/2 {
		return c, false // the change could not be committed
	}
	for _, r := range d.st.Conf.Replicas() {
		switch wanted := find(d.pl.Target, r.ID); {
		case wanted != nil && wanted.Role == meta.Voter && r.Role == raftgroup.Learner:
			if !d.progress[r.ID].CaughtUp {
				return c, false
			}
			c.Promote = append(c.Promote, r.ID)
		case r.ID == d.st.Replica:
		case wanted == nil:
			c.Remove = append(c.Remove, r.ID)
		case wanted.Role == meta.Learner && r.Role == raftgroup.Voter:
			c.Demote = append(c.Demote, r.ID)
		}
	}
	return c, len(c.Remove)+len(c.Demote) == 0 || !d.voterIsLoading(0)
}

// voterIsLoading reports whether a voter of the target, other than except, is loading a snapshot. It cannot take the
// place of another voter yet.
func (d *driver) voterIsLoading(except uint64) bool {
	return slices.ContainsFunc(d.pl.Target, func(t meta.Replica) bool {
		p := d.progress[t.ID]
		return t.ID != except && t.Role == meta.Voter && p.Active && p.Loading
	})
}

// targetVoters counts the voters of the target, and the active ones among them.
func (d *driver) targetVoters() (voters, active int) {
	for _, t := range d.pl.Target {
		if t.Role != meta.Voter {
			continue
		}
		voters++
		if d.progress[t.ID].Active {
			active++
		}
	}
	return voters, active
}

// votersAreActive reports whether all current voters are active, apart from the replica except (0: none).
func (d *driver) votersAreActive(except uint64) bool {
	return !slices.ContainsFunc(d.st.Conf.Voters, func(id uint64) bool {
		return id != except && !d.progress[id].Active
	})
}

// blocksSplit reports whether a learner on a node would stop a split for as long as the node is away.
// A group with a learner does not split, and its target does not change before the split has ended.
// Such a learner replaces a damaged replica.
func (d *driver) blocksSplit(node ring.NodeID) bool {
	return d.v.HasReservedSplit != nil && !d.v.Heard(node) && d.v.HasReservedSplit(d.st.Group)
}

// isRebalancing reports whether a move can wait without a risk: the group is a partition with the desired number
// of voters, and all are active.
func (d *driver) isRebalancing() bool {
	wanted, _ := d.targetVoters()
	return d.st.Group != metaGroup && len(d.st.Conf.Voters) >= wanted && d.votersAreActive(0)
}

// giveUpLeadership transfers the leadership to any replica that can take it, without a delay.
func (d *driver) giveUpLeadership() Action { return d.transferTo(d.firstAbleToLead(d.pl.Target)) }

// transferToPreferred transfers the leadership to a replica that comes before this one in the target. If this
// replica will lose its vote, any replica of the target is preferred.
func (d *driver) transferToPreferred() Action {
	pinned := d.transferredAt.After(d.now)
	if justTried := !pinned && d.now.Sub(d.transferredAt) < TransferInterval; justTried {
		return Action{}
	}

	preferred := d.pl.Target
	empty := false
	rank := slices.IndexFunc(preferred, func(r meta.Replica) bool {
		return r.ID == d.st.Replica && r.Role == meta.Voter
	})
	if staysVoter := rank >= 0; staysVoter {
		hasBetter := rank > 0 && d.st.Group != metaGroup // the order of the meta group's target means nothing
		if !hasBetter || pinned || d.KeepLeaders {
			return Action{}
		}
		preferred = preferred[:rank]
		empty = d.v.Empty != nil && d.v.Empty(d.st.Group)
		delay := transferDelay
		if empty {
			delay = emptyTransferDelay
		}
		if d.now.Sub(d.reportedAt) < delay {
			return Action{}
		}
	}

	// The transfer of an empty partition delays no request, so it needs no spacing.
	to := d.firstAbleToLead(preferred)
	if to != 0 && !empty && !d.transfers.take(d.now) {
		return Action{}
	}
	return d.transferTo(to)
}

// firstAbleToLead returns the id of the first candidate that can take the leadership now, or 0.
func (d *driver) firstAbleToLead(candidates []meta.Replica) uint64 {
	for _, r := range candidates {
		if p := d.progress[r.ID]; p.CaughtUp && !p.Learner && !d.v.PeerDeclines(r.Node) {
			return r.ID
		}
	}
	return 0
}

// transferTo returns a leader transfer to a replica, and records its time. It does nothing for the id 0.
func (d *driver) transferTo(id uint64) Action {
	if id != 0 {
		d.transferredAt = d.now
	}
	return Action{Transfer: id}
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

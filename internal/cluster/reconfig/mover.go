package reconfig

import (
	"math"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Mover chooses the configuration changes and leader transfers for all groups that one node leads.
//
// Each group has a target, which is the list of replicas that the meta group wants it to have.
// Every call to [Mover.Drive] compares the group's Raft configuration with its target and returns
// at most one step: add learners, promote them while removing the old replicas, or transfer
// leadership to the preferred replica. After each change, the new configuration is reported to the
// meta group before the next step is taken. See the package comment for the invariants.
type Mover struct {
	// LearnerTimeout is how long a learner on a live node may be inactive before it is removed.
	LearnerTimeout time.Duration
	// KeepLeaders pins the leader of every group indefinitely. See PinLeader.
	KeepLeaders bool

	groups           map[uint32]*history
	moves, transfers spacing // rate limits for rebalancing moves and leader transfers
}

// history records the last steps that this node took for a group, so that it does not retry them
// too soon.
type history struct {
	// proposedFrom is the index of the configuration on which the last proposed change was based.
	proposedFrom uint64
	proposedAt   time.Time
	reported     uint64 // index of the last reported configuration
	reportedAt   time.Time
	// transferredAt is the time of the last leader transfer. PinLeader sets it to a future time,
	// until which the leader is pinned.
	transferredAt time.Time

	// inactiveLearner is the learner that lostLearner is timing, or 0 if there is none.
	// inactiveSince is when it was first seen to be inactive.
	inactiveLearner uint64
	inactiveSince   time.Time
}

const (
	// Every is the interval at which the caller should call Drive for a group whose state has not
	// changed.
	Every = 100 * time.Millisecond
	// stepTimeout is how long to wait for a proposed configuration change before proposing it
	// again.
	stepTimeout = 2 * time.Second
	// TransferInterval is the minimum time between two attempts to transfer leadership to the
	// preferred replica.
	TransferInterval = 3 * time.Second
	// transferDelay is how long a group's configuration must be stable before leadership moves to
	// the preferred replica. A group often receives several new replicas in succession, and each
	// change of leader would cost an election.
	transferDelay = time.Second
	// emptyTransferDelay replaces transferDelay for a partition that has no keys, so that a new
	// cluster converges quickly.
	emptyTransferDelay = Every
)

// metaGroup is the group number of the meta group, which includes every node. Its moves are never
// rate limited, because its state is small and a joining node has to wait for its replica.
const metaGroup = 0

// New returns a Mover for a node in a cluster with the given number of partitions.
func New(partitions int) *Mover {
	return &Mover{
		LearnerTimeout: defaultLearnerTimeout,
		groups:         make(map[uint32]*history),
		moves:          newSpacing(movesSpread, partitions, maxMoveInterval),
		transfers:      newSpacing(transfersSpread, partitions, maxTransferInterval),
	}
}

// historyOf returns the history of a group, creating it if necessary.
func (m *Mover) historyOf(group uint32) *history {
	if m.groups[group] == nil {
		m.groups[group] = new(history)
	}
	return m.groups[group]
}

// View supplies the information that Drive needs from the node, beyond a group's status and
// placement.
type View struct {
	// Progress calls f for each of the other replicas of a group that this node leads. See
	// raftgroup.Host.
	Progress func(group uint32, f func(raftgroup.Progress))
	// Declines is set if this node declines leadership, meaning that it should not lead any group.
	// PeerDeclines reports the same about another node.
	Declines     bool
	PeerDeclines func(node ring.NodeID) bool
	// DiskStalled is set, along with Declines, while this node's disk is not responding.
	DiskStalled bool
	// PeerOnlyImpeded reports whether a node declines leadership only because it failed to commit
	// earlier (see raftgroup.Host.Impeded). It is called only if DiskStalled is set.
	PeerOnlyImpeded func(node ring.NodeID) bool
	// Reluctance is positive if this node is held back from leading (see fitness.Standing), and
	// PeerReluctance returns the same about another node. Unlike Declines, it only ranks the nodes: a
	// leader hands over to a less reluctant node, and otherwise carries on as usual.
	Reluctance     int
	PeerReluctance func(node ring.NodeID) int
	// Returning reports whether a node has only just restarted. It leads only if it is needed.
	Returning func(node ring.NodeID) bool
	// Paused stops the transfers that only serve to balance the leaders.
	Paused bool
	// CanReconfigure allows a node that declines leadership to keep moving a group's replicas when
	// no other node can take over as leader.
	CanReconfigure bool
	// Heard reports whether a message from the node has arrived within the last few seconds.
	Heard func(node ring.NodeID) bool
	// Corrupt reports whether the node that holds r has reported the replica as corrupt. If the
	// function is nil, no replica is considered corrupt.
	Corrupt func(group uint32, r raftgroup.Replica) bool
	// Empty reports whether a group is a partition that has no keys. It may be nil.
	Empty func(group uint32) bool
	// HasReservedSplit reports whether a group is a partition for which a split is reserved. It may
	// be nil.
	HasReservedSplit func(group uint32) bool
}

// Action is the step that the caller of Drive should execute next. The zero Action means that there
// is nothing to do.
type Action struct {
	// Report is a configuration that the meta state does not contain yet. The caller sends it to
	// the meta group.
	Report *meta.GroupReport
	// Change is a configuration change for the caller to propose.
	Change *raftgroup.Change
	// Transfer is the ID of the replica to which the caller should transfer leadership.
	Transfer uint64
	// Lost is the ID of a learner that Change removes even though its node is alive.
	Lost uint64
	// Corrupt is the ID of a replica that Change removes because its node has reported it as
	// corrupt.
	Corrupt uint64
}

// driver holds the inputs from which a single call to Drive chooses a group's next step.
type driver struct {
	*Mover
	*history
	st  *raftgroup.Status
	pl  *meta.Placement
	v   *View
	now time.Time
	// progress maps replica IDs to their replication state. In the leader's own entry, only Active
	// is set.
	progress map[uint64]raftgroup.Progress
}

// Drive returns the next step for a group that this node leads, given its Raft status st and its
// placement pl in the meta state. Drive assumes that the caller executes the step, and does not
// return it again right away.
func (m *Mover) Drive(st *raftgroup.Status, pl *meta.Placement, v *View, now time.Time) Action {
	progress := map[uint64]raftgroup.Progress{st.Replica: {Active: true}}
	v.Progress(st.Group, func(p raftgroup.Progress) { progress[p.ID] = p })
	d := driver{m, m.historyOf(st.Group), st, pl, v, now, progress}

	if v.Declines {
		if a := d.giveUpLeadership(); a.Transfer != 0 || !v.CanReconfigure {
			return a
		}
	}
	if v.Reluctance > 0 && !st.Transferring && !d.justTried() {
		// A slow leader is better than one whose data is wrong.
		if to := d.successor(d.leaderOrder(), v.Reluctance-1); to != 0 && !pl.IsOutvoted(to) {
			return d.transferTo(to)
		}
	}
	if st.Transferring || st.Conf.Joint() || !st.Sealed {
		// The previous step is still in progress, or a crash of all nodes could still undo it (the
		// configuration is not sealed).
		return Action{}
	}
	if st.Conf.Index != pl.ActualIndex {
		// Wait until this node's meta state reflects the previous step, because the target could
		// otherwise predate that step.
		return d.report()
	}
	changeInFlight := st.Conf.Index == d.proposedFrom && now.Sub(d.proposedAt) < stepTimeout
	// A configuration records the revision of the target that led to it. Acting on an older target
	// could undo a step that a previous leader took.
	targetIsOutdated := pl.Revision < st.Conf.Revision
	if changeInFlight || targetIsOutdated {
		return Action{}
	}
	return d.nextStep()
}

// NotReported records that a group's report may not have reached the meta group, so that Drive
// returns the report again.
func (m *Mover) NotReported(group uint32) {
	m.historyOf(group).reported = 0
}

// PinLeader prevents the group's leadership from moving to the preferred replica until the given
// time.
func (m *Mover) PinLeader(group uint32, until time.Time) {
	m.historyOf(group).transferredAt = until
}

// report returns an Action that reports the group's configuration if it is newer than the one in
// the meta state. Each configuration is reported only once.
func (d *driver) report() Action {
	conf := d.st.Conf
	// ActualIndex is the log index of the configuration that the meta state holds.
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

// nextStep returns the most urgent step that brings the group's configuration closer to its target.
func (d *driver) nextStep() Action {
	// First remove any replica that has to leave without waiting for its replacement.
	if id := d.corruptReplica(); id != 0 {
		return Action{Change: d.remove(id), Corrupt: id}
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

	// Once the learners have caught up, a single change gives every replica its target role.
	// Leadership is transferred last.
	change, ready := d.roleChange()
	switch {
	case !ready:
		return Action{}
	case len(change.Promote)+len(change.Demote)+len(change.Remove) > 0:
		return Action{Change: d.propose(change)}
	}
	return d.transferToPreferred()
}

// propose records that c is about to be proposed, and returns it stamped with the target's
// revision.
func (d *driver) propose(c raftgroup.Change) *raftgroup.Change {
	d.proposedFrom = d.st.Conf.Index
	d.proposedAt = d.now
	c.Revision = d.pl.Revision
	return &c
}

func (d *driver) remove(id uint64) *raftgroup.Change {
	return d.propose(raftgroup.Change{Remove: []uint64{id}})
}

// missingReplicas returns the target replicas that are not in the configuration yet and can be
// added now.
func (d *driver) missingReplicas() (missing []raftgroup.Replica) {
	for _, t := range d.pl.Target {
		if !d.st.Conf.Has(t.ID) && !d.blocksSplit(t.Node) {
			missing = append(missing, raftgroup.Replica{ID: t.ID, Node: t.Node})
		}
	}
	return missing
}

// roleChange returns the change that promotes, demotes and removes replicas to match the target. It
// never demotes or removes the leader's own replica, which is left to the next leader. ready is
// false if the group must first wait for replicas to become active or to catch up.
func (d *driver) roleChange() (c raftgroup.Change, ready bool) {
	if voters, active := d.targetVoters(); active <= voters/2 {
		return c, false // the change could not commit without a majority
	}
	for _, r := range d.st.Conf.Replicas() {
		switch target := find(d.pl.Target, r.ID); {
		case target != nil && target.Role == meta.Voter && r.Role == raftgroup.Learner:
			if !d.progress[r.ID].CaughtUp {
				return c, false
			}
			c.Promote = append(c.Promote, r.ID)
		// Skip the leader's own replica, so that the two cases below cannot remove or demote it.
		case r.ID == d.st.Replica:
		case target == nil:
			c.Remove = append(c.Remove, r.ID)
		case target.Role == meta.Learner && r.Role == raftgroup.Voter:
			c.Demote = append(c.Demote, r.ID)
		}
	}
	// Promotions alone can always proceed. Giving up a replica must wait until no target voter is
	// loading a snapshot. The argument 0 exempts no voter.
	return c, len(c.Remove)+len(c.Demote) == 0 || !d.voterIsLoading(0)
}

// voterIsLoading reports whether any of the target's voters, other than except, is loading a
// snapshot. Such a voter cannot take the place of another voter yet.
func (d *driver) voterIsLoading(except uint64) bool {
	return slices.ContainsFunc(d.pl.Target, func(t meta.Replica) bool {
		p := d.progress[t.ID]
		return t.ID != except && t.Role == meta.Voter && p.Active && p.Loading
	})
}

// targetVoters returns the number of voters in the target and how many of them are active.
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

// votersAreActive reports whether all current voters other than except are active. Pass 0 to check
// every voter.
func (d *driver) votersAreActive(except uint64) bool {
	return !slices.ContainsFunc(d.st.Conf.Voters, func(id uint64) bool {
		return id != except && !d.progress[id].Active
	})
}

// blocksSplit reports whether a learner on the given node would hold up a reserved (that is,
// planned but not yet executed) split because the node is unresponsive. A group cannot split while
// it has a learner, and its target cannot change until the split has finished. This situation
// arises when the learner replaces a corrupt replica.
func (d *driver) blocksSplit(node ring.NodeID) bool {
	return d.v.HasReservedSplit != nil && !d.v.Heard(node) && d.v.HasReservedSplit(d.st.Group)
}

// isRebalancing reports whether a move can safely be postponed. That is the case if the group is a
// partition that already has the desired number of voters, all of them active.
func (d *driver) isRebalancing() bool {
	desired, _ := d.targetVoters()
	return d.st.Group != metaGroup && len(d.st.Conf.Voters) >= desired && d.votersAreActive(0)
}

// giveUpLeadership immediately transfers leadership to any replica that is able to lead.
//
// If there is none, a leader with a stalled disk settles for a node that is only impeded. An outage
// can leave every node impeded for minutes, and the group could not serve writes in the meantime.
// Leadership cannot bounce between the two, because a stalled node is never only impeded.
func (d *driver) giveUpLeadership() Action {
	to := d.successor(d.leaderOrder(), math.MaxInt)
	if to == 0 && d.v.DiskStalled {
		to = d.firstAbleToLead(d.leaderOrder(), d.v.PeerOnlyImpeded)
	}
	return d.transferTo(to)
}

// successor returns the ID of the candidate that should take over, or 0 if none can. It considers the
// nodes that do not decline and are at most maxReluctance reluctant. It prefers a replica that
// is not outvoted, then a less reluctant node, and then one that has not just restarted.
func (d *driver) successor(candidates []meta.Replica, maxReluctance int) uint64 {
	rank := func(r meta.Replica) int {
		if d.pl.IsOutvoted(r.ID) {
			return math.MaxInt
		}
		rank := 2 * d.v.PeerReluctance(r.Node)
		if d.v.Returning(r.Node) {
			rank++
		}
		return rank
	}
	candidates = slices.Clone(candidates)
	slices.SortStableFunc(candidates, func(a, b meta.Replica) int { return rank(a) - rank(b) })
	return d.firstAbleToLead(candidates, func(node ring.NodeID) bool {
		return !d.v.PeerDeclines(node) && d.v.PeerReluctance(node) <= maxReluctance
	})
}

// isPreferable reports whether leadership may move to a node for the sake of balance alone.
func (d *driver) isPreferable(node ring.NodeID) bool {
	return !d.v.PeerDeclines(node) && d.v.PeerReluctance(node) == 0 && !d.v.Returning(node)
}

// justTried reports whether this node began a transfer less than TransferInterval ago. Each attempt
// pauses the group's writes.
func (d *driver) justTried() bool {
	return !d.transferredAt.After(d.now) && d.now.Sub(d.transferredAt) < TransferInterval
}

// leaderOrder returns the target's replicas, starting with the most preferred leader. A replica
// whose data differs from the majority's comes last, because a leader's data reaches clients,
// backups and new replicas.
func (d *driver) leaderOrder() []meta.Replica {
	if len(d.pl.Verification.Suspects) == 0 {
		return d.pl.Target
	}
	var agreeing, outvoted []meta.Replica
	for _, r := range d.pl.Target {
		if d.pl.IsOutvoted(r.ID) {
			outvoted = append(outvoted, r)
		} else {
			agreeing = append(agreeing, r)
		}
	}
	return append(agreeing, outvoted...)
}

// transferToPreferred transfers leadership to a replica that precedes the current leader in
// leaderOrder. If the leader is not a voter in the target, any target replica qualifies.
func (d *driver) transferToPreferred() Action {
	if d.justTried() {
		return Action{}
	}

	var to uint64
	preferred := d.leaderOrder()
	empty := false
	rank := slices.IndexFunc(preferred, func(r meta.Replica) bool {
		return r.ID == d.st.Replica && r.Role == meta.Voter
	})
	if staysVoter := rank >= 0; staysVoter {
		hasBetter := rank > 0 && d.st.Group != metaGroup // the meta group has no preferred leader
		pinned := d.transferredAt.After(d.now)
		if !hasBetter || pinned || d.KeepLeaders {
			return Action{}
		}
		// An outvoted leader hands over for the sake of the data, and not for balance.
		eligible := d.isPreferable
		if d.pl.IsOutvoted(d.st.Replica) {
			eligible = func(node ring.NodeID) bool { return !d.v.PeerDeclines(node) }
		} else if d.v.Paused {
			return Action{}
		}
		empty = d.v.Empty != nil && d.v.Empty(d.st.Group)
		delay := transferDelay
		if empty {
			delay = emptyTransferDelay
		}
		if d.now.Sub(d.reportedAt) < delay {
			return Action{}
		}
		to = d.firstAbleToLead(preferred[:rank], eligible)
	} else {
		to = d.successor(preferred, math.MaxInt)
	}

	// Transferring an empty partition does not delay any requests, so it is not rate limited.
	if to != 0 && !empty && !d.transfers.take(d.now) {
		return Action{}
	}
	return d.transferTo(to)
}

// firstAbleToLead returns the ID of the first candidate that can become leader now and whose node
// is eligible, or 0 if there is none.
func (d *driver) firstAbleToLead(candidates []meta.Replica, eligible func(ring.NodeID) bool) uint64 {
	for _, r := range candidates {
		if p := d.progress[r.ID]; p.CaughtUp && !p.Learner && eligible(r.Node) {
			return r.ID
		}
	}
	return 0
}

// transferTo returns an Action that transfers leadership to the given replica, and records the
// time. If id is 0, it returns the zero Action.
func (d *driver) transferTo(id uint64) Action {
	if id != 0 {
		d.transferredAt = d.now
	}
	return Action{Transfer: id}
}

// Unwanted reports whether node self should delete its replica, whose status is st, because the
// group has removed it. The decision is based on the meta state, since the group may never notify a
// removed replica.
//
// pl must come from a meta state that is newer than the node's startup. An older state could be
// missing a replica that has been added since.
func Unwanted(st *raftgroup.Status, pl *meta.Placement, self ring.NodeID) bool {
	isSelf := func(r meta.Replica) bool { return r.Node == self && r.ID == st.Replica }
	return !slices.ContainsFunc(pl.Target, isSelf) && !slices.ContainsFunc(pl.Actual, isSelf) && !st.Installing
}

// ShouldCreate reports whether node self should create an empty replica with the given ID when the
// first message from its group arrives. lastDeleted is the highest replica ID that this node has
// deleted for the group.
func ShouldCreate(pl *meta.Placement, self ring.NodeID, id, lastDeleted uint64) bool {
	return id > lastDeleted &&
		slices.ContainsFunc(pl.Target, func(r meta.Replica) bool { return r.Node == self && r.ID == id })
}

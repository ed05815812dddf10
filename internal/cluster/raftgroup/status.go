package raftgroup

import (
	"maps"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Status describes a group from the point of view of its local replica.
type Status struct {
	Group        uint32
	Replica      uint64
	Leader       uint64 // 0 if unknown
	LeaderNode   ring.NodeID
	Leads        bool
	Term         uint64
	Commit       uint64
	Applied      uint64
	Last         uint64
	Transferring bool
	Installing   bool
	Halted       bool // committed entries conflict with a leader's log; see halt.go
	Applying     bool // committed entries are being applied; see CommittedBatch
	Queued       bool // proposals are waiting for an index, not counting those delayed by the Gate
	Conf         *Configuration
	// Sealed is set on the leader once Conf would survive a crash of all replicas. This is the case
	// when an entry that was appended after Conf was applied locally has been committed, because a
	// majority then has both on disk. Until then, all replicas could restart with the previous
	// configuration and would need a quorum in it, which may include replicas that have already
	// left the group.
	Sealed bool
	// Recovering is set after a power failure, until the replica has caught up (see power_loss.go).
	// Awaited lists the voters that a recovering replica has yet to hear from. The replica does not
	// take part in elections until Awaited is empty.
	Recovering bool
	Awaited    []Replica
}

// Progress describes a follower from the leader's point of view.
type Progress struct {
	ID       uint64
	Match    uint64
	Applied  uint64 // the highest applied index that it has reported to this leader
	Active   bool   // the leader heard from it within an election timeout
	Learner  bool
	Snapshot bool // it is waiting for a snapshot
	Probing  bool // the leader is probing for its last matching entry
	Loading  bool // it is loading a snapshot, and cannot serve reads or lead yet
	// CaughtUp is set if the replica has loaded its data, is replicating normally, and is only a
	// few entries behind. A replica must be caught up before it is promoted or given leadership,
	// and for the cluster to be considered healthy.
	CaughtUp bool
	Stuck    bool // it is out of contact or making no progress; see StuckMs
}

// Groups calls f with the ID of each group that has a replica on this node, in ascending order.
func (h *Host) Groups(f func(group uint32)) {
	for _, r := range h.order {
		f(r.group)
	}
}

// Status returns the status of group. It returns false if this node has no replica of the group.
func (h *Host) Status(group uint32) (Status, bool) {
	r := h.replicas[group]
	if r == nil {
		return Status{}, false
	}
	b := r.rn.BasicStatus()
	s := Status{
		Group:        group,
		Replica:      r.id,
		Leader:       r.lead,
		Leads:        r.role == raft.StateLeader,
		Term:         b.GetTerm(),
		Commit:       b.GetCommit(),
		Applied:      r.applied,
		Last:         r.log.last(),
		Sealed:       r.role == raft.StateLeader && r.applied > r.sealAt && r.appliedTerm == r.term,
		Transferring: r.transferring != 0,
		Installing:   r.installing,
		Halted:       r.halted,
		Recovering:   r.recovering(),
		Awaited:      r.awaitedVoters(),
		Applying:     r.applying(),
		Conf:         r.conf,
	}
	q := &r.proposals
	s.Queued = len(q.queue)+q.stepped.Len() > 0 || (q.gate != nil && q.gate.HasReleased())
	if s.Leads {
		// Report the term in which this replica was the leader. Raft may have seen a later term
		// since the last Work.
		s.Term = r.term
	}
	if r.lead != 0 {
		s.LeaderNode, _ = r.nodeOf(r.lead)
	}
	return s, true
}

// caughtUpWithin is the number of entries by which a replica may lag and still be considered caught
// up.
const caughtUpWithin = 1024

// Progress calls f for each of the group's other replicas. It does nothing unless the local replica
// is the leader.
func (h *Host) Progress(group uint32, f func(Progress)) {
	r := h.replicas[group]
	if r == nil || r.role != raft.StateLeader {
		return
	}
	commit := r.rn.BasicStatus().GetCommit()
	r.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		if id == r.id {
			return
		}
		active := r.active(id, &pr)
		var applied uint64
		if state := r.followers[id]; state != nil {
			applied = state.applied
		}
		f(Progress{
			ID: id, Match: pr.Match, Applied: applied,
			Active: active, Learner: typ == raft.ProgressTypeLearner,
			Snapshot: pr.State == tracker.StateSnapshot && r.catchUpOf(id) == nil,
			Probing:  pr.State == tracker.StateProbe,
			Loading:  r.isLoading(id),
			CaughtUp: active && !r.lags(id, &pr, commit),
			Stuck:    r.isStuck(id),
		})
	})
}

// lags reports whether a follower is not caught up, regardless of whether it is active.
func (r *replica) lags(id uint64, pr *tracker.Progress, commit uint64) bool {
	return pr.State != tracker.StateReplicate || pr.Match+caughtUpWithin < commit || r.isLoading(id)
}

// recordActive updates the leader's record of which followers are active and how far they have
// progressed. Raft's RecentActive flag is not sufficient, because Raft clears it once per election
// timeout.
func (r *replica) recordActive() {
	if r.role != raft.StateLeader {
		clear(r.lastActive)
		clear(r.followers)
		return
	}
	maps.DeleteFunc(r.lastActive, func(id uint64, at int64) bool { return at < r.host.now-r.activeMs(id) })
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == r.id {
			return
		}
		if pr.RecentActive {
			r.lastActive[id] = r.host.now
		}
		r.updateFollower(id, &pr)
	})
	r.needed = r.lowestNeeded(true)
}

// active reports whether the leader has heard from a replica within an election timeout.
func (r *replica) active(id uint64, pr *tracker.Progress) bool {
	_, seenRecently := r.lastActive[id]
	return pr.RecentActive || seenRecently
}

// nodeOf returns the node that hosts replica id, according to the configuration or, failing that,
// to the messages received from that replica.
func (r *replica) nodeOf(id uint64) (ring.NodeID, bool) {
	if node, ok := r.conf.Node(id); ok {
		return node, true
	}
	node, ok := r.unknownReplicas[id]
	return node, ok
}

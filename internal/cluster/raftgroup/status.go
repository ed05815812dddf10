package raftgroup

import (
	"maps"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Status describes a group as its replica on this node sees it.
type Status struct {
	Group        uint32
	Replica      uint64
	Leader       uint64 // 0: unknown
	LeaderNode   ring.NodeID
	Leads        bool
	Term         uint64
	Commit       uint64
	Applied      uint64
	Last         uint64
	Transferring bool
	Installing   bool
	Halted       bool // its committed entries contradict those of a leader: see halt.go
	Applying     bool // committed entries are being applied: see Batch
	Queued       bool // proposals have no index yet, except those that the Gate delays
	Conf         *Configuration
	// Sealed is set at a leader if Conf would survive a crash of all replicas. That is so when an entry is
	// committed that was appended after Conf was applied here, because a majority then has both on disk. Before
	// that, all replicas could restart with the previous configuration, and would need a majority of it,
	// including replicas that have already left the group.
	Sealed bool
	// InDoubt is set from a power cut until the replica has caught up: see power_cut.go. Meanwhile it takes part in
	// no election while any voters are Awaited.
	InDoubt bool
	Awaited []Replica
}

// Progress describes another replica as the leader sees it.
type Progress struct {
	ID       uint64
	Match    uint64
	Active   bool // the leader has heard from it within an election timeout
	Learner  bool
	Snapshot bool // it needs a snapshot and waits for it
	Probing  bool // the leader is finding out which entries it has
	Loading  bool // it has received a snapshot, and cannot read or lead until that is loaded
	// CaughtUp is set if the replica has loaded its data, receives entries normally and lacks only a few. This is the
	// condition for a promotion, a leader transfer and a healthy cluster.
	CaughtUp bool
	Stuck    bool // see StuckMs
}

// Groups calls f with the number of each group that has a replica on this node, in ascending order.
func (h *Host) Groups(f func(group uint32)) {
	for _, r := range h.order {
		f(r.group)
	}
}

// Status returns the status of a group, and false if this node has no replica of it.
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
		InDoubt:      r.inDoubt(),
		Awaited:      r.awaitedVoters(),
		Applying:     r.applying(),
		Conf:         r.conf,
	}
	q := &r.proposals
	s.Queued = len(q.queue)+q.stepped.Len() > 0 || (q.gate != nil && q.gate.HasReleased())
	if s.Leads {
		s.Term = r.term // the term of its leadership: Raft may have seen a later one since the last Work
	}
	if r.lead != 0 {
		s.LeaderNode, _ = r.nodeOf(r.lead)
	}
	return s, true
}

// caughtUpWithin is the number of entries that a replica may lack and still count as caught up.
const caughtUpWithin = 1024

// Progress calls f for every other replica of the group, if this replica is the leader.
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
		f(Progress{
			ID: id, Match: pr.Match, Active: active, Learner: typ == raft.ProgressTypeLearner,
			Snapshot: pr.State == tracker.StateSnapshot && r.catchUpOf(id) == nil,
			Probing:  pr.State == tracker.StateProbe,
			Loading:  r.isLoading(id),
			CaughtUp: active && !r.lags(id, &pr, commit),
			Stuck:    r.isStuck(id),
		})
	})
}

// lags reports whether a follower of this leader is not caught up, even if it is in contact.
func (r *replica) lags(id uint64, pr *tracker.Progress, commit uint64) bool {
	return pr.State != tracker.StateReplicate || pr.Match+caughtUpWithin < commit || r.isLoading(id)
}

// recordActive records which replicas are active. Raft clears this information once per election timeout.
func (r *replica) recordActive() {
	if r.role != raft.StateLeader {
		clear(r.lastActive)
		clear(r.paces)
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
		r.recordPace(id, &pr)
	})
	r.needed = r.lowestNeeded(true)
}

// active reports whether the leader has heard from a replica within an election timeout.
func (r *replica) active(id uint64, pr *tracker.Progress) bool {
	_, earlier := r.lastActive[id]
	return pr.RecentActive || earlier
}

func (r *replica) nodeOf(id uint64) (ring.NodeID, bool) {
	if node, ok := r.conf.Node(id); ok {
		return node, true
	}
	node, ok := r.unknownReplicas[id]
	return node, ok
}

package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// This file computes a node's Raft statistics. Event counters accumulate in Host.counters as the
// events occur. Gauges, such as the number of leaders or pending reads, are summed over all groups
// when Stats is called.
//
// A Host runs all of the node's Raft groups, and h.order lists its replica of each. A pending
// proposal is in one of three lists: queue (not yet accepted by Raft), stepped (accepted, but
// without a log index) or pending (in the log, but not yet applied). A pending read is waiting to
// join a round of leadership confirmation, for that round to complete, or for its index to be
// applied.

// countRole updates the election counters for a change of role. If the role changed several times
// between two calls, only the net change is counted.
func countRole(c *stats.Raft, oldRole, newRole raft.StateType) {
	if oldRole == raft.StateFollower && newRole != raft.StateFollower {
		c.Elections++
	}
	if oldRole == raft.StateFollower && newRole == raft.StatePreCandidate { // a transfer skips the pre-vote
		c.LeaderTimeouts++
	}
	switch {
	case oldRole == newRole:
	case newRole == raft.StateLeader:
		c.ElectionsWon++
	case oldRole == raft.StateLeader:
		c.LeadsLost++
	}
}

// Stats returns the current statistics. It visits every group, so do not call it on a hot path.
func (h *Host) Stats() stats.Raft {
	s := h.counters
	for _, r := range h.order {
		r.addStats(&s)
	}
	return s
}

// addStats adds this replica's role, memory use and pending requests to the gauges in s.
func (r *replica) addStats(s *stats.Raft) {
	commit := r.rn.BasicStatus().GetCommit()
	switch {
	case r.role == raft.StateLeader:
		s.Leaders++
		r.addProgress(s, commit)
	case r.lead == 0:
		s.Leaderless++
	case slices.Contains(r.conf.Learners, r.id):
		s.Learners++
	default:
		s.Followers++
	}
	if r.installing {
		s.Installing++
	}
	q := &r.proposals
	s.LogMemoryBytes += r.log.bytes
	s.QueueBytes += int64(q.queueBytes)
	s.ProposalsPending += len(q.queue) + q.stepped.Len() + q.pending.Len()
	s.ReadsPending += len(r.reads.unassigned) + len(r.reads.waiting) + len(r.reads.followerReads)
	for _, round := range r.reads.rounds {
		s.ReadsPending += len(round.readers)
	}
	for _, round := range r.reads.hostRounds {
		s.ReadsPending += len(round.readers)
	}
	s.ApplyLag += commit - min(r.applied, commit)
}

// addProgress adds the replication progress of this leader's followers to s.
func (r *replica) addProgress(s *stats.Raft, commit uint64) {
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == r.id {
			return
		}
		// Laggards counts inactive followers too. It cannot depend on RecentActive, because Raft
		// clears that flag after each quorum check.
		if r.lags(id, &pr, commit) {
			s.Laggards++
		}
		if pr.RecentActive {
			s.MaxLag = max(s.MaxLag, commit-min(pr.Match, commit))
		}
	})
}

// bytes returns the total size of the proposals that do not have an outcome yet.
func (q *proposals) bytes() int64 { return int64(q.queueBytes + q.waitingBytes) }

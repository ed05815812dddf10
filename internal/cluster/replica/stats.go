package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// Counters count events of all groups of a host since the process started.
type Counters struct {
	Elections     uint64 // elections that a replica here started, pre-votes included
	Won           uint64 // a replica here became leader
	Lost          uint64 // a leader here lost or handed over leadership
	LeaderChanges uint64 // a replica here learned of a new leader
	Transfers     uint64 // a leader here began to transfer leadership

	// Proposals of this host with a waiting client, by outcome: applied; certainly not applied; unknown.
	Applied, Refused, Unknown uint64

	// answered before the commit, with only the leader's acknowledgement; outcome unknown too
	Early uint64

	ReadRounds   uint64 // read rounds started, to confirm that a leader still leads
	ReadRoundsOK uint64 // read rounds confirmed by a majority
	ReadsFailed  uint64 // reads that waited and were not confirmed
}

// role counts a change of a replica's role. If the role changed several times between two calls, only the
// result is counted.
func (c *Counters) role(was, is raft.StateType) {
	if was == raft.StateFollower && is != raft.StateFollower {
		c.Elections++
	}
	switch {
	case was == is:
	case is == raft.StateLeader:
		c.Won++
	case was == raft.StateLeader:
		c.Lost++
	}
}

// Stats holds a host's counters and the present state of its groups.
type Stats struct {
	Counters
	// Each replica here is counted in exactly one of these.
	Leaders, Followers, Learners int
	Leaderless                   int // knows no leader; it may be a candidate
	Installing                   int // of these, replicas that load a received snapshot

	LogBytes   int64  // memory of log entries
	QueueBytes int64  // proposals that Raft has not accepted yet
	Proposals  int    // proposals of this host without an outcome yet
	Reads      int    // waiting reads
	ApplyLag   uint64 // committed entries that are not applied yet, sum of all groups

	// For the groups led here: the number of other replicas that have not caught up, and the largest number
	// of entries that an active replica lacks.
	Laggards int
	MostLag  uint64
}

// Stats returns the present values. It visits every group, so do not call it on the hot path.
func (h *Host) Stats() Stats {
	s := Stats{Counters: h.counters}
	for _, r := range h.order {
		s.add(r)
	}
	return s
}

func (s *Stats) add(r *Raft) {
	b := r.rn.BasicStatus()
	switch {
	case r.role == raft.StateLeader:
		s.Leaders++
		s.addProgress(r, b.GetCommit())
	case r.lead == 0:
		s.Leaderless++
	case slices.Contains(r.conf.Learners, r.c.Hard.Replica):
		s.Learners++
	default:
		s.Followers++
	}
	if r.installing {
		s.Installing++
	}
	s.LogBytes += r.log.bytes
	s.QueueBytes += r.queueBytes
	s.Proposals += len(r.queue) + r.stepped.len() + r.pending.len()
	s.Reads += len(r.reads.unassigned) + len(r.reads.waiting)
	for i := range r.reads.rounds {
		s.Reads += len(r.reads.rounds[i].readers)
	}
	for i := range r.reads.asked {
		s.Reads += len(r.reads.asked[i].readers)
	}
	s.ApplyLag += b.GetCommit() - min(r.applied, b.GetCommit())
}

// addProgress adds the other replicas of a group that is led here.
func (s *Stats) addProgress(r *Raft, commit uint64) {
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == r.c.Hard.Replica {
			return
		}
		// RecentActive cannot be used: Raft clears it after each check.
		if pr.State != tracker.StateReplicate || pr.Match+caughtUpWithin < commit {
			s.Laggards++
		}
		if pr.RecentActive {
			s.MostLag = max(s.MostLag, commit-min(pr.Match, commit))
		}
	})
}

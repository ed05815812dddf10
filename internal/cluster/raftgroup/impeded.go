package raftgroup

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
)

// This file handles a leader that cannot commit even though its heartbeats reach the followers, for
// example because the network drops large packets. Raft's CheckQuorum does not detect this, since
// the heartbeats succeed. A leader therefore steps down when its commit index stops advancing, and
// its node enters a pause during which none of its replicas campaign. The pause doubles with each
// further failure.
//
// The real cause may have been on a follower, such as a stalled disk, in which case a majority of
// the nodes can end up pausing at the same time. To stay live, a replica does campaign during a
// pause once its group has been leaderless for leaderlessMs. This timer restarts with each new
// term, because a new term shows that another replica won its pre-vote and is electable, and was
// held up only by a split vote.

const (
	// impededMs is how long a leader may fail to commit before it steps down. Large entries are
	// allowed extra time, based on slowestBytesPerMs.
	impededMs    = 3000
	leaderlessMs = 3000 // time for other replicas to elect a leader during a pause
	firstPauseMs = 10_000
	lastPauseMs  = 300_000
)

// impediment tracks the pause that follows a leader's failure to commit.
type impediment struct {
	until int64 // end of the pause, on the host's clock
	pause backoff.Pause
}

// commitProgress records a replica's commit and leadership state as of its last tick. Times are on
// the host's clock.
type commitProgress struct {
	commit          uint64
	changedAt       int64 // when commit last changed or there was nothing to commit
	term            uint64
	leaderlessSince int64 // first leaderless tick in term; 0 if a leader is known
}

// Impeded reports whether this node is pausing because one of its leaders recently failed to
// commit. The node should not lead any group while it is impeded.
func (h *Host) Impeded() bool { return h.now < h.impediment.until }

// checkCommitProgress makes the leader step down if it has been unable to commit for too long. It
// is called on every tick.
func (r *replica) checkCommitProgress() {
	h := r.host
	if r.lead != 0 {
		r.progress.leaderlessSince = 0
	} else if r.progress.leaderlessSince == 0 || r.term != r.progress.term {
		r.progress.leaderlessSince = h.now
	}
	r.progress.term = r.term
	// Restart the timer unless this is a leader with uncommitted entries and an unchanged commit
	// index.
	if r.role != raft.StateLeader || r.commit != r.progress.commit || r.log.last() <= r.commit {
		r.progress.commit = r.commit
		r.progress.changedAt = h.now
		return
	}
	if h.now-r.progress.changedAt < impededMs+r.proposals.bytes()/slowestBytesPerMs || !r.leads() {
		return
	}
	// Step down only if there is another voter that could take over.
	for _, member := range r.conf.nodes {
		if member.id != r.id && r.conf.votes(member.id) {
			h.beginPause()
			h.logger.Warningf(
				"group %d: nothing was committed for %d ms although the others are responding; "+
					"stepping down as leader",
				r.group, h.now-r.progress.changedAt)
			// Entering a higher term turns this replica into a follower.
			r.enterTerm(r.term + 1)
			return
		}
	}
}

// beginPause starts a pause unless one is already in progress.
func (h *Host) beginPause() {
	i := &h.impediment
	if h.now < i.until {
		return
	}
	// Reset the backoff if the previous pause ended long ago.
	if h.now > i.until+lastPauseMs {
		i.pause.Reset()
	}
	pauses := backoff.Bounds{First: firstPauseMs * time.Millisecond, Last: lastPauseMs * time.Millisecond}
	i.until = h.now + i.pause.Next(pauses).Milliseconds()
}

// abstains reports whether m is a pre-vote request that must be suppressed because the node is
// pausing.
func (r *replica) abstains(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgPreVote || !r.host.Impeded() {
		return false
	}
	return r.progress.leaderlessSince == 0 || r.host.now-r.progress.leaderlessSince < leaderlessMs
}

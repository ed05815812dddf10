package raftgroup

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
)

// A leader may be unable to commit although its heartbeats reach the followers, for example when a
// network drops large packets. Raft sees only the heartbeats. So a leader whose oldest entry makes
// no progress steps down, and no replica of its node starts an election until a pause is over. Each
// further failure doubles the pause (exponential backoff).
//
// The fault may have been with a follower, such as a stalled disk. Then all nodes of a majority can be in a
// pause at the same time. So a replica does stand for election if its group has found no other leader for a while.
// That time begins again with each term: another replica has then won its pre-vote, so it can be elected, and
// only split votes have prevented that.

const (
	impededMs    = 3000 // without progress, and more for large entries: see slowestBytesPerMs
	leaderlessMs = 3000 // how long the other replicas have for an election during a pause
	firstPauseMs = 10_000
	lastPauseMs  = 300_000
)

// impediment is the state of the pause after such a failure.
type impediment struct {
	until int64 // end of the pause, on the host's clock
	pause backoff.Pause
}

// commitProgress is what one replica has observed in its last ticks. Times are on the host's clock.
type commitProgress struct {
	commit          uint64
	changedAt       int64 // when commit has last changed, or there was nothing to commit
	term            uint64
	leaderlessSince int64 // first tick in that term without a known leader; 0: there is one
}

// Impeded reports whether a leader here has recently failed to commit. This node should lead no
// group meanwhile.
func (h *Host) Impeded() bool { return h.now < h.impediment.until }

// checkCommitProgress makes a leader step down if it cannot commit. It is called with each tick.
func (r *replica) checkCommitProgress() {
	h := r.host
	if r.lead != 0 {
		r.progress.leaderlessSince = 0
	} else if r.progress.leaderlessSince == 0 || r.term != r.progress.term {
		r.progress.leaderlessSince = h.now
	}
	r.progress.term = r.term
	if r.role != raft.StateLeader || r.commit != r.progress.commit || r.log.last() <= r.commit {
		r.progress.commit = r.commit
		r.progress.changedAt = h.now
		return
	}
	if h.now-r.progress.changedAt < impededMs+r.proposals.bytes()/slowestBytesPerMs || !r.leads() {
		return
	}
	for _, other := range r.conf.nodes {
		if other.id != r.id && r.conf.votes(other.id) {
			h.beginPause()
			h.logger.Warningf(
				"group %d: nothing was committed for %d ms, although the others answer: another replica should lead",
				r.group, h.now-r.progress.changedAt)
			r.enterTerm(r.term + 1)
			return
		}
	}
}

// beginPause begins a pause, unless one is running.
func (h *Host) beginPause() {
	i := &h.impediment
	if h.now < i.until {
		return
	}
	if h.now > i.until+lastPauseMs { // the last one was long ago
		i.pause.Reset()
	}
	pauses := backoff.Bounds{First: firstPauseMs * time.Millisecond, Last: lastPauseMs * time.Millisecond}
	i.until = h.now + i.pause.Next(pauses).Milliseconds()
}

// abstains reports whether a message would make this replica the leader during the pause.
func (r *replica) abstains(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgPreVote || !r.host.Impeded() {
		return false
	}
	return r.progress.leaderlessSince == 0 || r.host.now-r.progress.leaderlessSince < leaderlessMs
}

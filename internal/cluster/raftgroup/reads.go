package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// readQueue holds the waiting reads of a group.
//
// A read round asks a majority whether the leader still leads. All reads that have arrived before it share
// the round. After the confirmation, they may be executed when everything up to the round's commit index is
// applied. There are two kinds of rounds. The host's rounds are for all groups that are led here
// (rounds.go), and for followers that could also forward their reads (follower_reads.go). Raft's own
// ReadIndex rounds are for other followers; each has its own context.
type readQueue struct {
	machine  Machine
	shared   *SharedReadState
	counters *stats.Raft

	unassigned []Waiter    // in no round yet
	since      int64       // arrival of the first of them
	rounds     []raftRound // in progress, oldest first
	next       uint64      // context of the next round
	waiting    []waitingRead

	asking  bool      // takes part in the host's next round
	asked   []inRound // in the host's rounds, oldest first
	answers []roundAnswer
	spare   []Waiter // empty slice for reuse

	following []followerRead // oldest first
}

type raftRound struct {
	context uint64
	began   Instant // start time on the host's clock, before the first message
	readers []Waiter
}

// waitingRead may be executed when index is applied.
type waitingRead struct {
	index   uint64
	expires int64
	w       Waiter
	began   Instant // start time of its round; zero: no round
	// leaderTime is that in the answer to a follower; otherwise 0.
	leaderTime int64
}

// maxRaftRounds is the maximum number of Raft's rounds that a group may have in progress.
const maxRaftRounds = 4

// Read starts a linearizable read (ReadIndex). It calls w.Done when two conditions are met: a majority has
// confirmed after this call that the leader still leads, and everything committed by then is applied here.
// It never relies on a lease.
func (h *Host) Read(group uint32, w Waiter) bool {
	r := h.replicas[group]
	if r == nil {
		return false
	}
	if mutant.On(mutant.LocalRead) && r.role == raft.StateLeader {
		// bug: the leader answers without asking
		w.Done()
		return true
	}
	if len(r.reads.unassigned) == 0 {
		r.reads.since = h.now
	}
	r.reads.unassigned = append(r.reads.unassigned, w)
	r.markDirty()
	return true
}

// ReadAt calls w.Done when index is applied here.
func (h *Host) ReadAt(group uint32, index uint64, w Waiter) bool {
	r := h.replicas[group]
	if r == nil {
		return false
	}
	if r.applied >= index {
		w.Done()
		return true
	}
	r.reads.waiting = append(r.reads.waiting, waitingRead{index: index, expires: h.now + h.electionMs(), w: w})
	return true
}

// startReads starts a round for the waiting reads.
func (r *replica) startReads() {
	q := &r.reads
	if len(q.unassigned) == 0 || r.lead == 0 || r.commitUnknown() {
		return
	}
	if r.role == raft.StateLeader {
		r.joinNextRound()
		return
	}
	if len(q.rounds) >= maxRaftRounds {
		return
	}
	q.next++
	r.host.counters.ReadRounds++
	q.rounds = append(q.rounds, raftRound{q.next, r.host.instant(), q.unassigned})
	q.unassigned = nil
	r.rn.ReadIndex(le.AppendUint64(nil, q.next))
}

// commitUnknown reports whether this replica leads but does not know the commit index yet. It knows it when an
// entry of its own term is committed. Raft checks this too, but not if the leader is the only voter.
func (r *replica) commitUnknown() bool { return r.role == raft.StateLeader && r.appliedTerm != r.term }

// raftConfirmed completes a ReadIndex round of Raft, and all earlier ones whose confirmation was lost.
func (r *replica) raftConfirmed(s *raft.ReadState) {
	q := &r.reads
	if len(s.RequestCtx) != 8 {
		return
	}
	context := le.Uint64(s.RequestCtx)
	for len(q.rounds) > 0 && q.rounds[0].context < context {
		q.unassigned = append(q.rounds[0].readers, q.unassigned...)
		q.rounds = q.rounds[1:]
	}
	if len(q.rounds) == 0 || q.rounds[0].context != context {
		return
	}
	done := q.rounds[0]
	q.rounds = q.rounds[1:]
	r.host.counters.ReadRoundsOK++
	r.confirmed(s.Index, done.began, done.readers)
}

// confirmed completes the reads of a round as soon as its index is applied.
func (r *replica) confirmed(index uint64, began Instant, readers []Waiter) {
	if r.applied >= index {
		r.c.Reads.FreshAt.Advance(began)
		for _, w := range readers {
			w.Done()
		}
		return
	}
	expires := r.host.now + r.host.electionMs()
	for _, w := range readers {
		r.reads.waiting = append(r.reads.waiting, waitingRead{index: index, expires: expires, w: w, began: began})
	}
}

// applied completes the reads whose index has been reached.
func (q *readQueue) applied(index uint64) {
	q.waiting = slices.DeleteFunc(q.waiting, func(w waitingRead) (completed bool) {
		if w.index > index {
			return false
		}
		q.shared.FreshAt.Advance(w.began)
		if w.leaderTime != 0 { // not earlier: an entry before the index may extend the life of a key
			q.shared.LeaderTime.Store(w.leaderTime)
		}
		w.w.Done()
		return true
	})
}

// expireReads fails the reads that have waited for an election timeout. Those that have waited for the answer
// to a round for one tick take part in a new round, because messages may be lost.
func (r *replica) expireReads() {
	q := &r.reads
	old := r.host.now - r.host.electionMs()
	reason := ErrNotLeader
	if r.lead == 0 {
		reason = ErrTimeout
	}
	if len(q.unassigned) > 0 && q.since < old {
		q.fail(reason, q.unassigned...)
		q.unassigned = nil
	}
	if len(q.following) > 0 && q.following[0].since < old {
		q.failFollowing()
	}
	for len(q.asked) > 0 && q.asked[0].since < old {
		q.fail(reason, q.asked[0].readers...)
		q.asked = slices.Delete(q.asked, 0, 1)
	}
	for len(q.rounds) > 0 && q.rounds[0].began.Monotonic < old {
		q.fail(reason, q.rounds[0].readers...)
		q.rounds = q.rounds[1:]
	}
	kept := q.waiting[:0]
	for _, w := range q.waiting {
		if r.applying() && w.index <= r.commit { // a long entry is no failure of the group
			w.expires = r.host.now + r.host.electionMs()
		}
		if w.expires < r.host.now {
			q.fail(reason, w.w)
			continue
		}
		kept = append(kept, w)
	}
	clear(q.waiting[len(kept):])
	q.waiting = kept
	if n := len(q.asked); n > 0 && r.host.now-q.asked[n-1].began.Monotonic >= r.host.o.TickMs {
		r.joinNextRound()
	}
}

func (q *readQueue) fail(reason error, readers ...Waiter) {
	for _, w := range readers {
		q.counters.ReadsFailed++
		w.Failed(q.machine.Refusal(reason))
	}
}

// restartRounds moves the reads of rounds that cannot succeed to a new round.
func (q *readQueue) restartRounds() {
	for _, round := range q.rounds {
		q.requeue(round.readers, round.began.Monotonic)
	}
	for _, round := range q.asked {
		q.requeue(round.readers, round.since)
	}
	q.rounds = nil
	q.asked = nil
	q.answers = nil
}

// requeue moves the reads of a round to the next one. since is when the oldest of them arrived.
func (q *readQueue) requeue(readers []Waiter, since int64) {
	if len(readers) == 0 {
		return
	}
	if len(q.unassigned) == 0 || since < q.since {
		q.since = since
	}
	q.unassigned = append(q.unassigned, readers...)
}

// failAll fails all reads.
func (q *readQueue) failAll(err error) {
	q.failFollowing()
	q.restartRounds()
	q.fail(err, q.unassigned...)
	for _, w := range q.waiting {
		q.fail(err, w.w)
	}
	q.unassigned = nil
	q.waiting = nil
}

package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// readQueue holds a group's pending reads.
//
// Linearizable reads use the ReadIndex protocol. A read round asks a quorum to confirm that the
// leader is still the leader, and is shared by all reads that arrived before the round started.
// Once the round is confirmed, these reads may execute as soon as the round's commit index has been
// applied.
//
// There are two kinds of rounds. Host rounds are shared by all groups that this node leads (see
// rounds.go), and by followers whose callers can fall back to forwarding the read (see
// follower_reads.go). All other reads on followers use Raft's own ReadIndex rounds, each of which
// is identified by a context.
type readQueue struct {
	machine  Machine
	shared   *SharedReadState
	counters *stats.Raft

	unassigned []Waiter    // reads not yet assigned to a round
	since      int64       // arrival time of the oldest unassigned read
	rounds     []raftRound // Raft rounds in progress, oldest first
	next       uint64      // counter for Raft round contexts
	waiting    []waitingRead

	inNextRound bool        // whether the group has joined the next host round
	hostRounds  []hostRound // host rounds in progress, oldest first
	acks        []roundAck
	spare       []Waiter // empty slice for reuse

	// followerReads holds the reads that are waiting for the leader's response, oldest first.
	followerReads []followerRead
}

// raftRound is one of Raft's own ReadIndex rounds, together with the reads that are waiting for it.
type raftRound struct {
	context uint64
	began   Instant // when the round started, before any message was sent
	readers []Waiter
}

// waitingRead is a read that may execute once index has been applied.
type waitingRead struct {
	index   uint64
	expires int64
	w       Waiter
	began   Instant // when its round started; zero if it had no round
	// leaderTime is the time reported by the leader for a follower read, and zero for other reads.
	leaderTime int64
}

// maxRaftRounds is the maximum number of Raft ReadIndex rounds that a group may have in progress.
const maxRaftRounds = 4

// Read starts a linearizable read using the ReadIndex protocol, and never relies on a lease. It
// calls w.Done once a quorum has confirmed the leader after this call, and all entries committed by
// then have been applied locally. Read returns false if this node has no replica of the group.
func (h *Host) Read(group uint32, w Waiter) bool {
	r := h.replicas[group]
	if r == nil {
		return false
	}
	if mutant.On(mutant.LocalRead) && r.role == raft.StateLeader {
		// This deliberate bug, which is enabled only to prove that the tests detect it, serves the
		// read without confirming leadership.
		w.Done()
		return true
	}
	if len(r.reads.unassigned) == 0 {
		r.reads.since = h.now
	}
	r.reads.unassigned = append(r.reads.unassigned, w)
	if r.role == raft.StateLeader {
		r.startReads() // a host round does not involve the Raft library
	} else {
		r.markDirty()
	}
	return true
}

// ReadAt calls w.Done once index has been applied locally. It returns false if this node has no
// replica of the group.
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

// startReads starts or joins a round for the unassigned reads.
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

// commitUnknown reports whether this replica is a new leader that does not know the group's commit
// index yet. A leader learns the index only by committing an entry from its own term. Raft makes
// the same check, but skips it if the leader is the only voter.
func (r *replica) commitUnknown() bool { return r.role == raft.StateLeader && r.appliedTerm != r.term }

// raftConfirmed completes a Raft ReadIndex round. Reads from earlier rounds, whose confirmations
// must have been lost, are requeued.
func (r *replica) raftConfirmed(s *raft.ReadState) {
	q := &r.reads
	// startReads uses only 8-byte counters as contexts, so any other context is not from this
	// replica.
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

// confirmed completes the reads in a confirmed round, either immediately or once index has been
// applied.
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

// applied completes the reads that were waiting for index or an earlier index.
func (q *readQueue) applied(index uint64) {
	q.waiting = slices.DeleteFunc(q.waiting, func(w waitingRead) (completed bool) {
		if w.index > index {
			return false
		}
		q.shared.FreshAt.Advance(w.began)
		// Publish the leader's time only now, because an entry before the read index may extend a
		// key's TTL.
		if w.leaderTime != 0 {
			q.shared.LeaderTime.Store(w.leaderTime)
		}
		w.w.Done()
		return true
	})
}

// expireReads fails the reads that have waited for an election timeout. If a host round has been
// unconfirmed for a tick, the group also joins a new round, in case messages were lost.
func (r *replica) expireReads() {
	q := &r.reads
	cutoff := r.host.now - r.host.electionMs()
	reason := ErrNotLeader
	if r.lead == 0 {
		reason = ErrTimeout
	}
	if len(q.unassigned) > 0 && q.since < cutoff {
		q.fail(reason, q.unassigned...)
		q.unassigned = nil
	}
	if len(q.followerReads) > 0 && q.followerReads[0].since < cutoff {
		q.failFollowing()
	}
	for len(q.hostRounds) > 0 && q.hostRounds[0].since < cutoff {
		q.fail(reason, q.hostRounds[0].readers...)
		q.hostRounds = slices.Delete(q.hostRounds, 0, 1)
	}
	for len(q.rounds) > 0 && q.rounds[0].began.Monotonic < cutoff {
		q.fail(reason, q.rounds[0].readers...)
		q.rounds = q.rounds[1:]
	}
	kept := q.waiting[:0]
	for _, w := range q.waiting {
		// Extend the deadline while entries are being applied, because a slow entry does not mean
		// that the group is unavailable.
		if r.applying() && w.index <= r.commit {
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
	if n := len(q.hostRounds); n > 0 && r.host.now-q.hostRounds[n-1].began.Monotonic >= r.host.o.TickMs {
		r.joinNextRound()
	}
}

func (q *readQueue) fail(reason error, readers ...Waiter) {
	for _, w := range readers {
		q.counters.ReadsFailed++
		w.Failed(q.machine.ClientError(reason))
	}
}

// restartRounds abandons all rounds in progress and requeues their reads for a new round.
func (q *readQueue) restartRounds() {
	for _, round := range q.rounds {
		q.requeue(round.readers, round.began.Monotonic)
	}
	for _, round := range q.hostRounds {
		q.requeue(round.readers, round.since)
	}
	q.rounds = nil
	q.hostRounds = nil
	q.acks = nil
}

// requeue moves readers to the next round. since is the arrival time of the oldest of these reads.
func (q *readQueue) requeue(readers []Waiter, since int64) {
	if len(readers) == 0 {
		return
	}
	if len(q.unassigned) == 0 || since < q.since {
		q.since = since
	}
	q.unassigned = append(q.unassigned, readers...)
}

// failAll fails all pending reads.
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

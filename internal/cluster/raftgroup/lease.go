package raftgroup

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

// The leader lease lets a leader serve reads without a read round.
//
// A follower that confirms its leader in a read round (rounds.go) also makes a promise: for promiseMs, it sends
// neither a vote nor a request for votes. The leader and the followers that confirmed a round are a majority, so
// no other leader can be elected during that time. The leader relies on this for leaseMs, counted from before it
// sent the question:
//
//	leader     question ├────────── lease, 200 ms ──────────┤
//	follower        answer ├────────────── promise, 250 ms ──────────────┤
//
// Raft itself is unchanged, because a delayed vote looks like a slow network. A failover is not delayed either:
// the promises to a dead leader expire long before the election timeout. These rules make the lease safe:
//
//   - A process assumes that it has made a promise just before it started.
//   - The leader makes no promise. Instead, it drops its lease and its unanswered rounds when its term ends.
//   - A leadership transfer releases the followers from their promises. So the leader drops its lease before it tells
//     its successor to campaign. That message may arrive at any later time, even if the transfer has timed out, so
//     the leader takes no further lease in that term.
//   - The leader has no lease while the members change, because the promises may not come from a majority afterwards.
//   - The lease also expires by the wall clock, which keeps running while a machine is suspended: see Instant.
//
// docs/decisions/0164 has the full argument.

// These durations are part of the protocol: a leader relies on the promiseMs of other nodes. The difference allows
// a follower's clock to run 25 % faster than the leader's.
const (
	promiseMs = 250
	leaseMs   = 200
)

// renewForMs is how long a leader keeps renewing its lease after the last read. An idle group has no lease.
const renewForMs = 10_000

// transferContext is the context with which Raft marks the vote requests of a leadership transfer.
const transferContext = "CampaignTransfer"

// leaseState is a replica's part in the leases of its group.
type leaseState struct {
	promisedTerm  uint64 // the term of the leader that received the latest promise
	promisedUntil int64
	releasedTerm  uint64            // the latest term whose leader has given up its lease for a transfer
	delayedVotes  []*raftpb.Message // retried at each tick
	renewUntil    int64             // the leader renews its lease until this time
	renewalDue    bool              // the next round includes the group even if no read is waiting
}

// UseLease reports whether the replica holds the leader lease at now. If so, a read that arrived before now may
// be executed once Commit is applied. Load Commit after this call. The call also keeps the lease renewed.
func (s *SharedReadState) UseLease(now Instant) bool {
	if !s.leaseWanted.Load() { // most calls avoid the store, which would contend for the cache line
		s.leaseWanted.Store(true)
	}
	age := s.leaseStart.AgeMs(now)
	if mutant.On(mutant.LongLease) {
		age /= 10 // bug: another leader may be elected in the meantime
	}
	return age < leaseMs
}

// takeLease starts or extends the lease after a majority has confirmed a round.
func (r *replica) takeLease(roundBegan Instant) {
	transferred := r.lease.releasedTerm >= r.term
	membersChange := r.applied < r.lastConfIndex
	if r.host.o.Leases() && !transferred && !membersChange {
		r.c.Reads.leaseStart.Advance(roundBegan)
	}
}

// dropLease ends the lease immediately.
func (r *replica) dropLease() { r.c.Reads.leaseStart.clear() }

// promise records that this follower has confirmed its leader in a round.
func (r *replica) promise() {
	r.lease.promisedTerm = r.term
	r.lease.promisedUntil = r.host.now + promiseMs
}

// observeTransfer ends the lease and the promises of a term if a sent or received message shows that the leader of
// that term is transferring its leadership.
func (r *replica) observeTransfer(m *raftpb.Message) {
	switch {
	case m.GetType() == raftpb.MsgTimeoutNow:
		r.lease.releasedTerm = max(r.lease.releasedTerm, m.GetTerm())
		r.dropLease()
	case m.GetType() == raftpb.MsgVote && string(m.Context) == transferContext:
		r.lease.releasedTerm = max(r.lease.releasedTerm+1, m.GetTerm()) - 1 // the candidate is one term ahead
	}
}

// delayVote holds back an outgoing message that would break a promise, and reports whether it did.
func (r *replica) delayVote(m *raftpb.Message) bool {
	requests := m.GetType() == raftpb.MsgVote && string(m.Context) != powerCutContext
	grants := m.GetType() == raftpb.MsgVoteResp && !m.GetReject()
	if !requests && !grants {
		return false
	}
	l := &r.lease
	now := r.host.now
	promised := now < l.promisedUntil && l.promisedTerm > l.releasedTerm && m.GetTerm() > l.promisedTerm
	justStarted := now < r.host.startedAt+promiseMs
	if !promised && !justStarted {
		return false
	}
	l.delayedVotes = append(l.delayedVotes, m)
	return true
}

// tickLease retries the delayed votes, and renews a lease that has been used recently. The renewals of all groups
// share one round, and its question shares a frame with the heartbeats.
func (r *replica) tickLease() {
	h := r.host
	l := &r.lease
	h.deliver(r, l.delayedVotes)
	l.delayedVotes = nil
	if h.heartbeats.ticks%h.o.HeartbeatTicks != 0 {
		return
	}
	if r.c.Reads.leaseWanted.Swap(false) && h.o.Leases() {
		l.renewUntil = h.now + renewForMs
	}
	if h.now < l.renewUntil && r.lead == r.id {
		l.renewalDue = true
		r.joinNextRound()
	}
}

package raftgroup

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

// This file implements leader leases, which let a leader serve linearizable reads without a read
// round.
//
// When a follower confirms its leader in a read round (see rounds.go), it also promises not to
// grant or request any votes for promiseMs. The leader and the confirming followers form a quorum,
// so no other leader can be elected during that time. The leader relies on the promises for the
// shorter leaseMs, measured from before it sent the request:
//
//	leader      request ├────────── lease, 200 ms ──────────┤
//	follower      response ├────────────── promise, 250 ms ──────────────┤
//
// Raft itself needs no changes, because a delayed vote is indistinguishable from a slow network.
// Failover is not slowed down either, since promises to a failed leader expire long before the
// election timeout. The following rules make the lease safe:
//
//   - A process assumes that it made a promise just before it started.
//   - The leader does not make a promise itself. Instead, it drops its lease and its outstanding
//     rounds when its term ends.
//   - A leadership transfer releases the followers from their promises, so the leader drops its
//     lease before it tells its successor to campaign. That message can arrive arbitrarily late,
//     even after the transfer has timed out, so the leader does not take another lease in the same
//     term.
//   - The leader holds no lease during a membership change, because the promises might not form a
//     quorum in the new configuration.
//   - The lease also expires by the wall clock, which keeps running while a machine is suspended
//     (see Instant).
//
// See docs/design/reads.md for the full correctness argument.

// These durations are part of the protocol, because a leader relies on other nodes using the same
// promiseMs. The difference between them tolerates a follower clock that runs 25% faster than the
// leader's.
const (
	promiseMs = 250
	leaseMs   = 200
)

// renewForMs is how long a leader keeps renewing its lease after the last read. An idle group has no lease.
const renewForMs = 10_000

// transferContext is the context with which Raft marks the vote requests of a leadership transfer.
const transferContext = "CampaignTransfer"

// leaseState holds a replica's lease state, both as a leader and as a follower.
type leaseState struct {
	promisedTerm  uint64 // term of the leader that received the latest promise
	promisedUntil int64
	releasedTerm  uint64            // latest term whose leader gave up its lease for a transfer
	delayedVotes  []*raftpb.Message // retried on every tick
	renewUntil    int64             // the leader renews its lease until this time
	renewalDue    bool              // include the group in the next round even without reads
}

// UseLease reports whether the replica holds the leader lease at time now. If it does, a read that
// arrived before now may execute once the Commit index has been applied. The caller must load
// Commit after this call. Calling UseLease also causes the leader to keep renewing its lease.
func (s *SharedReadState) UseLease(now Instant) bool {
	// Avoid the store when possible, because it causes cache line contention.
	if !s.leaseWanted.Load() {
		s.leaseWanted.Store(true)
	}
	age := s.leaseStart.AgeMs(now)
	// This is a deliberate bug that is enabled only to prove that the tests detect it.
	if mutant.On(mutant.LongLease) {
		age /= 10 // bug: another leader may be elected in the meantime
	}
	return age < leaseMs
}

// takeLease starts or extends the lease after a quorum has confirmed a round. It does nothing if
// the leader has started a transfer in this term, or during a membership change.
func (r *replica) takeLease(roundBegan Instant) {
	transferred := r.lease.releasedTerm >= r.term
	membersChange := r.applied < r.lastConfIndex
	if !transferred && !membersChange {
		r.c.Reads.leaseStart.Advance(roundBegan)
	}
}

// dropLease ends the lease immediately.
func (r *replica) dropLease() { r.c.Reads.leaseStart.clear() }

// promise records that this follower has confirmed its leader and must not vote for the next
// promiseMs.
func (r *replica) promise() {
	r.lease.promisedTerm = r.term
	r.lease.promisedUntil = r.host.now + promiseMs
}

// observeTransfer inspects a sent or received message for signs of a leadership transfer. A
// transfer invalidates the lease and the promises for the outgoing leader's term.
func (r *replica) observeTransfer(m *raftpb.Message) {
	switch {
	case m.GetType() == raftpb.MsgTimeoutNow:
		r.lease.releasedTerm = max(r.lease.releasedTerm, m.GetTerm())
		r.dropLease()
	case m.GetType() == raftpb.MsgVote && string(m.Context) == transferContext:
		r.lease.releasedTerm = max(r.lease.releasedTerm+1, m.GetTerm()) - 1 // the candidate is one term ahead
	}
}

// delayVote holds back the outgoing message m if sending it would break a promise, and reports
// whether it did so.
func (r *replica) delayVote(m *raftpb.Message) bool {
	requests := m.GetType() == raftpb.MsgVote && string(m.Context) != powerLossContext
	grants := m.GetType() == raftpb.MsgVoteResp && !m.GetReject()
	if !requests && !grants {
		return false
	}
	l := &r.lease
	now := r.host.now
	// A promise is binding if it has not expired, its leader has not released it, and the vote is
	// for a later term than that leader's.
	promised := now < l.promisedUntil && l.promisedTerm > l.releasedTerm && m.GetTerm() > l.promisedTerm
	justStarted := now < r.host.startedAt+promiseMs
	if !promised && !justStarted {
		return false
	}
	l.delayedVotes = append(l.delayedVotes, m)
	return true
}

// tickLease retries the delayed votes and renews the lease if it was used recently. All groups
// renew their leases in the same round, whose request shares a frame with the heartbeats.
func (r *replica) tickLease() {
	h := r.host
	l := &r.lease
	h.deliver(r, l.delayedVotes)
	l.delayedVotes = nil
	if h.heartbeats.ticks%h.o.HeartbeatTicks != 0 {
		return
	}
	if r.c.Reads.leaseWanted.Swap(false) {
		l.renewUntil = h.now + renewForMs
	}
	if h.now < l.renewUntil && r.lead == r.id {
		l.renewalDue = true
		r.joinNextRound()
	}
}

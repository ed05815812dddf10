package raftgroup

import (
	"maps"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file handles stuck followers. A follower can respond to heartbeats yet accept no entries,
// because its disk is hung or full, or because it is out of memory. Raft treats it like any slow
// follower. The code here lets the leader distinguish the two cases, and limits the resources that
// the leader spends on a stuck follower.

// StuckMs is how long a replica must be out of contact, or behind without making progress, to be
// considered stuck.
const StuckMs = 2000

// followerState is the leader's record of how well one follower is keeping up. It supplements
// Raft's tracker.Progress. Times are on the host's clock.
type followerState struct {
	match     uint64
	keptUpAt  int64  // when it was last in contact and either up to date or advancing
	probeNext uint64 // first index in the next probe; 0 if not probing

	// The follower has all entries that were committed as of time syncedAt. Once it reaches index
	// target, syncedAt advances to targetAt.
	syncedAt int64
	target   uint64
	targetAt int64

	applied, snapshotIndex uint64 // as reported by the follower; see loading.go

	catchUp      *catchUp // nil unless the follower is catching up from disk
	snapshotFrom uint64   // lower bound on the index of its last snapshot
	reasonLogged bool     // whether the reason for that snapshot was logged
}

// stateOf returns the state of follower id, creating it if necessary.
func (r *replica) stateOf(id uint64) *followerState {
	p := r.followers[id]
	if p == nil {
		now := r.host.now
		maps.DeleteFunc(r.followers, func(id uint64, _ *followerState) bool { return !r.conf.Has(id) })
		// Nothing is known about the follower yet, so it starts with a lag of StuckMs, but does not
		// count as stuck.
		p = &followerState{keptUpAt: now, syncedAt: now - StuckMs, target: r.commit, targetAt: now}
		r.followers[id] = p
	}
	return p
}

// updateFollower refreshes a follower's state from Raft's progress. The leader calls it for each
// follower on every tick.
func (r *replica) updateFollower(id uint64, pr *tracker.Progress) {
	now := r.host.now
	p := r.stateOf(id)
	p.probeNext = 0
	if pr.State == tracker.StateProbe {
		p.probeNext = pr.Next
	}
	if !r.active(id, pr) {
		// Cancel the catch-up. Raft will request a snapshot again when the follower returns.
		if p.catchUp != nil {
			p.catchUp = nil
			r.rn.ReportSnapshot(id, raft.SnapshotFailure)
		}
		return
	}
	p.reasonLogged = p.reasonLogged && pr.State != tracker.StateReplicate
	// A new replica that is waiting for its first snapshot has no stale data, so it does not count
	// as lagging.
	isNew := pr.IsLearner && pr.Match == 0 && pr.State == tracker.StateSnapshot
	if isNew || pr.Match != p.match || pr.Match >= r.commit {
		p.match = pr.Match
		p.keptUpAt = now
	}
	if isNew || pr.Match >= p.target {
		p.syncedAt = p.targetAt
		p.target = r.commit
		p.targetAt = now
	}
}

// isStuck reports whether a follower of this leader is stuck.
func (r *replica) isStuck(id uint64) bool {
	p := r.followers[id]
	return p != nil && r.host.now-p.keptUpAt >= StuckMs
}

// Lag describes how far behind the slowest replica on a node is.
type Lag struct {
	Ms    int64 // the node has all entries committed at least this long ago
	Stuck bool  // see StuckMs
}

// Lags returns the lag of each node that has a follower in a group led by this node. The meta group
// is excluded.
func (h *Host) Lags() map[ring.NodeID]Lag {
	lags := map[ring.NodeID]Lag{}
	for _, r := range h.order {
		for _, follower := range r.conf.nodes {
			if p := r.followers[follower.id]; p != nil && r.group != MetaGroup {
				lag := lags[follower.node]
				lag.Ms = max(lag.Ms, h.now-p.syncedAt)
				lag.Stuck = lag.Stuck || r.isStuck(follower.id)
				lags[follower.node] = lag
			}
		}
	}
	return lags
}

// Stuck reports whether any replica on this node has halted, or whether all of the node's voters
// have been without a leader for StuckMs. Learners are ignored, because a learner never forgets its
// leader and so cannot detect its absence.
func (h *Host) Stuck() bool {
	voters := 0
	leaderless := 0
	for _, r := range h.order {
		if r.halted {
			return true
		}
		if !r.conf.votes(r.id) {
			continue
		}
		voters++
		if since := r.progress.leaderlessSince; since != 0 && h.now-since >= StuckMs {
			leaderless++
		}
	}
	return voters > 0 && leaderless == voters
}

// shortenProbe trims a probe for a stuck follower to a single entry, because Raft resends the probe
// after every heartbeat.
func (r *replica) shortenProbe(m *raftpb.Message) {
	isBatch := m.GetType() == raftpb.MsgApp && len(m.Entries) > 1
	if isBatch && r.isStuck(m.GetTo()) && r.followers[m.GetTo()].probeNext == m.GetIndex()+1 {
		m.Entries = m.Entries[:1]
	}
}

// delayedAfterMs is how long a peer must be silent before its next messages are suspected of having
// been delayed in a queue, for example because this process was frozen.
const delayedAfterMs = 500

// arrivals tracks when frames arrive from one peer, in order to detect delayed appends.
type arrivals struct {
	lastAt int64
	// delayed maps each group to its term at the end of the peer's last silence. The group is
	// removed when its next append arrives. An append from a later term does not count as delayed,
	// because it comes from a new leader, which had no reason to send anything earlier.
	delayed map[uint32]uint64
}

// recordArrival records that a frame has arrived from a peer.
func (l *Loop) recordArrival(from ring.NodeID) {
	a := l.arrivals[from]
	if a == nil {
		a = &arrivals{delayed: map[uint32]uint64{}}
		l.arrivals[from] = a
	} else if l.host.now-a.lastAt >= delayedAfterMs {
		for _, r := range l.host.order {
			a.delayed[r.group] = r.term
		}
	}
	a.lastAt = l.host.now
}

// rejectIntervalMs is the minimum interval between responses when a follower keeps rejecting the
// same append.
const rejectIntervalMs = 10_000

// rejectedAppend identifies the last append to which a follower responded without accepting any
// entries.
type rejectedAppend struct {
	term, index uint64
	at          int64
}

// limitAppend trims an append to the entries for which this node has memory and disk space. It
// returns false if the message should be dropped entirely.
//
// An append is still useful with all of its entries removed. It establishes the index up to which
// the two logs match, so that the follower can apply the committed entries up to that index and the
// log can be truncated. However, every response makes the leader send a full window of entries, so
// the follower responds to retransmissions only occasionally.
func (l *Loop) limitAppend(from ring.NodeID, m *Message) bool {
	if m.Group == MetaGroup || m.Raft.GetType() != raftpb.MsgApp || len(m.Raft.Entries) == 0 {
		return true
	}
	r := l.host.activeReplica(m.Group, m.Raft.GetTo())
	if r == nil {
		return true
	}
	if admit := l.env.AdmitEntries; admit != nil {
		terms := l.arrivals[from].delayed
		delayed := false
		// A delay matters only for entries that appear to be uncommitted, so it never interrupts a
		// catch-up.
		if last := m.Raft.GetIndex() + uint64(len(m.Raft.Entries)); last > m.Raft.GetCommit() {
			delayed = terms[m.Group] == m.Raft.GetTerm()
			delete(terms, m.Group)
		}
		m.Raft.Entries = m.Raft.Entries[:admit(m.Group, m.Raft.Entries, m.Raft.GetCommit(), delayed)]
	}
	l.limitEntries(m)
	if len(m.Raft.Entries) > 0 {
		return true
	}
	if term, err := r.log.Term(m.Raft.GetIndex()); err != nil || term != m.Raft.GetLogTerm() {
		return true // the leader must learn that the logs differ
	}
	isRetransmission := r.rejected.term == m.Raft.GetTerm() && r.rejected.index == m.Raft.GetIndex()
	if isRetransmission && l.host.now-r.rejected.at < rejectIntervalMs {
		return false
	}
	r.rejected = rejectedAppend{m.Raft.GetTerm(), m.Raft.GetIndex(), l.host.now}
	return true
}

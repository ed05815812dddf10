package raftgroup

import (
	"maps"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A follower can answer heartbeats and still take no entries, because its disk hangs or is full, or because
// it has no memory left. Raft treats it as a slow follower. This file lets a leader tell the two apart, and
// makes a stuck follower cheap for its leader.

// StuckMs is the time after which a replica is stuck, if it is out of contact, or behind and not advancing.
const StuckMs = 2000

// pace is a leader's record of how one follower keeps up. Times are on the host's clock.
type pace struct {
	match     uint64
	keptUpAt  int64  // when the follower was last in contact, and up to date or advancing
	probeNext uint64 // the first index of the leader's next probe; 0: it is not probing

	// The follower has all entries that were committed at syncedAt. When it reaches the index
	// target, the same holds for targetAt.
	syncedAt int64
	target   uint64
	targetAt int64

	applied, snapshotIndex uint64 // as the follower has reported them: see loading.go

	catchUp      *catchUp // nil unless the follower is receiving entries from the disk
	snapshotFrom uint64   // the last snapshot for the follower has at least this index
	explained    bool     // the reason for that snapshot has been logged
}

// paceOf returns the record of a follower, and creates it if necessary.
func (r *replica) paceOf(id uint64) *pace {
	p := r.paces[id]
	if p == nil {
		now := r.host.now
		maps.DeleteFunc(r.paces, func(id uint64, _ *pace) bool { return !r.conf.Has(id) })
		p = &pace{keptUpAt: now, syncedAt: now - StuckMs, target: r.commit, targetAt: now}
		r.paces[id] = p
	}
	return p
}

// recordPace is called for each follower with each tick of a leader.
func (r *replica) recordPace(id uint64, pr *tracker.Progress) {
	now := r.host.now
	p := r.paceOf(id)
	p.probeNext = 0
	if pr.State == tracker.StateProbe {
		p.probeNext = pr.Next
	}
	if !r.active(id, pr) {
		if p.catchUp != nil { // Raft asks again when the follower is back
			p.catchUp = nil
			r.rn.ReportSnapshot(id, raft.SnapshotFailure)
		}
		return
	}
	p.explained = p.explained && pr.State != tracker.StateReplicate
	// A new replica has no outdated data while it waits for its first snapshot.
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
	p := r.paces[id]
	return p != nil && r.host.now-p.keptUpAt >= StuckMs
}

// Lag describes the slowest replica of a node.
type Lag struct {
	Ms    int64 // the node has all entries that were committed this long ago
	Stuck bool  // see StuckMs
}

// Lags returns the lag of each node that follows a group that is led here, except for the meta group.
func (h *Host) Lags() map[ring.NodeID]Lag {
	lags := map[ring.NodeID]Lag{}
	for _, r := range h.order {
		for _, follower := range r.conf.nodes {
			if p := r.paces[follower.id]; p != nil && r.group != MetaGroup {
				lag := lags[follower.node]
				lag.Ms = max(lag.Ms, h.now-p.syncedAt)
				lag.Stuck = lag.Stuck || r.isStuck(follower.id)
				lags[follower.node] = lag
			}
		}
	}
	return lags
}

// Stuck reports whether a replica on this node has halted, or none of its voters has had a leader for StuckMs.
// A learner never forgets its leader, so it cannot tell.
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

// shortenProbe leaves one entry in a probe for a stuck follower. Raft repeats the probe with each heartbeat.
func (r *replica) shortenProbe(m *raftpb.Message) {
	isBatch := m.GetType() == raftpb.MsgApp && len(m.Entries) > 1
	if isBatch && r.isStuck(m.GetTo()) && r.paces[m.GetTo()].probeNext == m.GetIndex()+1 {
		m.Entries = m.Entries[:1]
	}
}

// delayedAfterMs is the silence after which a leader's next messages may have waited in a queue, for example
// because this process was frozen.
const delayedAfterMs = 500

// arrivals describes the frames of one peer.
type arrivals struct {
	lastAt int64
	// delayed has each group's term at the end of the last silence, until the group's next append. An append
	// of a later term is from a new leader, which had no reason to send anything before.
	delayed map[uint32]uint64
}

// recordArrival is called for each frame.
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

// answerRefusalMs is how often a follower answers an append that it refuses again and again.
const answerRefusalMs = 10_000

// refusedAppend is the last append that a follower has answered without taking an entry.
type refusedAppend struct {
	term, index uint64
	at          int64
}

// limitAppend removes the entries of an append for which this node has no memory or disk space. It
// returns false if the message should be dropped.
//
// An append without entries is still useful. The answer shows the leader up to which index both logs are
// the same, so the committed entries up to there can be applied here, and the log can be truncated. But
// each answer makes the leader send a full window of entries, so the follower rarely repeats it.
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
		// A delay matters only for entries that look uncommitted, so it does not interrupt a catch-up.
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
	repeated := r.refused.term == m.Raft.GetTerm() && r.refused.index == m.Raft.GetIndex()
	if repeated && l.host.now-r.refused.at < answerRefusalMs {
		return false
	}
	r.refused = refusedAppend{m.Raft.GetTerm(), m.Raft.GetIndex(), l.host.now}
	return true
}

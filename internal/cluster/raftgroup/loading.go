package raftgroup

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// A follower acknowledges a snapshot as soon as the file is on its disk, and then accepts further entries. But it can
// neither read nor lead until it has loaded the file, which may take minutes. So a follower reports its state in each
// acknowledgement and each reply to a heartbeat, in two fields that Raft ignores in these messages:
//
//	Commit        its applied index
//	RejectHint    the index of the last snapshot that it has accepted, except in a rejection
//
// The replica is loading while the first is lower than the second. The leader keeps the maximum of each, so lost and
// reordered replies do no harm. Release 0.3.0 ignores both fields, and sends zeros.

// isReply reports whether a message is a follower's reply to an append or to a heartbeat.
func isReply(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgAppResp || m.GetType() == raftpb.MsgHeartbeatResp
}

// annotate fills the unused fields of a message that is about to be encoded.
func (r *replica) annotate(m *raftpb.Message) {
	switch {
	case m.GetType() == raftpb.MsgHeartbeat:
		m.Index = &r.needed
	case isReply(m) && m.GetReject():
		m.Commit = &r.applied
	case isReply(m):
		m.Commit = &r.applied
		m.RejectHint = &r.snapshotIndex
	}
}

// observe takes what Raft ignores from a message of this term, after Raft has processed it.
func (r *replica) observe(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgHeartbeat && m.GetTerm() >= r.term {
		r.needed = m.GetIndex()
	}
	if !isReply(m) || r.role != raft.StateLeader || m.GetTerm() != r.term || !r.conf.Has(m.GetFrom()) {
		return
	}
	p := r.paceOf(m.GetFrom())
	if !m.GetReject() {
		p.applied = max(p.applied, m.GetCommit())
		p.snapshotIndex = max(p.snapshotIndex, m.GetRejectHint())
	}
	if c := p.catchUp; c != nil && c.running() {
		c.receive(m)
	} else {
		p.catchUp = nil
	}
}

// isLoading reports whether a follower of this leader is loading a snapshot.
func (r *replica) isLoading(id uint64) bool {
	p := r.paces[id]
	return p != nil && p.applied < p.snapshotIndex
}

// Entries stay in memory until they are applied, and a leader can send its log on disk faster than that. So a follower
// with a large backlog delays its acknowledgements, and the leader's flow control then stops the appends.

// mustDelay reports whether an acknowledgement must wait until more entries are applied. Unless a snapshot is being
// loaded, only committed entries are affected, so no client waits for it.
func (r *replica) mustDelay(ack *raftpb.Message) bool {
	o := &r.host.o
	switch index := ack.GetIndex(); {
	case r.installing:
		return r.log.bytes > o.CatchUpBytes
	case !r.applying() || index <= r.applied || index > r.commit:
		return false
	}
	return r.log.bytes-o.KeepBytes > o.CatchUpBytes/int64(len(r.host.order))
}

// delayAck reports whether a message is an acknowledgement that must not be sent yet. If so, it keeps the message,
// unless it already has one that acknowledges more.
func (r *replica) delayAck(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgAppResp || m.GetReject() || !r.mustDelay(m) {
		return false
	}
	if m.GetTerm() > r.delayedAck.GetTerm() || m.GetIndex() > r.delayedAck.GetIndex() {
		r.delayedAck = m
	}
	return true
}

// releaseAck sends the delayed acknowledgement when its time has come.
func (r *replica) releaseAck(fx *Effects) {
	if ack := r.delayedAck; ack != nil {
		r.delayedAck = nil
		r.send(ack, fx)
	}
}

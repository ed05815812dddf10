package raftgroup

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// This file lets a leader find out whether a follower is still loading a snapshot.
//
// A follower acknowledges a snapshot as soon as the file is on its disk, and then accepts further
// entries. However, it cannot serve reads or become the leader until it has loaded the file, which
// can take minutes. It therefore reports its state in every append response and heartbeat response,
// using two fields that Raft ignores in these messages:
//
//	Commit        the follower's applied index
//	RejectHint    the index of the last snapshot that it accepted (except in a rejection)
//
// The follower is loading as long as its applied index is below the snapshot index. The leader
// tracks the maximum of each value, so lost or reordered responses are harmless.

// isReply reports whether a message is a follower's reply to an append or to a heartbeat.
func isReply(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgAppResp || m.GetType() == raftpb.MsgHeartbeatResp
}

// annotate piggybacks replica state on the unused fields of an outgoing message. A follower's reply
// carries the values described above. A leader's heartbeat carries the index after which the group
// still needs the log (see catchup.go).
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

// observe reads the state that the sender's annotate added to m, and passes replies on to a running
// catch-up. It is called after Raft has processed m, and ignores messages from earlier terms.
func (r *replica) observe(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgHeartbeat && m.GetTerm() >= r.term {
		r.needed = m.GetIndex()
	}
	if !isReply(m) || r.role != raft.StateLeader || m.GetTerm() != r.term || !r.conf.Has(m.GetFrom()) {
		return
	}
	p := r.stateOf(m.GetFrom())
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
	p := r.followers[id]
	return p != nil && p.applied < p.snapshotIndex
}

// Entries stay in memory until they are applied, and a leader can send its on-disk log faster than
// a follower can apply it. To bound its memory use, a follower with a large backlog delays its
// acknowledgements, which makes the leader's flow control pause the appends.

// mustDelay reports whether ack must be held back until more entries have been applied. Unless a
// snapshot is being loaded, only acknowledgements of committed entries are delayed, so clients are
// not affected.
func (r *replica) mustDelay(ack *raftpb.Message) bool {
	o := &r.host.o
	switch index := ack.GetIndex(); {
	case r.installing:
		return r.log.bytes > o.CatchUpBytes
	case !r.applying() || index <= r.applied || index > r.commit:
		return false
	}
	// The backlog is too large if, beyond the KeepBytes that a group normally retains, it exceeds
	// this group's equal share of CatchUpBytes.
	return r.log.bytes-o.KeepBytes > o.CatchUpBytes/int64(len(r.host.order))
}

// delayAck reports whether m is an acknowledgement that must be held back. If so, it saves m for
// releaseAck, unless a newer acknowledgement is already saved.
func (r *replica) delayAck(m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgAppResp || m.GetReject() || !r.mustDelay(m) {
		return false
	}
	if m.GetTerm() > r.delayedAck.GetTerm() || m.GetIndex() > r.delayedAck.GetIndex() {
		r.delayedAck = m
	}
	return true
}

// releaseAck tries to send the delayed acknowledgement. If it is still too early, send delays it
// again.
func (r *replica) releaseAck(fx *Effects) {
	if ack := r.delayedAck; ack != nil {
		r.delayedAck = nil
		r.send(ack, fx)
	}
}

package raftgroup

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file contains the Host's side of a snapshot transfer. The Host never handles a snapshot's
// contents. On the leader, it emits a SendSnapshot request, and the caller reports the result with
// SnapshotSent. On the follower, the caller stores the file and calls SnapshotArrived. The Host
// then emits an Install request, and the caller loads the file and calls Installed.
//
// A Host runs all of a node's Raft groups without performing I/O. It emits requests from Host.Work,
// which processes the replicas flagged by markDirty. A replica's incoming field holds the
// membership from a received snapshot, and installing is set while that snapshot loads. A snapshot
// is not accepted while another is pending or while entries are being applied.

// SnapshotSent tells the host that a SendSnapshot request has finished. ok indicates whether it
// succeeded.
func (h *Host) SnapshotSent(group uint32, to uint64, ok bool) {
	r := h.replicas[group]
	if r == nil {
		return
	}
	status := raft.SnapshotFinish
	if !ok {
		status = raft.SnapshotFailure
	}
	r.rn.ReportSnapshot(to, status)
	r.markDirty()
}

// SnapshotArrived passes a received snapshot to Raft as a MsgSnap. Call it after the snapshot file
// is in place. If the snapshot needs to be installed, the next Work emits an Install.
//
// The snapshot was sent by replica sender, which runs on node from and is the leader in term, to
// the local replica with ID to. index and snapTerm identify the last entry that it covers, and conf
// is the configuration at that entry.
//
// SnapshotArrived returns false if the replica cannot accept a snapshot right now, or if the sender
// is no longer the leader.
func (h *Host) SnapshotArrived(
	from ring.NodeID,
	group uint32,
	to, sender, term uint64,
	index, snapTerm uint64,
	conf *Configuration,
) bool {
	r := h.activeReplica(group, to)
	if r == nil || r.installing || r.incoming != nil || r.applying() {
		return false
	}
	if !r.isPeer(sender) || term == 0 || term > maxTerm || conf.check() != nil {
		return false
	}
	r.recordSender(sender, from)
	r.incoming = conf
	r.step(&raftpb.Message{
		Type: raftpb.MsgSnap.Enum(), To: &to, From: &sender, Term: &term,
		Snapshot: &raftpb.Snapshot{
			Metadata: &raftpb.SnapshotMetadata{Index: &index, Term: &snapTerm, ConfState: conf.confState()},
		},
	})
	r.markDirty()
	// Raft advances its commit index to the snapshot's index when it accepts a snapshot. The commit
	// index stays lower if Raft ignored the message, for example because of a stale term.
	return r.rn.BasicStatus().GetCommit() >= index
}

// Installed tells the host that the snapshot requested by an Install has been loaded. Pending
// proposals that the snapshot covers fail with ErrUnknown, and the replica resumes applying
// entries.
func (h *Host) Installed(group uint32, index, term uint64) {
	r := h.replicas[group]
	if r == nil || !r.installing {
		return
	}
	r.installing = false
	r.proposals.skip(index)
	r.setApplied(index, term)
	if r.c.Packer != nil {
		r.c.Packer.Restored()
	}
	r.conf = r.incoming
	r.incoming = nil
	msgs := r.afterInstall
	r.afterInstall = nil
	h.deliver(r, msgs)
	r.reads.applied(r.applied)
}

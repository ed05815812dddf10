package raftgroup

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

// Change is one step in a membership change. It lists the replicas to add as learners, promote to
// voters, demote to learners, and remove.
type Change struct {
	Add     []Replica // added as learners
	Promote []uint64
	Demote  []uint64
	Remove  []uint64
	// Revision identifies the target membership that this step works toward. See
	// Configuration.Revision.
	Revision uint64
}

// Reconfigure proposes a configuration change. If the change affects more than one voter, Raft
// enters a joint configuration and leaves it automatically. Reconfigure returns ErrNotLeader unless
// the local replica is the leader.
func (h *Host) Reconfigure(group uint32, c Change) error {
	r := h.replicas[group]
	if r == nil || !r.leads() {
		return ErrNotLeader
	}
	cc := &raftpb.ConfChangeV2{}
	add := func(t raftpb.ConfChangeType, ids ...uint64) {
		for _, id := range ids {
			cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: t.Enum(), NodeId: &id})
		}
	}
	var added []replicaNode
	for _, a := range c.Add {
		add(raftpb.ConfChangeAddLearnerNode, a.ID)
		added = append(added, replicaNode{a.ID, a.Node})
	}
	add(raftpb.ConfChangeAddNode, c.Promote...)
	add(raftpb.ConfChangeAddLearnerNode, c.Demote...)
	add(raftpb.ConfChangeRemoveNode, c.Remove...)
	cc.Context = changeContext(c.Revision, added)
	// Validate the change before proposing it, because an invalid change would stop every replica
	// that applies it.
	b, err := proto.Marshal(cc)
	if err != nil {
		return err
	}
	if _, err := r.conf.Replay(&Entry{Type: RecordConf, Index: r.conf.Index, Payload: b}); err != nil {
		return err
	}
	r.markDirty()
	return r.rn.ProposeConfChange(cc)
}

// Transfer starts a leadership transfer to another voter. It does nothing if that voter is loading
// a snapshot, because the transfer would fail after blocking writes for an election timeout.
func (h *Host) Transfer(group uint32, to uint64) {
	r := h.replicas[group]
	if r == nil || !r.leads() || r.transferring != 0 || to == r.id || r.isLoading(to) {
		return
	}
	r.transferring = h.now
	r.transferTerm = r.term
	h.counters.Transfers++
	r.rn.TransferLeader(to)
	r.markDirty()
}

// leads reports whether the replica is the leader, taking into account the messages stepped since
// the last Work. Checking r.role alone is not enough, because Raft would forward some requests to a
// newer leader.
func (r *replica) leads() bool {
	return r.role == raft.StateLeader && r.rn.BasicStatus().RaftState == raft.StateLeader
}

// applyConfiguration applies the committed configuration change e to Raft and to the Machine, and
// schedules the empty entry that seals it (see proposeSeal).
func (r *replica) applyConfiguration(e *raftpb.Entry, fx *Effects) error {
	// Reject any local proposal that had this index.
	r.proposals.take(e.GetIndex(), e.GetTerm())
	var cc raftpb.ConfChangeV2
	var next *Configuration
	err := proto.Unmarshal(e.Data, &cc)
	if err == nil {
		next, err = r.conf.afterChange(e.GetIndex(), r.applyConfChange(&cc), cc.GetContext())
	}
	if err != nil {
		return fmt.Errorf("group %d, index %d: cannot decode configuration change: %w",
			r.group, e.GetIndex(), err)
	}
	r.conf = next
	r.sealAt = r.log.last()
	r.needsSeal = true
	r.c.Machine.Advance(e.GetIndex(), e.GetTerm(), next)
	fx.markChanged(r.group)
	return r.recordApplied(r.unapplied.remaining()[:1])
}

// applyConfChange applies a configuration change to Raft.
func (r *replica) applyConfChange(cc *raftpb.ConfChangeV2) (next *raftpb.ConfState) {
	if mutant.On(mutant.NaiveSwap) && len(cc.Changes) > 0 {
		// This deliberate bug, which is enabled only to prove that the tests detect it, applies the
		// changes one by one, without a joint configuration.
		for _, change := range cc.Changes {
			next = r.rn.ApplyConfChange(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{change}})
		}
		return next
	}
	return r.rn.ApplyConfChange(cc)
}

// proposeSeal proposes an empty entry after a configuration change.
//
// A change to only the commit index is not synced, so after a crash the replicas might not know
// that the configuration change was committed. Once the empty entry commits, a majority has durably
// recorded that it was, and the configuration is said to be sealed. See Status.Sealed.
func (r *replica) proposeSeal() {
	if !r.needsSeal || r.role != raft.StateLeader || r.transferring != 0 {
		return
	}
	// If Raft rejects the proposal, try again in the next call.
	r.needsSeal = r.rn.Propose(nil) != nil
}

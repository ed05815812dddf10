package raftgroup

import (
	"fmt"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// The trace tests and the multi-node simulations run a partition's real state machine, which
// imports this package. They must therefore be in package raftgroup_test, and this file exports the
// Host internals that they need.

// ReplicaState exposes the replica state that traces display.
type ReplicaState struct {
	Status
	Role    raft.StateType
	Offset  uint64          // index just before Entries[0]
	Entries []*raftpb.Entry // the in-memory entries
}

// ReplicaState returns the state of the group's local replica, or nil if there is none.
func (h *Host) ReplicaState(group uint32) *ReplicaState {
	s, ok := h.Status(group)
	if !ok {
		return nil
	}
	r := h.replicas[group]
	s.Term = r.rn.BasicStatus().GetTerm()
	return &ReplicaState{s, r.role, r.log.offset, r.log.entries}
}

// Batches returns the numbers of the latest batch of records and of the latest durable batch.
func (h *Host) Batches() (newest, durable uint64) { return h.batch, h.durable }

// Campaign starts an election.
func (h *Host) Campaign(group uint32) error {
	r := h.replicas[group]
	r.markDirty()
	return r.rn.Campaign()
}

// Compact discards all applied entries, both from memory and from the on-disk log.
func (h *Host) Compact(group uint32) {
	r := h.replicas[group]
	r.log.compact(r.applied)
	h.LogTruncated(group, r.applied)
}

// Describe formats a replica's proposals and its followers' progress for a test failure message.
func (h *Host) Describe(group uint32) string {
	var b strings.Builder
	r := h.replicas[group]
	q := &r.proposals
	fmt.Fprintf(&b, "    queue %d stepped %d pending %v transferring %d\n", len(q.queue), q.stepped.Len(), q.pending.Items(), r.transferring)
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if r.role == raft.StateLeader {
			fmt.Fprintf(&b, "    %d: %v match %d next %d paused %v active %v\n", id, pr.State, pr.Match, pr.Next, pr.IsPaused(), pr.RecentActive)
		}
	})
	return b.String()
}

var (
	IsPlainHeartbeat = isPlainHeartbeat
	RecordType       = recordType
	Voters           = voters
)

// SharedReads returns the SharedReadState of the group's local replica.
func (h *Host) SharedReads(group uint32) *SharedReadState { return h.replicas[group].c.Reads }

// LeaseEnd returns the time at which the group's lease expires, or 0 if there is no lease. Unlike
// UseLease, it does not cause the lease to be renewed.
func (h *Host) LeaseEnd(group uint32) int64 {
	if r := h.replicas[group]; r != nil && r.c.Reads.leaseStart.Monotonic() != 0 {
		return r.c.Reads.leaseStart.Monotonic() + leaseMs
	}
	return 0
}

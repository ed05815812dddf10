package raftgroup

import (
	"fmt"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// The traces and the tests with a world of several nodes run a partition's real state machine, which imports
// this package. So they are in package raftgroup_test, and look into a Host only through this file.

// Inside is what a trace shows of a replica.
type Inside struct {
	Status
	Role    raft.StateType
	Offset  uint64          // index before the first entry
	Entries []*raftpb.Entry // those in memory
}

// Inside returns the state of a group's replica, or nil.
func (h *Host) Inside(group uint32) *Inside {
	s, ok := h.Status(group)
	if !ok {
		return nil
	}
	r := h.replicas[group]
	s.Term = r.rn.BasicStatus().GetTerm()
	return &Inside{s, r.role, r.log.offset, r.log.entries}
}

// Batches returns the numbers of the newest batch of records, and of the newest durable one.
func (h *Host) Batches() (newest, durable uint64) { return h.batch, h.durable }

// Campaign starts an election.
func (h *Host) Campaign(group uint32) error {
	r := h.replicas[group]
	r.markDirty()
	return r.rn.Campaign()
}

// Compact removes all applied entries from memory, and from the log on disk.
func (h *Host) Compact(group uint32) {
	r := h.replicas[group]
	r.log.compact(r.applied)
	h.LogTruncated(group, r.applied)
}

// Describe returns the proposals of a replica and the progress of its followers, for the report of a failure.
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

// WithLeases is an Options.Leases that always allows them.
func WithLeases() bool { return true }

// SharedReads returns what a group's replica shares with its readers.
func (h *Host) SharedReads(group uint32) *SharedReadState { return h.replicas[group].c.Reads }

// LeaseEnd returns when a group's lease ends, or 0. Unlike UseLease, it does not cause a renewal.
func (h *Host) LeaseEnd(group uint32) int64 {
	if r := h.replicas[group]; r != nil && r.c.Reads.leaseStart.Monotonic() != 0 {
		return r.c.Reads.leaseStart.Monotonic() + leaseMs
	}
	return 0
}

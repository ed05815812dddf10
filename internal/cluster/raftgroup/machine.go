package raftgroup

import (
	"iter"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// Machine is a group's replicated state machine. For each committed index, in log order, exactly
// one call is made to either Apply or Advance. Both methods must be deterministic.
//
// If RaftConfig.Batches is set, Apply, Advance and ClientError may run on another goroutine,
// concurrently with the host's own calls to ClientError. See apply.go.
type Machine interface {
	// Apply applies a proposed entry. w is the proposal's waiter if the entry was proposed on this
	// replica, and nil otherwise. Apply may pass results to w through additional methods that the
	// two agree on. The host calls w.Done after Apply returns.
	//
	// Returning a RejectedError means that the entry was not executed but still counts as applied.
	// Any other error means that this version cannot understand the entry, and stops the host.
	Apply(index, term uint64, entry []byte, w Waiter) error
	// Advance is called for Raft's internal entries, which do not change any data. conf is the new
	// configuration if the entry is a configuration change, and nil otherwise.
	Advance(index, term uint64, conf *Configuration)
	// ClientError converts the reason for a failure into the error that is passed to the waiter,
	// for example by adding the leader's address. reason is ErrNotLeader, ErrUnknown, ErrTimeout,
	// or an error returned by Apply or by the Gate.
	ClientError(reason error) error
}

// RejectedError is returned by Machine.Apply to reject an entry. It is reported only to the entry's
// waiter and does not stop the host. All replicas must reject the same entries. A RejectedError
// must not be wrapped.
type RejectedError string

func (e RejectedError) Error() string { return string(e) }

// The remaining interfaces in this file are optional. A group that does not use them appends
// proposals unchanged, in arrival order.

// Gate lets a leader delay proposals that the Machine would reject now but accept later, such as a
// write to a key that is locked by a transaction. To predict rejections, the Gate tracks the
// entries that have been appended but not yet applied.
type Gate interface {
	// Admit is called on the leader with the proposals that have arrived since the previous call,
	// if any. It returns the proposals to append now, which may include previously delayed ones,
	// and the proposals that have waited too long and must fail with reason. The gate holds on to
	// the rest. Admit is called at least once per tick, and after entries have been applied.
	// unapplied yields all earlier entries that have been admitted but not applied yet.
	Admit(arrived []Proposal, unapplied iter.Seq[[]byte], nowMs int64) (admitted, expired []Proposal, reason error)
	// Reset removes and returns the delayed proposals. It is called when the term ends, so admitted
	// proposals that Appended has not reported may never be appended.
	Reset() (delayed []Proposal)
	// HasReleased reports whether any delayed proposals are ready to be returned by the next call
	// to Admit.
	HasReleased() bool
	// MayReject reports whether the Machine might reject an entry that is appended now. Such an
	// entry is never acknowledged early.
	MayReject() bool
	// Appended is called on every replica when an entry is appended to the log. The entry replaces
	// any existing entries at or after index. entry is nil for Raft's internal entries.
	Appended(index uint64, entry []byte)
	// Applied is called when all entries up to index have been applied or replaced by a snapshot.
	Applied(index uint64)
}

// Packer transforms proposals just before they are passed to Raft. It may modify entries, for
// example to add a monotonic timestamp, and it may combine several proposals into one entry.
type Packer interface {
	// Pack returns the proposals to append in place of the given ones. It must not modify the
	// slice, because if Raft does not accept the result, Pack is called again later with the same
	// proposals.
	Pack(proposals []Proposal) []Proposal
	// FirstEntry returns an entry for a new leader to append before any proposals, or nil if there
	// is none.
	FirstEntry() []byte
	// Appended is called when a proposed entry is appended to the log. It is called on every
	// replica, because any replica may become the leader.
	Appended(entry []byte)
	// Restored is called when the Machine's state has been replaced, which happens when the replica
	// is added and after a snapshot is installed.
	Restored()
}

// Traits are properties of an entry that affect how it is replicated. See Options.Classify.
type Traits struct {
	// Exclusive marks entries that change the set of groups, such as a split. The host applies them
	// itself rather than in a CommittedBatch, so they never run concurrently with its other work.
	Exclusive bool
	// Essential marks entries that may use the log's reserve when the disk is full (see
	// full_disk.go). They must be rare and small.
	Essential bool
	// Urgent marks entries that are sent to all followers without delay, as are all entries during
	// the following second (see spare.go).
	Urgent bool
	// Durable marks entries that are synced regardless of the fsync policy, because other groups
	// rely on them. They must be rare.
	Durable bool
}

// MetaGroup is the ID of the group that stores the application's metadata, such as cluster
// membership. Its records are synced regardless of the fsync policy, it may use the log's reserve,
// and its entries have no Traits.
const MetaGroup = 0

// traits returns the Traits of an entry in the given group.
func (h *Host) traits(group uint32, entry []byte) Traits {
	if group == MetaGroup || h.o.Classify == nil {
		return Traits{}
	}
	return h.o.Classify(entry)
}

// announceAppended reports a newly appended entry to the Gate and the Packer. If the entry is a
// configuration change, it also records its index for mustSync and drops the leader lease.
func (r *replica) announceAppended(e *raftpb.Entry) {
	if recordType(e) == RecordConf {
		r.lastConfIndex = e.GetIndex()
		r.dropLease()
	}
	var proposed []byte
	if recordType(e) == RecordEntry {
		proposed = e.Data
	}
	if r.c.Gate != nil {
		r.c.Gate.Appended(e.GetIndex(), proposed)
	}
	if r.c.Packer != nil && proposed != nil {
		r.c.Packer.Appended(proposed)
	}
}

// addFirst queues entry, without a waiter, ahead of all of a new leader's proposals. It does
// nothing if entry is nil.
func (q *proposals) addFirst(entry []byte) {
	if entry != nil {
		q.queue = slices.Insert(q.queue, 0, Proposal{Entry: entry})
		q.queueBytes += len(entry)
	}
}

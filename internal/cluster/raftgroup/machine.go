package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// Machine is the replicated state machine of a group: the state that its committed entries change. Apply and
// Advance are called once for each index, in the order of the log, and must be deterministic.
//
// With RaftConfig.Batches, Apply, Advance and Refusal may run on another goroutine while the host calls
// Refusal: see apply.go.
type Machine interface {
	// Apply applies a proposed entry. w is the waiter of the proposal if it was made at this replica, and
	// otherwise nil. Apply may pass results to w, by methods that the two agree on. The host calls w.Done
	// afterwards.
	//
	// A RefusedError means that the entry counts as applied, but was not executed. Any other error means that
	// this version does not understand the entry, and stops the host.
	Apply(index, term uint64, entry []byte, w Waiter) error
	// Advance is called for an entry of Raft itself, which changes no data. conf is the new configuration if
	// the entry has changed it, otherwise nil.
	Advance(index, term uint64, conf *Configuration)
	// Refusal converts the reason of a failure into the error for a waiter, for example by adding the address
	// of the leader. The reason is ErrNotLeader, ErrUnknown, ErrTimeout, or an error of Apply or of the Gate.
	Refusal(reason error) error
}

// RefusedError is an error of Machine.Apply that only the entry's waiter learns of. All replicas must refuse
// the same entries. Do not wrap it.
type RefusedError string

func (e RefusedError) Error() string { return string(e) }

// The rest of this file is optional. A group without it appends each proposal as it is, in the order of arrival.

// Gate lets a leader delay proposals that the Machine would refuse now but accept later, for example a write to a
// key that a transaction has locked. To foresee that, it follows the entries that are not applied yet.
type Gate interface {
	// Admit takes the proposals that have arrived at a leader since the last call; there may be none. It returns
	// those to append now, which may include earlier ones, and those that fail for a reason because they have
	// waited too long. The gate keeps the rest. It is called at least once per tick.
	Admit(arrived []Proposal, nowMs int64) (admitted, expired []Proposal, reason error)
	// Reset returns the delayed proposals. The term is over, and the admitted proposals that Appended has not
	// reported may never be appended.
	Reset() (delayed []Proposal)
	// HasReleased reports whether delayed proposals only wait for the next call of Admit.
	HasReleased() bool
	// MayRefuse reports whether the Machine might refuse an entry that is appended now. Such an entry gets no
	// early answer.
	MayRefuse() bool
	// Appended reports an entry of the log, at any replica. It replaces all entries from its index on.
	// entry is nil for an entry of Raft itself.
	Appended(index uint64, entry []byte)
	// Applied reports that all entries up to index are applied, or replaced by a snapshot.
	Applied(index uint64)
}

// Packer gives entries their last form before Raft gets them. It may write into them, for example a timestamp
// that never goes back, and may combine several proposals into one.
type Packer interface {
	// Pack returns the proposals to append in place of these, and leaves the slice unchanged. If Raft does not
	// take the result, Pack gets the same proposals again later.
	Pack(proposals []Proposal) []Proposal
	// FirstEntry returns an entry that a new leader appends before all proposals, or nil.
	FirstEntry() []byte
	// Appended reports a proposed entry of the log, at any replica, because any replica may lead later.
	Appended(entry []byte)
	// Restored reports that the Machine has a new state: when the replica is added, and after a snapshot.
	Restored()
}

// Traits are the properties of an entry that change how it is replicated: see Options.Classify.
type Traits struct {
	// Exclusive entries change the set of groups, as a split does. The host applies them itself, never in a
	// Batch, and so never concurrently with its other work.
	Exclusive bool
	// Essential entries may use the log's reserve on a full disk (full_disk.go). They must be few and small.
	Essential bool
	// Urgent entries, and those that follow within a second, go to all followers without delay (spare.go).
	Urgent bool
	// Durable entries are synced under every policy, because other groups rely on them. They must be rare.
	Durable bool
}

// MetaGroup is the number of the group for the user's own metadata, such as the members of the cluster. Its
// records are synced under every policy, it may use the log's reserve, and its entries have no Traits.
const MetaGroup = 0

// traits classifies an entry of a group.
func (h *Host) traits(group uint32, entry []byte) Traits {
	if group == MetaGroup || h.o.Classify == nil {
		return Traits{}
	}
	return h.o.Classify(entry)
}

// announceAppended shows a new entry of the log to the Gate, the Packer and mustSync.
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

// addFirst puts an entry without a waiter before all proposals of a new leader. entry may be nil.
func (q *proposals) addFirst(entry []byte) {
	if entry != nil {
		q.queue = slices.Insert(q.queue, 0, Proposal{Entry: entry})
		q.queueBytes += len(entry)
	}
}

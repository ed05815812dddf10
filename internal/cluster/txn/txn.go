package txn

import (
	"cmp"
	"fmt"
)

// ID names a batch. Epoch is that of its coordinator, and Counter ascends from 1 within the epoch.
// The zero ID names no batch.
type ID struct{ Epoch, Counter uint64 }

// Compare orders ids by epoch, then by counter.
func (id ID) Compare(other ID) int {
	return cmp.Or(cmp.Compare(id.Epoch, other.Epoch), cmp.Compare(id.Counter, other.Counter))
}

// IsZero reports whether id names no batch.
func (id ID) IsZero() bool { return id == ID{} }

// String returns the form "epoch.counter".
func (id ID) String() string { return fmt.Sprintf("%d.%d", id.Epoch, id.Counter) }

// Message is a *Prepare, a *Finish or a *Fence.
type Message interface {
	// Append appends the encoding that Decode reads.
	Append(dst []byte) []byte
	// SenderEpoch returns the epoch of the coordinator. A partition refuses the message if it has
	// seen a higher one.
	SenderEpoch() uint64
}

// Prepare asks a partition for its vote on a batch.
type Prepare struct {
	ID           ID
	Participants []int // the numbers of all partitions of the batch, with this one
	// LastSlot is the end of the partition's range, as the coordinator knows it. The vote is Moved if a
	// split has taken that slot away.
	LastSlot uint16
	// AllKeys locks all keys of the partition, as FLUSHALL needs. If Body is empty, the batch is only a
	// barrier, for example that of a backup: it stops writes, but not reads.
	AllKeys bool
	// AfterIndex makes the vote Conflict unless this entry directly follows that log index; 0: any.
	// It protects a batch that has listed keys, as with KEYS, against keys that were added since (phantoms).
	AfterIndex uint64
	// Body is an entry of command.Commit: checks, replies to store, time and ops. With AllKeys, the ops
	// may flush and swap databases. Body may be empty.
	Body []byte
}

// Finish ends a batch in a partition.
type Finish struct {
	Epoch  uint64 // the sender's epoch; in a recovery, it is higher than ID.Epoch
	ID     ID
	Commit bool // false: abort
}

// Fence begins the recovery of a new coordinator.
type Fence struct{ Epoch uint64 }

// SenderEpoch implements Message.
func (p *Prepare) SenderEpoch() uint64 { return p.ID.Epoch }

// SenderEpoch implements Message.
func (f *Finish) SenderEpoch() uint64 { return f.Epoch }

// SenderEpoch implements Message.
func (f *Fence) SenderEpoch() uint64 { return f.Epoch }

// Verdict is the outcome of a message that a partition has applied.
type Verdict uint8

// All verdicts after Stale are a vote of no: the batch is not pending in this partition, and never
// will be. They are sent between nodes, so their numbers never change.
const (
	Yes      Verdict = iota + 1 // Prepare: the batch is pending. Finish and Fence: accepted
	Stale                       // the partition has seen a higher epoch, and nothing has changed. It is no vote
	Old                         // the partition has seen this id or a higher one. It may have finished the batch
	Occupied                    // another batch is pending
	Moved                       // a split has taken slots of the batch away
	Conflict                    // a check or AfterIndex does not hold
	Repeated                    // a session's write is not new, or lacks its predecessor
	verdicts
)

// String returns the verdict's name in lower case.
func (v Verdict) String() string {
	return [verdicts]string{"none", "yes", "stale", "old", "occupied", "moved", "conflict", "repeated"}[v]
}

// Answer is the result of a message, and the state of the partition.
type Answer struct {
	Verdict Verdict
	Index   uint64 // of the message in the partition's log
	// Before is the highest id that the partition had seen before the message. A Fence counts as the id
	// (Epoch, 0).
	Before  ID
	Pending ID // the prepared batch after the message; zero: none

	// Only the answer to a Fence has these.
	Participants []int // of Pending
	// Shared has, for each other partition, the last committed batch that both took part in. Recovery needs it
	// if a batch is finished here and still pending there. The ids are distinct and ascending.
	Shared []ID
}

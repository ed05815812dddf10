package txn

import (
	"cmp"
	"fmt"
)

// This file defines the messages of two-phase commit. A coordinator sends a Prepare for a batch of
// transactions to every partition that the batch touches, and collects their votes. It then sends a
// Finish, which commits the batch if every vote was Yes and aborts it otherwise. A new coordinator
// takes over with a higher epoch, and starts by sending a Fence.

// ID identifies a batch of transactions. Epoch is the epoch of the batch's coordinator, and Counter
// increases from 1 within that epoch. The zero ID does not identify any batch.
type ID struct{ Epoch, Counter uint64 }

// Compare orders IDs by epoch and then by counter.
func (id ID) Compare(other ID) int {
	return cmp.Or(cmp.Compare(id.Epoch, other.Epoch), cmp.Compare(id.Counter, other.Counter))
}

// IsZero reports whether id is the zero ID.
func (id ID) IsZero() bool { return id == ID{} }

// String formats the ID as "epoch.counter".
func (id ID) String() string { return fmt.Sprintf("%d.%d", id.Epoch, id.Counter) }

// Message is a message from the coordinator to a partition: a *Prepare, a *Finish or a *Fence.
type Message interface {
	// Append appends the encoded message to dst and returns the extended slice. Decode reverses it.
	Append(dst []byte) []byte
	// SenderEpoch returns the epoch of the coordinator that sent the message. A partition rejects
	// the message if it has seen a higher epoch.
	SenderEpoch() uint64
}

// Prepare asks a partition to vote on a batch. If the vote is Yes, the batch is pending in that
// partition, and its keys stay locked, until a Finish arrives.
type Prepare struct {
	ID           ID
	Participants []int // all partitions involved in the batch, including the recipient
	// LastSlot is the last slot in the partition's range, according to the coordinator. If a split
	// has moved that slot to another partition, the vote is Moved.
	LastSlot uint16
	// AllKeys locks every key in the partition, as FLUSHALL requires. If Body is empty, the batch
	// acts only as a barrier that blocks writes but not reads. Backups use such a barrier, for
	// example.
	AllKeys bool
	// AfterIndex, if not zero, requires this entry to directly follow the given log index;
	// otherwise the vote is Conflict. It protects a batch that has enumerated keys, as KEYS does,
	// from phantoms: keys that were added after the enumeration.
	AfterIndex uint64
	// Body is a log entry built by command.Commit. It holds the checks, the replies to store, the
	// time and the ops, and may be empty. If AllKeys is set, the ops may flush and swap databases.
	Body []byte
}

// Finish commits or aborts a prepared batch in a partition.
type Finish struct {
	Epoch  uint64 // the sender's epoch, which is higher than ID.Epoch during recovery
	ID     ID
	Commit bool // false to abort the batch
}

// Fence is the first step of a new coordinator's recovery. It makes a partition reject messages
// from lower epochs, and its reply describes any batch that is still pending there.
type Fence struct{ Epoch uint64 }

// SenderEpoch implements Message.
func (p *Prepare) SenderEpoch() uint64 { return p.ID.Epoch }

// SenderEpoch implements Message.
func (f *Finish) SenderEpoch() uint64 { return f.Epoch }

// SenderEpoch implements Message.
func (f *Fence) SenderEpoch() uint64 { return f.Epoch }

// Verdict is the outcome of applying a message to a partition.
type Verdict uint8

// Every verdict after Stale is a no vote, which guarantees that the batch is not pending in the
// partition and never will be. Verdicts are sent between nodes, so their values must never change.
const (
	Yes      Verdict = iota + 1 // the message was accepted; after a Prepare, the batch is pending
	Stale                       // not a vote: the partition has seen a higher epoch and changed nothing
	Old                         // the partition has seen this ID or a higher one; the batch may be finished
	Occupied                    // another batch is pending
	Moved                       // a split has moved some of the batch's slots to another partition
	Conflict                    // one of the checks failed, or AfterIndex does not match
	Repeated                    // a client's write is a duplicate, or a write that must precede it is missing
	// numVerdicts is one more than the highest valid Verdict.
	numVerdicts
)

// String returns the verdict's name in lower case.
func (v Verdict) String() string {
	return [numVerdicts]string{"none", "yes", "stale", "old", "occupied", "moved", "conflict", "repeated"}[v]
}

// Reply holds a partition's verdict on a message, along with the partition's transaction state.
type Reply struct {
	Verdict Verdict
	Index   uint64 // the message's index in the partition's log
	// Before is the highest ID that the partition had seen before this message. A Fence counts as
	// the ID (Epoch, 0).
	Before  ID
	Pending ID // the batch that is pending after this message, or zero if there is none

	// The remaining fields are set only in the reply to a Fence.
	Participants []int // the participants of Pending
	// Shared lists, for each other partition, the last committed batch in which both partitions
	// took part. Recovery uses it to resolve a batch that has finished here but is still pending in
	// the other partition. The IDs are sorted in ascending order, without duplicates.
	Shared []ID
}

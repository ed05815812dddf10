package partition

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
)

// Writer executes writes to the partitions of a Set. Its main methods, SubmitPart and SubmitAll,
// come from the embedded sequencer. Its methods are safe for concurrent use.
type Writer struct {
	sequencer // a standaloneWriter or a raftWriter; never changes
	set       *Set

	// RejectedBusy counts the writes to Raft groups that were rejected because the queue was full.
	// RejectedNoSpace counts the writes, also on a standalone node, that a full disk has rejected.
	RejectedBusy, RejectedNoSpace atomic.Uint64
}

// A sequencer assigns each write its place in its partition's order and writes it to the log. There
// is one implementation for each kind of node: standaloneWriter (standalone.go) and raftWriter
// (propose.go).
type sequencer interface {
	// SubmitPart writes an entry, encoded by package command, to a partition. now is the node's
	// current time (see Set.Now). SubmitPart does not retain part.
	//
	// A standalone node applies the entry immediately, and passes the results to the sink before it
	// returns. The caller must call FlushLog once it has submitted all the writes that it has
	// ready, and must not send any reply that depends on this write until Log.Safe(pos) returns
	// true.
	//
	// With Raft, SubmitPart copies the entry and returns a pos of 0. Later, the sink receives the
	// results followed by a call to Done, or receives a call to Failed.
	//
	// The following errors mean that the write was not executed and never will be:
	//
	//	*NotLeaderError, ErrNoLeader, ErrTransferring                   this node does not lead p
	//	wal.ErrBusy, wal.ErrNoSpace, wal.ErrTooLarge, memory.ErrLimit   a limit has been reached
	//	wal.ErrClosed, ErrAddressClaimed, standby.ErrReadOnly           the node is not accepting writes
	//	NoReplicasError                                                 p has too few voters
	//
	// If the log or the node has failed, SubmitPart returns the cause of the failure, and the
	// process is about to exit.
	SubmitPart(now int64, part *Part) (pos uint64, err error)

	// SubmitAll is like SubmitPart, but for a write that spans several partitions. parts must
	// contain one part per partition, in ascending order. With Raft, there must be exactly one part,
	// because a write to several groups requires a transaction (see participant.go).
	//
	// The write is atomic. Either all parts reach the disk or none does, and a reader that locks
	// its keys in all of the partitions sees either all parts or none. On a standalone node, if a
	// check (command.AppendCheck) in any part fails, nothing is executed and the error is
	// ErrCheckFailed. If an atomic part (command.AppendAtomic) exceeds a limit, nothing is executed
	// and the error is a *resp.Error.
	SubmitAll(now int64, parts []Part) (pos uint64, err error)
}

// Submit is like SubmitPart, for an entry that needs none of a Part's options.
func (w *Writer) Submit(p *Partition, now int64, entry []byte, sink Waiter) (pos uint64, err error) {
	return w.SubmitPart(now, &Part{Partition: p, Entry: entry, Sink: sink})
}

// Guard is the condition of a Part that some absent keys have not been written.
type Guard = statemachine.Guard

// A Part is the portion of a write that applies to one partition.
type Part struct {
	Partition *Partition
	Entry     []byte // must not be shared, as each part has its own timestamp
	Sink      Waiter
	WriteLock *WriteLock // optional; if no longer valid, the write fails with ErrCheckFailed
	Replayed  bool       // whether a standby is replaying the write from its primary
	// Hold, if not nil, is the writer's own hold, for which the write does not wait.
	Hold *ExpiryHold
	// Guard, if not nil, makes the entry's checks fail unless it holds when the entry is ordered.
	Guard Guard
	// Internal marks an entry that the node itself has generated, such as an eviction. Such an
	// entry may use the log's reserved space, because it helps to free space, and it is not blocked
	// by a WriteLock.
	Internal bool
	// Large allows a write on a standalone node to exceed Config.MaxRecordBytes. The caller must
	// have reserved the memory for it.
	Large bool

	// deletesOnFullDisk is set by raftWriter.admit for a deletion that may use the log's reserved
	// space.
	deletesOnFullDisk bool
}

package partition

import (
	"sync/atomic"
)

// Writer executes the writes to the partitions of a Set. Its methods are safe for concurrent use.
type Writer struct {
	sequencer // a standaloneWriter or a raftWriter, for the life of the process
	set       *Set

	// The writes to Raft groups that were refused because the queue was full, and because disks were.
	RefusedBusy, RefusedNoSpace atomic.Uint64
}

// sequencer gives each write its position in the order of its partition, and writes it to the log. There is one
// implementation for each mode of a node: standaloneWriter (standalone.go) and raftWriter (propose.go).
type sequencer interface {
	// Submit writes an entry (encoded by package command) to partition p. now is the node's time, see Set.Now.
	//
	// A standalone node applies the entry immediately, and sink gets its results before Submit returns. The
	// caller calls FlushLog after the last write at hand, and sends no reply that depends on the write before
	// the log is Safe(pos). With Raft, Submit copies entry, and pos is 0. sink gets the results and Done, or
	// Failed, later.
	//
	// After one of these errors, the write was not executed and will not be:
	//
	//	*NotLeaderError, ErrNoLeader, ErrTransferring                   this node does not lead p
	//	wal.ErrBusy, wal.ErrNoSpace, wal.ErrTooLarge, memory.ErrLimit   a limit is reached
	//	wal.ErrClosed, ErrAddressClaimed, standby.ErrReadOnly           the node takes no writes
	//	NoReplicasError                                                 p has too few voters
	//
	// If the log or the node has failed, Submit returns that error: the process is about to end.
	Submit(p *Partition, now int64, entry []byte, sink Waiter) (pos uint64, err error)

	// SubmitAll is like Submit for a write to several partitions. parts must have one part per partition, in
	// ascending order. With Raft, there must be exactly one part: several need a transaction (participant.go).
	//
	// The write is atomic: either all parts are on disk or none, and readers that lock what they need of all
	// partitions see all parts or none. If a check (command.AppendCheck) in any part does not hold on a
	// standalone node, nothing is executed, and the error is ErrCheckFailed. If a limit rejects an atomic
	// part (command.AppendAtomic), nothing is executed either, and the error is a *resp.Error.
	SubmitAll(now int64, parts []Part) (pos uint64, err error)
}

// Part is the part of a write for one partition.
type Part struct {
	Partition *Partition
	Entry     []byte // each part needs its own, because each gets its own timestamp
	Sink      Waiter
	WriteLock *WriteLock // if it is no longer valid, the error is ErrCheckFailed; may be nil
	Replayed  bool       // it comes from the source of a standby
	// Internal marks an entry of the node itself, such as an eviction. It may use the log's reserve, because it
	// helps to free space, and it does not wait for a WriteLock.
	Internal bool
	// Large lets a write to a standalone node exceed Config.MaxRecordBytes. The caller has reserved its memory.
	Large bool
}

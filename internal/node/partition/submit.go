package partition

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file has the first half of a replicated write: Submit locks the partition, admit decides whether the write
// may go on, and propose passes it to the Raft loop. apply.go has the second half.

// Writer executes the writes to the partitions of a Set. Its methods are safe for concurrent use.
type Writer struct {
	set *Set

	busy, noSpace atomic.Uint64 // see Refused
}

// LargeEntryBytes is the size from which an entry is copied before a lock is taken.
const LargeEntryBytes = 1 << 20

// Submit gives an entry (encoded by package command) its position in the order of partition p and writes it to
// the log. now is the node's time, see Now.
//
// On a single node, the entry is applied at once, and sink gets its results before Submit returns.
// The caller calls FlushLog after the last write at hand, and sends no reply that depends on the write
// before it is Safe(pos). If the node is Clustered, Submit copies entry. sink gets the results and
// Done, or Failed, later; pos is 0.
//
// After one of these errors, the write was not executed and will not be:
//
//	*NotLeaderError, ErrNoLeader, ErrTransferring                   this node does not lead p
//	wal.ErrBusy, wal.ErrNoSpace, wal.ErrTooLarge, memory.ErrLimit   a limit is reached
//	wal.ErrClosed, ErrAddressClaimed, standby.ErrReadOnly           the node takes no writes
//	ErrClustered                                                    sink cannot wait for Raft: see Waiter.Later
//
// If the log or the node has failed, Submit returns that error: the process is about to end.
func (w *Writer) Submit(p *Partition, now int64, entry []byte, sink Waiter) (pos uint64, err error) {
	var pending pendingCallbacks
	defer pending.run(w.set.Log) // after the lock is released
	large := len(entry) >= LargeEntryBytes && p.Mode() == ModeRaft && p.raft.Leads()
	if large { // other writes must not wait while 64 MiB are copied
		entry = bytes.Clone(entry)
	}
	var parts [1]Part // a literal would be copied here, which stalls the processor
	part := &parts[0]
	part.Partition = p
	part.Entry, part.Sink = entry, sink

	defer p.lockForWrite().Unlock()
	if err := w.admit(parts[:], plainWrite); err != nil {
		return 0, err
	}
	if p.Mode() == ModeStandalone {
		return w.writeStandalone(part, now, &pending)
	}
	return 0, w.propose(part, now, large)
}

// propose passes an admitted write to its Raft group, which keeps the entry without a copy if owned is set. The
// caller has called lockForWrite, so the entries reach the loop in the order of their timestamps.
func (w *Writer) propose(part *Part, now int64, owned bool) error {
	p, entry := part.Partition, part.Entry
	logTime := p.raft.LogTime()
	logTime.SetTimestamp(entry, w.set.c.Standby.Timestamp(logTime, now))
	message, _ := part.Sink.(*messageWaiter)
	if message == nil || !message.unlimited {
		p.clients.SetBudget(entry)
		p.admission.Reserve(p.admitted, entry, now)
	}
	proposal := raftgroup.Proposal{Group: GroupID(p.Number), Entry: entry, Owned: owned, Waiter: part.Sink}
	if early, ok := part.Sink.(LeaderWaiter); ok && early.LeaderAcks() && command.Unconditional(entry) {
		proposal.Early = statemachine.AnswerEarly
	}
	if !w.set.raftLoop.Propose(proposal) {
		return wal.ErrClosed
	}
	if _, flushesLater := part.Sink.(StreamWaiter); !flushesLater {
		w.set.raftLoop.Flush()
	}
	if part.Sink != nil && message == nil { // the request of a client
		p.writes.Add(1)
	}
	return nil
}

// FlushProposals lets the Raft groups begin with the entries that were submitted with a StreamWaiter.
// Otherwise these may wait until the next tick.
func (w *Writer) FlushProposals() {
	if loop := w.set.raftLoop; loop != nil {
		loop.Flush()
	}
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
	// Standalone marks an entry that is only right on a node without peers, such as a flush of its only partition,
	// which may be split in a cluster. If the node is Clustered, the error is ErrClustered.
	Standalone bool
	lock       *sync.Mutex // locked by submitAll
}

package partition

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file contains the first half of the replicated write path. raftWriter.submit locks the
// partition, raftWriter.admit decides whether the write may proceed, and raftWriter.propose passes
// it to the Raft loop, the goroutine that drives all Raft groups on the node. The second half is in
// apply.go.

// raftWriter is the sequencer for a node that has a peer address. It orders writes by proposing
// them to Raft groups.
type raftWriter struct{ *Set }

// errSeveralGroups indicates a bug in the caller.
var errSeveralGroups = errors.New("a write to several Raft groups requires a transaction")

// SubmitPart implements sequencer. The position is always 0, because the sink is notified only after
// the write has been committed.
func (w raftWriter) SubmitPart(now int64, part *Part) (pos uint64, err error) {
	if len(part.Entry) <= buffers.Small || !part.Partition.Leads() {
		return 0, w.submit(part, now, false)
	}
	// Copy a large entry before acquiring the lock, so that other writes do not have to wait for a
	// copy of up to 64 MiB.
	owned := *part
	owned.Entry = buffers.Clone(part.Entry)
	return 0, w.submit(&owned, now, true)
}

// SubmitAll implements sequencer. It accepts exactly one part.
func (w raftWriter) SubmitAll(now int64, parts []Part) (pos uint64, err error) {
	if len(parts) != 1 {
		return 0, errSeveralGroups
	}
	return 0, w.submit(&parts[0], now, false)
}

// submit proposes a write, unless admit rejects it. If owned is true, the Raft group takes
// ownership of the entry instead of copying it.
func (w raftWriter) submit(part *Part, now int64, owned bool) error {
	p := part.Partition
	p.proposing.Lock() // ensures that entries reach the loop in timestamp order
	defer p.proposing.Unlock()
	if err := w.admit(part); err != nil {
		return err
	}
	return w.propose(part, now, owned)
}

// propose passes an admitted write to its Raft group. Partition.proposing must be held.
func (w raftWriter) propose(part *Part, now int64, owned bool) error {
	p := part.Partition
	entry := part.Entry
	logTime := p.raft.LogTime()
	logTime.SetTimestamp(entry, w.Standby.Timestamp(logTime, p.holds.limit(HoldsWrites, p.writeTime(now))))
	message, _ := part.Sink.(*messageWaiter)
	if message != nil {
		message.writes = nil // do not retain the caller's buffer, which may be large
	}
	// Messages that finish a transaction are exempt from the memory limits.
	if message == nil || !message.unlimited {
		p.Clients.SetBudget(entry)
		p.admission.Reserve(p.admitted, entry, now)
	}
	proposal := raftgroup.Proposal{Group: GroupID(p.Number), Entry: entry, Owned: owned, Waiter: part.Sink}
	proposal.Deletes = part.deletesOnFullDisk
	proposal.Condition = part.Guard
	// The leader may acknowledge a write before it is committed if the client asked for that and
	// the result is known in advance.
	if early, ok := part.Sink.(LeaderWaiter); ok && early.LeaderAcks() && command.Unconditional(entry) {
		proposal.Early = statemachine.AckEarly
	}
	if !w.raftLoop.Propose(proposal) {
		return wal.ErrClosed
	}
	if _, flushesLater := part.Sink.(StreamWaiter); !flushesLater {
		w.raftLoop.Flush()
	}
	if part.Sink != nil && message == nil { // count only client requests
		p.writes.Add(1)
	}
	return nil
}

// FlushProposals tells the Raft loop to start processing the entries that were submitted with a
// StreamWaiter. Without this call, they may wait until the loop's next tick.
func (w *Writer) FlushProposals() {
	if loop := w.set.raftLoop; loop != nil {
		loop.Flush()
	}
}

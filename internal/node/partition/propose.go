package partition

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file has the first half of a replicated write: submit locks the partition, admit decides whether the write may
// proceed, and propose passes it to the Raft loop. apply.go has the second half.

// raftWriter is the sequencer of a node with a peer address.
type raftWriter struct{ *Set }

// errSeveralGroups is a mistake of the caller.
var errSeveralGroups = errors.New("a write to several Raft groups needs a transaction")

func (w raftWriter) Submit(p *Partition, now int64, entry []byte, sink Waiter) (pos uint64, err error) {
	large := len(entry) > buffers.Small && p.Leads()
	if large { // copied before the lock is taken, because other writes must not wait while 64 MiB are copied
		entry = buffers.Clone(entry)
	}
	return 0, w.submit(&Part{Partition: p, Entry: entry, Sink: sink}, now, large)
}

func (w raftWriter) SubmitAll(now int64, parts []Part) (pos uint64, err error) {
	if len(parts) != 1 {
		return 0, errSeveralGroups
	}
	return 0, w.submit(&parts[0], now, false)
}

// submit proposes a write, unless admit refuses it. If owned is set, the Raft group keeps the entry without a copy.
func (w raftWriter) submit(part *Part, now int64, owned bool) error {
	p := part.Partition
	p.proposing.Lock() // so that the entries reach the loop in the order of their timestamps
	defer p.proposing.Unlock()
	if err := w.admit(part); err != nil {
		return err
	}
	return w.propose(part, now, owned)
}

// propose passes an admitted write to its Raft group. Partition.proposing is held.
func (w raftWriter) propose(part *Part, now int64, owned bool) error {
	p := part.Partition
	entry := part.Entry
	logTime := p.raft.LogTime()
	logTime.SetTimestamp(entry, w.Standby.Timestamp(logTime, now))
	message, _ := part.Sink.(*messageWaiter)
	if message != nil {
		message.writes = nil // they belong to the caller, and may be large
	}
	if message == nil || !message.unlimited {
		p.Clients.SetBudget(entry)
		p.admission.Reserve(p.admitted, entry, now)
	}
	proposal := raftgroup.Proposal{Group: GroupID(p.Number), Entry: entry, Owned: owned, Waiter: part.Sink}
	if early, ok := part.Sink.(LeaderWaiter); ok && early.LeaderAcks() && command.Unconditional(entry) {
		proposal.Early = statemachine.AnswerEarly
	}
	if !w.raftLoop.Propose(proposal) {
		return wal.ErrClosed
	}
	if _, flushesLater := part.Sink.(StreamWaiter); !flushesLater {
		w.raftLoop.Flush()
	}
	if part.Sink != nil && message == nil { // the request of a client
		p.writes.Add(1)
	}
	return nil
}

// FlushProposals lets the Raft groups start on the entries that were submitted with a StreamWaiter. Otherwise these
// may wait until the next tick.
func (w *Writer) FlushProposals() {
	if loop := w.set.raftLoop; loop != nil {
		loop.Flush()
	}
}

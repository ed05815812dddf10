package partition

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
)

// This file has the second half of a replicated write. When a majority of the replicas has its entry, the Raft
// loop of each replica calls machine.Apply. On the leader, the write's Waiter gets the results during that call,
// and the loop then calls its Done. That is the acknowledgement: now the reply may be sent.

// machine is the raftgroup.Machine of a partition.
type machine struct {
	p       *Partition
	onSplit func(parent *Partition, child *fork.Fork)
}

// Apply applies a write.
func (m *machine) Apply(index, term uint64, entry []byte, w raftgroup.Waiter) error {
	p := m.p
	sink, _ := w.(command.Sink)
	p.raft.BeginApply(index, command.MayTakeLong(entry))
	p.mu.Lock()
	if w != nil {
		p.raft.Lap() // starts the first one
	}
	f, err := p.apply(index, term, entry, sink)
	if err == nil && command.IsVerify(entry) {
		p.set.AtMarker(p.backupView())
	}
	timestamp := p.group.Timestamp()
	p.Clients.Update(p.group.Kept())
	p.mu.Unlock()
	p.raft.EndApply(statemachine.LogTime(timestamp))
	p.endReservations(func() { p.admission.Applied(entry) })
	if f != nil {
		m.onSplit(p, f)
	}
	if err != nil && !statemachine.Refused(err) {
		return fmt.Errorf("partition %d: written by a newer version? Start that version: %w", p.Number, err)
	}
	p.raft.SetApplied(index)
	p.set.Clock.Reached(timestamp)
	return err
}

// logTime returns the log time of the last applied entry.
func (m *machine) logTime() int64 {
	m.p.mu.Lock()
	defer m.p.mu.Unlock()
	return m.p.group.Timestamp()
}

// Advance records an entry without data.
func (m *machine) Advance(index, term uint64, conf *raftgroup.Configuration) {
	m.p.mu.Lock()
	m.p.advance(index, term, conf)
	m.p.mu.Unlock()
	m.p.raft.SetApplied(index)
}

// Refusal returns the error for the client.
func (m *machine) Refusal(err error) error {
	if errors.Is(err, raftgroup.ErrUnknown) {
		return ErrUnknownOutcome
	}
	if errors.Is(err, statemachine.ErrLocked) {
		return LockedError(m.p.Locks())
	}
	if to := m.p.set.Reader.Leader(m.p); to != nil {
		return to
	}
	if errors.Is(err, statemachine.ErrMoved) {
		return ErrNoLeader // the key's new partition is about to elect one
	}
	return NoLeaderError(m.p.Number)
}

// apply applies an entry to p. f is the partition that the entry creates; nil: none. p.mu is held,
// or no other goroutine uses p.
//
// The entry passes three layers: recorder.Track.Apply records its effects for the change log,
// statemachine.Group.Apply advances the log time and detects retries, and command.Applier.Apply changes the table.
func (p *Partition) apply(index, term uint64, entry []byte, sink command.Sink) (f *fork.Fork, err error) {
	err = p.applyAndRecord(index, term, entry, sink)
	f = p.Splits.AfterApply(p.group, p.Table, p.set.Memory, entry)
	if announcement := p.group.TakeAnnouncement(); announcement != nil && p.set.announcer != nil {
		err = cmp.Or(err, p.set.announcer.Applied(p.Number, index, announcement))
	}
	if f != nil && p.set.announcer != nil {
		p.set.announcer.Split(p.Number, f.Into)
	}
	if f != nil && p.set.NewSpill != nil {
		f.View.SpillTo(p.set.NewSpill(p.position()))
	}
	if _, ok := command.TransactionOf(entry); ok {
		if id := p.group.Barrier(); !id.IsZero() && p.raft.Leads() && !p.replacing {
			p.set.AtBarrier(id, p.backupView())
		}
		p.batch.update(p.group)
	}
	return f, err
}

// AppliedIndex returns the index of the last entry that Raft has applied. It does not block.
func (p *Partition) AppliedIndex() uint64 { return p.raft.Applied() }

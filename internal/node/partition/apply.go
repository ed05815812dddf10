package partition

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/base/panics"
	"github.com/prakashpandey/vegadb/internal/cluster/crosspartition"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
)

// This file contains the second half of the replicated write path, which starts in propose.go. Once
// a majority of the replicas have stored an entry, each replica's Raft loop calls machine.Apply. On
// the leader, the write's Waiter receives the results during that call. The loop then calls the
// waiter's Done method, which acknowledges the write and allows the reply to be sent.

// machine adapts a partition to the raftgroup.Machine interface. onSplit is called after an entry
// has split the partition, that is, moved part of its key range to a new partition, which child
// describes.
type machine struct {
	p         *Partition
	onSplit   func(parent *Partition, child *fork.Fork)
	countdown keysample.Countdown // selects the entries that are timed
}

// Apply applies a committed entry to the partition. If w is a command.Sink, it receives the
// results. An error for which statemachine.IsRejected is true only fails this write, and the entry
// still counts as applied. Any other error means that the replica cannot continue.
func (m *machine) Apply(index, term uint64, entry []byte, w raftgroup.Waiter) error {
	p := m.p
	sink, _ := w.(command.Sink)
	mayTakeLong := command.MayTakeLong(entry)
	p.raft.BeginApply(index, mayTakeLong)
	p.mu.Lock()
	var began time.Time
	sampled := w != nil && m.countdown.Due() // only the leader has a waiter
	timed := sampled || (w != nil && mayTakeLong)
	if timed {
		began = time.Now()
		p.raft.Lap() // start timing the first command
	}
	f, err := p.apply(index, term, entry, sink)
	// A checksum marker is an entry that asks all replicas to compare their data. Each replica
	// takes a copy-on-write view here, so that they all hash the same state.
	if err == nil && command.IsVerify(entry) {
		p.set.AtMarker(p.backupView())
	}
	timestamp := p.group.Timestamp()
	// Recount the memory that the state machine holds for clients, such as replies stored for
	// retries.
	p.Clients.Update(p.group.Kept())
	p.mu.Unlock()
	p.raft.EndApply(statemachine.LogTime(timestamp))
	if timed && p.set.RecordTime != nil {
		m.recordTime(entry, time.Since(began), sampled)
	}
	// The write now counts as data, so release the memory that was reserved when it was proposed.
	p.releaseReservations(func() { p.admission.Applied(entry) })
	if f != nil {
		m.onSplit(p, f)
	}
	if err != nil && !statemachine.IsRejected(err) {
		return fmt.Errorf("partition %d: cannot apply an entry; if a newer version wrote it, start that "+
			"version instead: %w", p.Number, err)
	}
	p.raft.SetApplied(index, term)
	// Keep the node's clock from falling behind the log, whose timestamps may come from another
	// leader.
	p.set.Clock.Reached(timestamp)
	return err
}

// recordTime attributes the time that the leader spent on an entry to the entry's first key, if the
// entry was sampled or slow.
func (m *machine) recordTime(entry []byte, took time.Duration, sampled bool) {
	countdown := &m.countdown
	if took >= crosspartition.SlowRequest {
		countdown = new(keysample.Countdown)
	} else if !sampled {
		return
	}
	recorded := false
	_ = m.p.set.Commands.EachKey(entry, func(key []byte) { // a malformed entry has already been reported
		if !recorded {
			m.p.set.RecordTime(countdown, key, took)
			recorded = true
		}
	})
}

// logTime returns the log time, the replicated clock that entry timestamps advance, as of the last
// applied entry.
func (m *machine) logTime() int64 {
	m.p.mu.Lock()
	defer m.p.mu.Unlock()
	return m.p.group.Timestamp()
}

// Advance records an applied entry that does not contain a write, such as a configuration change.
func (m *machine) Advance(index, term uint64, conf *raftgroup.Configuration) {
	m.p.mu.Lock()
	m.p.advance(index, term, conf)
	m.p.mu.Unlock()
	m.p.raft.SetApplied(index, term)
}

// ClientError converts the reason why a proposal failed into the error that the client receives.
func (m *machine) ClientError(err error) error {
	if errors.Is(err, raftgroup.ErrUnknown) {
		return ErrUnknownOutcome
	}
	if errors.Is(err, statemachine.ErrLocked) {
		return LockedError(m.p.Locks())
	}
	if redirect := m.p.set.Reader.Leader(m.p); redirect != nil {
		return redirect
	}
	if errors.Is(err, statemachine.ErrMoved) {
		return ErrNoLeader // the key's new partition is about to elect a leader
	}
	return NoLeaderError(m.p.Number)
}

// A logMoment is the term and the log time, in Unix milliseconds, at which an entry was created.
type logMoment struct {
	term      uint64
	timestamp int64
}

// apply applies an entry to p. If the entry splits p, f describes the new partition, and otherwise
// it is nil. The caller must hold p.mu or have exclusive access to p.
//
// The entry passes through three layers. recorder.Track.Apply records its effects in the change log
// (the history that serves the change feed and undo), statemachine.Group.Apply advances the log
// time and detects retries, and command.Applier.Apply modifies the table.
func (p *Partition) apply(index, term uint64, entry []byte, sink command.Sink) (f *fork.Fork, err error) {
	defer panics.Catch(func(cause error) { p.reportPanic(index, entry, cause) })
	err = p.applyAndRecord(index, term, entry, sink)
	f = p.Splits.AfterApply(p.group, p.Table, p.set.Memory, entry)
	// Pass the entry's side effects on to the rest of the node. An announcement is a pub/sub
	// message in the entry. After a split, the view from which the new partition is copied may
	// spill to a temporary file.
	_, isTransaction := command.TransactionOf(entry)
	if announcement := p.group.TakeAnnouncement(); announcement != nil && p.set.announcer != nil {
		// Another partition may have finished a transaction, and sent its messages, at any time since
		// this one prepared it.
		began := logMoment{term, p.group.Timestamp()}
		if isTransaction && p.prepared.Pending() != nil {
			began = p.lastPrepare
		}
		inherited := p.raft.isInherited(began.term)
		age := time.Duration(p.set.Now()-began.timestamp) * time.Millisecond
		err = cmp.Or(err, p.set.announcer.Applied(p.Number, index, term, announcement, inherited, age))
	}
	if f != nil && p.set.announcer != nil {
		p.set.announcer.Split(p.Number, f.Into)
	}
	if f != nil && p.set.NewSpill != nil {
		f.View.SpillTo(p.set.NewSpill(p.position()))
	}
	// A backup fixes its point in time with a barrier, an empty transaction across the partitions.
	// If this entry finished such a transaction, the leader takes the view for that backup. Any
	// transaction message may also have changed the locked keys, so publish them to readers.
	if isTransaction {
		if p.group.Locks() != p.prepared.Pending() {
			p.lastPrepare = logMoment{term, p.group.Timestamp()}
		}
		if id := p.group.Barrier(); !id.IsZero() && p.raft.Leads() && !p.replacing {
			p.set.AtBarrier(id, p.backupView())
		}
		p.prepared.update(p.group)
	}
	return f, err
}

// reportPanic passes a panic in the given entry to Config.Panicked. p.mu is never released again, so
// nothing can be written on top of the half-applied entry, and no snapshot can capture it.
func (p *Partition) reportPanic(index uint64, entry []byte, cause error) {
	var names []string
	// Report the original panic even if decoding the entry panics again.
	defer func() { p.set.Panicked(GroupID(p.Number), index, names, cause) }()
	commands, _ := p.group.Summarize(entry)
	for _, c := range commands {
		if !slices.Contains(names, c.Command) {
			names = append(names, c.Command)
		}
	}
}

// LastApplied identifies the last entry that Raft has applied. It does not block, so the term may
// already belong to the next entry.
func (p *Partition) LastApplied() (index, term uint64) {
	return p.raft.Applied(), p.raft.appliedTerm.Load()
}

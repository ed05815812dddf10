package partition

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// StartRaft makes p a replica of a Raft group, with the state that it has now. Of start, it uses Hard, Entries,
// Diverged, Parent and Campaign. onSplit is called after each entry that has split p. Call StartRaft on the
// Raft loop, or before that runs.
func (p *Partition) StartRaft(start raftgroup.RaftConfig, onSplit func(*Partition, *fork.Fork)) error {
	p.mu.Lock()
	st := p.group.State()
	conf := p.group.Configuration()
	timestamp := p.group.Timestamp()
	p.batch.update(p.group)
	p.mu.Unlock()
	p.raft.Start(st.Index, conf, statemachine.LogTime(timestamp))
	p.raft.shared.Now = p.set.Now
	p.set.SetClustered() // first, because admit relies on it for every Raft group
	p.SetMode(ModeRaft)
	m := &machine{p, onSplit}
	start.Group, start.Conf = p.group.ID(), conf
	start.Applied, start.AppliedTerm = st.Index, st.Term
	start.Machine, start.Reads = m, &p.raft.shared
	start.Batches = true
	start.Gate = statemachine.NewGate(p.set.c.Commands, &p.batch.PublishedLocks)
	start.Packer = statemachine.NewPacker(statemachine.PackerConfig{
		LogTime:     m.logTime,
		TimestampAt: entryTimestampAt,
		Timeline:    p.set.c.Timeline,
		SharedBytes: p.set.c.SharedBytes,
		Commands:    p.set.c.Commands,
		Refusal:     m.Refusal,
	})
	if slices.Equal(conf.Voters, []uint64{start.Hard.Replica}) && len(conf.Outgoing) == 0 {
		start.Campaign = true // the only voter need not wait for an election timeout
	}
	return p.set.raftLoop.Host().Add(start)
}

// entryTimestampAt is the position of the log time in an entry of package command.
const entryTimestampAt = 8

// BeginConversion makes new writes to a standalone partition wait, and returns the log position of the last one.
// A peer must not get an entry that this node can still lose, so EndConversion must wait for that position.
func (p *Partition) BeginConversion() (pos uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.SetMode(ModeConverting)
	return p.Latest()
}

// EndConversion begins the log of the Raft group, and returns the hard state for StartRaft. Call it on the
// Raft loop, when the log is safe up to the result of BeginConversion.
//
// The group begins with an entry without effect. The same batch of the log contains the
// first hard state. So a later start that finds entries after it also finds the hard state, and does not
// treat them as committed.
//
// The entry also keeps the batch from being truncated until a snapshot includes it; such a snapshot
// has the same information. And a new replica with an empty log is behind the leader, so it gets a
// snapshot.
func (p *Partition) EndConversion() (raftgroup.HardState, error) {
	var rec wal.Record
	p.mu.Lock()
	p.group.Prepare(&rec, p.set.Now(), command.AppendClock(command.Begin(nil)))
	p.mu.Unlock()
	hard := raftgroup.HardState{Replica: raftgroup.FirstReplica, Term: rec.Term, Commit: rec.Index}
	if err := p.set.raftLoop.Record(rec, raftgroup.StateRecord(rec.Group, hard)); err != nil {
		return hard, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.group.Accept(rec.Payload)
	err := p.applyAndRecord(rec.Index, rec.Term, rec.Payload, nil)
	p.raft.Start(rec.Index, p.group.Configuration(), p.group.LogTime())
	p.SetMode(ModeRaft) // at the same time as the entry, for snapshots
	return hard, err
}

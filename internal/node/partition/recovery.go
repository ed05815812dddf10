package partition

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/split/fork"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// The methods in this file are used by recovery, which rebuilds the partitions from their snapshots
// and the log at startup. Recovery has exclusive access to the partitions until it publishes them
// with Set.SetReady. Of these methods, only Replay acquires locks.

// RecoveredSplits describes the splits that recovery has found in the log. A split is a log entry
// that moves part of a parent partition's key range to a new child partition. Until the child has a
// snapshot of its own, it can be rebuilt only by replaying the parent's log. The splits resume once
// the Raft groups are running.
type RecoveredSplits struct {
	Forks []*fork.Fork // the child partitions that Replay has created
	// Parent is set if this partition was rebuilt from its parent's log and does not have a
	// snapshot yet.
	Parent *Partition
}

// Group returns the state machine without locking. After recovery, use Locked instead.
func (p *Partition) Group() *statemachine.Group { return p.group }

// SetGroup replaces the state machine, for example with one that was restored from a snapshot.
func (p *Partition) SetGroup(g *statemachine.Group) { p.group = g }

// SetJoined tells the change log that the next entry is part of a standalone write that spans
// several partitions.
func (p *Partition) SetJoined(parts []changelog.Member) { p.joined = parts }

// Joined returns the parts that were passed to SetJoined.
func (p *Partition) Joined() []changelog.Member { return p.joined }

// Reset empties the partition, which discards its keys, its unfinished splits, its state machine
// and any locks held by a transaction. The partition must have its own table (see Open), and no
// other goroutine may be using it.
func (p *Partition) Reset() {
	for _, f := range p.Recovered.Forks {
		f.View.Close()
	}
	p.Recovered = RecoveredSplits{}
	p.forkedAt = 0
	p.Splits.Reset()
	p.Table.Clear()
	p.Table.SetTime(0)
	p.group = statemachine.NewGroup(p.set.Commands, p.group.ID(), statemachine.State{})
	p.prepared.update(p.group)
}

// Replay applies a committed entry of any type. Different partitions may be replayed in parallel.
// Replay periodically locks and sweeps every partition, so while any replay is in progress, Reset
// must be called from within Locked.
func (p *Partition) Replay(e raftgroup.Entry) error {
	err := p.replay(e)
	p.set.replayMaintenance.runIfDue(p.set)
	return err
}

// replay applies one entry, which is either a write (RecordEntry), a Raft membership change
// (RecordConf), or an entry that only advances the index. A write that the state machine rejects is
// not an error here, because it was rejected in the same way when it was first applied.
func (p *Partition) replay(e raftgroup.Entry) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var conf *raftgroup.Configuration
	switch e.Type {
	case raftgroup.RecordEntry:
		var child *fork.Fork
		if child, err = p.apply(e.Index, e.Term, e.Payload, nil); child != nil {
			p.Recovered.Forks = append(p.Recovered.Forks, child)
		}
	case raftgroup.RecordConf:
		conf, err = p.group.Configuration().Replay(&e)
	}
	if err != nil && !statemachine.IsRejected(err) {
		return fmt.Errorf("partition %d: cannot apply entry %d of its log; if a newer version wrote it, "+
			"start that version instead: %w",
			p.Number, e.Index, err)
	}
	if e.Type != raftgroup.RecordEntry {
		p.advance(e.Index, e.Term, conf)
	}
	return nil
}

// ReplaceTable replaces the partition's table with an empty one that is sized for about the given
// number of keys.
func (p *Partition) ReplaceTable(keys int) *store.Table {
	p.Table.Close()
	p.Table = p.newTable(keys)
	return p.Table
}
